// Functions that run sibcheck from a test. Each waits for its command, and returns the report or throws `CheckFailed`.

/** A path, or a `file:` URL. */
export type Path = string | { href: string };

/**
 * The flags of a command: `shrinkFor: "5s"` is `--shrink-for 5s`. True sets a switch; false and null omit it. An array is
 * joined with commas, but for `bin` it is the words of the command.
 */
export type Flags = Record<string, Path | number | bigint | boolean | null | undefined | (Path | number)[]>;

/** The result was not valid. The message is the report. */
export class CheckFailed extends Error {
  /** 1 for a violation, 2 for a usage error, 3 if inconclusive, 4 if the subject failed, 5 if the machine did. */
  exitCode: number;
}

/** Checks a `library`, a `bin` or the subjects of sibcheck.toml. The default `seed` is 1. */
export function check(flags?: Flags): string;

/** Searches with a new seed, for a minute unless `for` or `runs` is given. */
export function fuzz(flags?: Flags): string;

/** Keeps a finding, by default all of them. */
export function keep(findingOrFlags?: Path | Flags, flags?: Flags): string;

/** Replays saved failures, by default the kept ones. */
export function replay(pathsOrFlags?: Path | Path[] | Flags, flags?: Flags): string;

/** Checks recorded histories. */
export function verify(paths: Path | Path[], flags?: Flags): string;

/** Declares a test for each kept case, with the `test` of node:test, Vitest or Jest. */
export function keptTests(test: (name: string, body: () => void) => unknown, flags?: Flags): void;

/** The path of the executable that was installed with this package. */
export function executable(): string;

// The types of an adapter's default export, for `sibcheck check --library` and `sibcheck verify --model`:
//
//     /** @type {import("sibcheck").ClockAdapter<MyClock>} */
//     export default { model: "clock", ... };

type Async<T> = T | PromiseLike<T>;

type Order = "before" | "after" | "equal" | "concurrent";

interface Common {
  /** @deprecated It is ignored. */
  edition?: number;
  /** Whether clocks, stamps and contexts are passed without a copy. Default true. */
  aliasing?: boolean;
  /** The names of nodes and actors. Default "numbered". */
  names?: "numbered" | "any";
  /** Copies what passes between replicas, if a deep copy does not suit. */
  copy?(value: any): unknown;
  /** The most replicas, or actors of a clock. Default 64. */
  max_replicas?: number;
}

/** A vector clock. `increment` and `merge` may change their first argument. It needs `compare` or `descends`. */
export interface ClockAdapter<Clock = any> extends Common {
  model: "clock";
  new: () => Async<Clock>;
  increment(clock: Clock, actor: string): Async<Clock | void>;
  merge(a: Clock, b: Clock): Async<Clock | void>;
  compare?(a: Clock, b: Clock): Async<Order | Uppercase<Order> | Capitalize<Order>>;
  /** Whether `a` has all events of `b`. */
  descends?(a: Clock, b: Clock): Async<boolean>;
  equal?(a: Clock, b: Clock): Async<boolean>;
  hash_of?(clock: Clock): unknown;
  from_counters?(counters: Record<string, number>): Async<Clock>;
  save?(clock: Clock): unknown;
  load?(saved: any): Async<Clock>;
  /** Whether `from_counters` may get zeros. Default true. */
  zero_counters?: boolean;
  /** The largest counter. Default 2^31 - 1. */
  max_counter?: number;
  /** The number of entries above which a clock may be pruned. */
  max_entries?: number;
  /** Whether an increment may add more than 1 to a counter. */
  counters_leap?: boolean;
}

/** A vector, Lamport or hybrid clock of one node. `tick` and `receive` change it, and return their event's stamp. */
export interface ProcessClockAdapter<Clock = any, Stamp = any> extends Common {
  model: "process-clock";
  new: (node: string) => Async<Clock>;
  tick(clock: Clock): Async<Stamp>;
  /** Without it, all stamps must differ. */
  receive?(clock: Clock, stamp: Stamp): Async<Stamp | void>;
  /** A signed number needs `detects_concurrency: false`. */
  compare(a: Stamp, b: Stamp): Async<Order | Uppercase<Order> | Capitalize<Order> | number>;
  set_time?(clock: Clock, ms: number): unknown;
  /** The wall time of a stamp in milliseconds. */
  physical?(stamp: Stamp): Async<number>;
  save?(clock: Clock): unknown;
  load?(node: string, saved: any): Async<Clock>;
  /** Whether stamps tell concurrent events from ordered ones. Default true. */
  detects_concurrency?: boolean;
  /** Whether a receipt is an event. Default true. */
  receive_ticks?: boolean;
  /** Two wall clocks differ by less than this. */
  max_drift_ms?: number;
  /** Adds a large number to the clock's own counter. */
  advance?(clock: Clock, events: number): unknown;
  /** The largest counter. Default 2^31 - 1. */
  max_counter?: number;
  /** The unit to which wall times are rounded. Default 1. */
  resolution_ms?: number;
  /** The step by which wall clocks move, such as 0.001. It replaces `resolution_ms`. */
  time_resolution_ms?: number;
  /** By how much `physical` may differ from the time that was set. Default 0. */
  time_error_ms?: number;
  /** Whether a stamp compares as equal to itself, and not as concurrent. Default true. */
  detects_equality?: boolean;
  /** Releases the clock after its script. */
  close?(clock: Clock): unknown;
}

interface Replicated<Replica> extends Common {
  new: (node: string) => Async<Replica>;
  save?(replica: Replica): unknown;
  load?(node: string, saved: any): Async<Replica>;
  /** Releases the replica after its script, and deletes its data. */
  close?(replica: Replica): unknown;
  /** The most keys, or elements of a set. Default 4. */
  max_keys?: number;
  /** Whether an absent key or element may be removed. Default true. */
  removes_absent?: boolean;
  /** Whether an update may be applied twice, or at its author. Default true. */
  duplicates?: boolean;
  /** The order in which updates arrive. Default "any". */
  delivery?: "any" | "causal" | "independent";
}

/** A store that keeps concurrent writes of a key. A blind write has a null context. */
export interface SiblingsAdapter<Replica = any, State = any, Context = any> extends Replicated<Replica> {
  model: "siblings";
  write(replica: Replica, key: string, value: string, context: Context | null, client: string): unknown;
  delete?(replica: Replica, key: string, context: Context | null, client: string): unknown;
  read(replica: Replica, key: string): Async<unknown[] | Set<unknown> | null | undefined>;
  state(replica: Replica, key: string): Async<State>;
  merge(replica: Replica, key: string, state: State): unknown;
  context?(replica: Replica, key: string): Async<Context>;
  /** A write that supersedes what several contexts cover. */
  reconcile?(replica: Replica, key: string, value: string, contexts: Context[], client: string): unknown;
  /** The clock of the sibling with this value. It needs `compare`. */
  clock_of?(replica: Replica, key: string, value: string): unknown;
  compare?(a: any, b: any): Async<Order>;
  /** The values that writes get. Default "strings". */
  values?: "distinct" | "strings" | "json";
  /** The contexts that writes get. Default "any". */
  contexts?: "any" | "local" | "fresh";
  /** Whether a state holds all keys. */
  whole_state?: boolean;
  /** Whether `write` and `delete` get their `client`. */
  client_names?: boolean;
}

/** It needs `apply`, or `merge` with `state` or `diff`. Operations change the replica and return their update. */
interface Crdt<Replica, Update, Value> extends Replicated<Replica> {
  read(replica: Replica): Async<Value>;
  apply?(replica: Replica, update: Update): unknown;
  state?(replica: Replica): unknown;
  /** Returns what `other` lacks. */
  diff?(replica: Replica, other: Replica): unknown;
  merge?(replica: Replica, state: any): unknown;
  /** Whether states and diffs include updates that arrived early. */
  exports_pending?: boolean;
  /** Whether saves include them. */
  saves_pending?: boolean;
  /** Calls `body`, which makes several operations, and returns them as one update. */
  transaction?(replica: Replica, body: () => Async<Update[]>): Async<Update>;
  version?(replica: Replica): unknown;
  /** Returns what `read` has returned at that version. */
  read_at?(replica: Replica, version: any): Async<Value>;
  /** Sets the wall clock that this replica reads. Scripts then make times tie, and go back. */
  set_time?(replica: Replica, ms: number): unknown;
  /** The step by which wall clocks move, such as 0.001. Default 1. */
  time_resolution_ms?: number;
  /** Two wall clocks differ by less than this. */
  max_drift_ms?: number;
  /** With "distinct", all values are ASCII, and none is written twice. Default "strings". */
  values?: "distinct" | "strings";
  /** Whether an operation acts on its own replica as on a plain collection. Default true. */
  local_effect?: boolean;
  /** Whether a receiver may make updates of its own. */
  writes_on_receive?: boolean;
  /** Whether it may do so only once one of `operations` has been made. */
  writes_after_operations?: boolean;
}

/** With a policy, reads are compared with their exact value. */
type Policy = "add-wins" | "remove-wins" | null;

/** A counter. */
export interface CounterAdapter<Replica = any, Update = any> extends Crdt<Replica, Update, number | bigint> {
  model: "counter";
  increment(replica: Replica, amount: number): Async<Update>;
  decrement?(replica: Replica, amount: number): Async<Update>;
  /** The largest sum of increments, and of decrements. Default 2^53 - 1. */
  max_counter?: number;
  /** The value wraps around as a signed integer of this many bits. */
  wrap_bits?: number;
}

/** A set of strings. */
export interface SetAdapter<Replica = any, Update = any> extends Crdt<Replica, Update, string[] | Set<string>> {
  model: "set";
  add(replica: Replica, element: string): Async<Update>;
  remove?(replica: Replica, element: string): Async<Update>;
  policy?: Policy;
}

/** A map. It is read with one value for each key, or with all concurrent ones. */
export interface MapAdapter<Replica = any, Update = any>
  extends Crdt<Replica, Update, Record<string, string | string[]> | Map<string, string | string[]>> {
  model: "map";
  put(replica: Replica, key: string, value: string): Async<Update>;
  remove?(replica: Replica, key: string): Async<Update>;
  policy?: Policy;
}

/** Operations with names of the adapter's own. */
type Operations<Replica, Update, Name extends string> = { operations?: Name[] } & Record<
  Name,
  (replica: Replica, n: number, value: string) => Async<Update>
>;

/** A text. The range of a splice is valid in `unit`. */
export type TextAdapter<Replica = any, Update = any, Name extends string = never> = {
  model: "text";
  unit: "code-points" | "utf-16" | "utf-8";
  splice(replica: Replica, at: number, count: number, text: string): Async<Update>;
} & Crdt<Replica, Update, string> & Operations<Replica, Update, Name>;

/** A list. Take `n` modulo the length. */
export type ListAdapter<Replica = any, Update = any, Name extends string = never> = {
  model: "list" | "text";
  insert(replica: Replica, n: number, value: string): Async<Update>;
  remove?(replica: Replica, n: number): Async<Update>;
} & Crdt<Replica, Update, unknown[] | string> & Operations<Replica, Update, Name>;

/** Any other replicated type, which is read as JSON. */
export type OpaqueAdapter<Replica, Update, Name extends string> = { model: "opaque" } & Crdt<Replica, Update, unknown> &
  Required<Operations<Replica, Update, Name>>;

/** A sequential model for `sibcheck verify --model`. */
export interface SequentialModel<State = any> {
  initial: State | (() => State);
  /** Returns the possible next states, or the reason for a refusal. `response` is null after a timeout. */
  step(state: State, request: Record<string, any>, response: Record<string, any> | null): State[] | string;
  /** The independent object that a request is for. */
  partition?(request: Record<string, any>): unknown;
  describe?(state: State): string;
  /** The only fields that `step` gets. */
  fields?: string[];
}
