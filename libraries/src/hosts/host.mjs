// Loads a JavaScript adapter and executes calls on it. See docs/reference/library-protocol.md.
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import { deepCopy, toJson } from "./values.mjs";

/** A function does not fit the adapter's model. */
class Misuse extends Error {}

/** @type {(value: any) => unknown} The state of a model as JSON that loses nothing. */
const freeze = (value) => {
  if (value === undefined) return ["undefined"];
  if (value === null || ["string", "boolean"].includes(typeof value) || Number.isFinite(value)) return value;
  const type = Object.getPrototypeOf(value)?.constructor.name ?? "Object";
  if (["Number", "BigInt"].includes(type)) return [type, String(value)];
  if (!["Array", "Set", "Map", "Object"].includes(type)) throw new TypeError(`a state is plain data, and no ${type}`);
  return [type, ...Array.from(type === "Object" ? Object.entries(value) : value, freeze)];
};

/** @type {(frozen: any) => any} */
const thaw = (frozen) => {
  if (!Array.isArray(frozen)) return frozen;
  const [type, ...items] = frozen.map(thaw);
  if (type === "Number" || type === "BigInt") return (type === "Number" ? Number : BigInt)(items[0]);
  if (type === "Set" || type === "Map") return type === "Set" ? new Set(items) : new Map(items);
  return type === "Array" ? items : type === "Object" ? Object.fromEntries(items) : undefined;
};

/** @type {(model: any) => Record<string, (...texts: string[]) => unknown>} Makes a model's states and events strings. */
const sequential = (model) => ({
  step(state, request, response) {
    const result = model.step(thaw(JSON.parse(state)), JSON.parse(request), JSON.parse(response));
    if (!result?.length) throw new TypeError(`it returned ${toJson(result)}; return [nextState], or the reason for a refusal`);
    return typeof result === "string" ? result : Array.from(result, (next) => toJson(freeze(next)));
  },
  initial: () => toJson(freeze(typeof model.initial === "function" ? model.initial() : model.initial)),
  describe: (state) => String((model.describe ?? toJson)(thaw(JSON.parse(state)))),
  partition: model.partition && ((request) => toJson(model.partition(JSON.parse(request)))),
  fields: () => model.fields,
});

const loaded = await import(pathToFileURL(process.argv.pop() ?? "").href);
const exported = { ...(loaded.default ?? loaded) };
const adapter = exported.step && "initial" in exported && !exported.new ? sequential(exported) : exported;
/** @param {any} value A value as its library prints it, or else by its properties. */
adapter.__show__ = (value) =>
  typeof value === "object" && !Array.isArray(value) && ![undefined, Object.prototype.toString].includes(value?.toString)
    ? String(value)
    : inspect(value, { breakLength: Infinity, compact: true, depth: 4 });
const entries = Object.entries(adapter);
const options = entries.filter(([, value]) => ["string", "number", "boolean"].includes(typeof value));
const functions = entries.filter(([, value]) => typeof value === "function").map(([name]) => name);
writeFileSync(3, toJson({ ...Object.fromEntries(options), operations: adapter.operations, functions }) + "\n");

const inPlace = adapter.model === "clock" ? ["increment", "merge"] : [];
const constructors = inPlace.length ? [...inPlace, "from_counters"] : ["new", "load"];
if (adapter.model === "process-clock") constructors.push("tick", "receive");
adapter.copy ??= deepCopy;
/** @type {unknown[]} */
const variables = [];
/** @type {(given: string | number | unknown[] | { variables: number[] }) => unknown} */
const argument = (given) => {
  if (typeof given !== "object") return typeof given === "string" ? given : variables[given];
  return Array.isArray(given) ? given[0] : given.variables.map(argument);
};

/**
 * The fields of a response for a call that threw.
 * @param {any} error
 */
function describe(error) {
  const lacksCopy = !functions.includes("copy") && /private member|cannot be copied/.test(error?.message);
  const message = error instanceof Misuse ? error.message : String(error).slice(0, 300);
  const frames = String(error?.stack ?? "").split("\n");
  const own = frames.find((frame) => /^\s+at .*:\d+:\d+\)?$/.test(frame) && !/\[eval|\bnode:/.test(frame));
  const [, name, file, line] = /at (?:async )?(?:(.*?) \()?(?:.*\/)?(.*):(\d+):\d+/.exec(own ?? "") ?? [];
  const isOfWasm = frames.some((frame) => frame.includes("wasm-function"));
  const type = String(error?.constructor?.name);
  return {
    origin: file && !isOfWasm ? { type, place: `${name ?? "a function"} of ${file}`, line: Number(line) } : null,
    // An error that passes through WebAssembly does not unwind its stack.
    recoverable: file !== undefined && !isOfWasm,
    message: lacksCopy ? `${message}; such an object needs a function copy(value) in the adapter` : message,
    traceback: frames.filter((frame) => !/\[eval|node:internal/.test(frame)).join("\n"),
    misuse: error instanceof Misuse || lacksCopy || /fill in the adapter/.test(message),
  };
}

for await (const line of createInterface({ input: process.stdin })) {
  const results = [];
  let failure = null;
  for (const [call, [name, target, given]] of JSON.parse(line).entries()) {
    try {
      let value = adapter[name](...given.map(argument));
      if (value instanceof Promise) value = await value;
      if (target === true) results.push(toJson(value));
      else if (target !== false) {
        if (value === undefined && inPlace.includes(name) && !Object.isFrozen(variables[given[0]])) value = variables[given[0]];
        if (value === undefined && constructors.includes(name)) throw new Misuse("it returned undefined");
        variables[target] = value;
      }
    } catch (error) {
      failure = { call, ...describe(error) };
      break;
    }
  }
  writeFileSync(3, `{"results":[${results.join(",")}],"error":${JSON.stringify(failure)}}\n`);
}
process.exit();
