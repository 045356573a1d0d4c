// Loads a JavaScript adapter and executes calls on it. See docs/reference/library-protocol.md.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import { Misuse, deepCopy, replaceRandom, toJson } from "./values.mjs";

// The adapter should not notice that this runs under `node -e`.
const path = process.argv.pop() ?? "";
process.argv[1] = process.execPath;
process.execArgv = [];
for (const name of ["require", "module", "exports", "__filename", "__dirname"]) Reflect.deleteProperty(globalThis, name);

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

/** @type {(name: string, from: string) => string | undefined} The manifest of a package that a file can import. */
const manifestOf = (name, from) =>
  createRequire(from).resolve.paths(name)?.map((folder) => resolve(folder, name, "package.json")).find(existsSync);

/** @type {(name: string, from: string) => string[]} The name and the version of such a package, if it is installed. */
const versionOf = (name, from) => {
  const manifest = manifestOf(name, from);
  return manifest ? [`${name} ${JSON.parse(readFileSync(manifest, "utf8")).version}`] : [];
};

/** @type {(file: string, seen?: Set<string>) => string[]} The packages that a file and its local imports name, with versions. */
const packagesOf = (file, seen = new Set()) => {
  if (seen.has(file) || !/\.[cm]?[jt]s$/.test(file) || !existsSync(file)) return [];
  seen.add(file);
  const imports = readFileSync(file, "utf8").matchAll(/\b(?:from|import|require)\s*\(?["']([^"'\n]+)["']/g);
  return [...imports].flatMap(([, specifier]) => {
    if (specifier.startsWith(".")) return packagesOf(resolve(file, "..", specifier), seen);
    return versionOf(specifier.split("/", specifier.startsWith("@") ? 2 : 1).join("/"), file);
  });
};

const seedRandom = replaceRandom();
/** @type {Set<string>} The adapter and its local imports. */
const files = new Set();
packagesOf(path, files);
const isTypeScript = [...files].some((file) => /\.[cm]?ts$/i.test(file)) || /\.[cm]?ts$/i.test(path);
// Node.js only removes types. tsx also compiles enums and the like.
const loader = isTypeScript && manifestOf("tsx", path) ? pathToFileURL(createRequire(path).resolve("tsx")).href : null;
if (loader) await import(loader);
const loaded = await import(pathToFileURL(path).href);
// A compiler wraps the default export of CommonJS once more.
const exported = { ...((loaded.default?.__esModule && loaded.default.default) || (loaded.default ?? loaded)) };
const adapter = exported.step && "initial" in exported && !exported.new ? sequential(exported) : exported;
/** @param {any} value A value as its library prints it, or else by its properties. */
adapter.__show__ = (value) =>
  typeof value === "object" && !Array.isArray(value) && ![undefined, Object.prototype.toString].includes(value?.toString)
    ? String(value)
    : inspect(value, { breakLength: Infinity, compact: true, depth: 4 });
adapter.__seed__ = seedRandom;
const entries = Object.entries(adapter);
const options = entries.filter(([, value]) => ["string", "boolean"].includes(typeof value) || Number.isFinite(value));
const functions = entries.filter(([, value]) => typeof value === "function").map(([name]) => name);
writeFileSync(3, toJson({ ...Object.fromEntries(options), operations: adapter.operations, functions }) + "\n");

const inPlace = adapter.model === "clock" ? ["increment", "merge"] : [];
const constructors = inPlace.length ? [...inPlace, "from_counters"] : ["new", "load"];
if (adapter.model === "process-clock") constructors.push("tick", "receive");
/** The prototypes of the objects that were copied without the adapter's help. */
const copiedPrototypes = new Set();
adapter.copy ??= (/** @type {unknown} */ value) => {
  const copies = new Map();
  const copy = deepCopy(value, copies);
  for (const object of copies.keys()) copiedPrototypes.add(Object.getPrototypeOf(object));
  return copy;
};
/** @type {(prototype: object | null) => boolean} Whether a class has members that no copy gets, natively or compiled. */
const hasPrivateMembers = (prototype) =>
  prototype !== null &&
  (/\.#\w|_classPrivate|__privateAdd/.test(String(prototype.constructor)) || hasPrivateMembers(Object.getPrototypeOf(prototype)));

/** The functions that have returned a thenable, and those that have changed a clock in place. */
const awaited = new Set();
const changedInPlace = new Set();
/** @type {(name: string, result: any) => boolean} */
const isThenable = (name, result) => typeof result?.then === "function" && Boolean(awaited.add(name));

/** @param {unknown[]} copied What a standalone test of the calls so far has to know. */
adapter.__about__ = (copied) => ({
  versions: [`Node.js ${process.versions.node}`, ...(loader ? versionOf("tsx", path) : []), ...new Set(packagesOf(path))],
  awaited,
  in_place: changedInPlace,
  needs_copies: copied.some((value) => value instanceof Object && !(value instanceof Uint8Array)),
  loader,
});

/** @type {(calls: [string, any[]][], results?: unknown[]) => unknown} Makes the calls of a transaction, each after the last has ended. */
const runBody = (calls, results = []) => {
  if (results.length === calls.length) return results;
  const [name, given] = calls[results.length];
  const result = adapter[name](...given.map(argument));
  const proceed = (/** @type {unknown} */ value) => runBody(calls, [...results, value]);
  return isThenable(name, result) ? Promise.resolve(result).then(proceed) : proceed(result);
};

/** @type {unknown[]} */
const variables = [];
/** @type {(given: string | number | unknown[] | { variables: number[] } | { calls: [string, any[]][] }) => unknown} */
const argument = (given) => {
  if (typeof given !== "object") return typeof given === "string" ? given : variables[given];
  if ("calls" in given) return () => runBody(given.calls);
  return Array.isArray(given) ? given[0] : given.variables.map(argument);
};

/**
 * The fields of a response for a call that threw.
 * @param {any} error
 */
function describe(error) {
  const lacksCopy = error instanceof TypeError && [...copiedPrototypes].some(hasPrivateMembers);
  // An adapter may declare this class too.
  const isMisuse = error?.constructor?.name === Misuse.name;
  const message = isMisuse ? error.message : String(error).slice(0, 300);
  const frames = String(error?.stack ?? "").split("\n");
  const own = frames.find((frame) => /^\s+at .*:\d+:\d+\)?$/.test(frame) && !/\[eval|\bnode:/.test(frame));
  const [, name, file, line] = /at (?:async )?(?:(.*?) \()?(?:.*\/)?(.*):(\d+):\d+/.exec(own ?? "") ?? [];
  const isOfWasm = frames.some((frame) => frame.includes("wasm-function"));
  const type = String(error?.constructor?.name);
  return {
    origin: file && !isOfWasm ? { type, place: `${name ?? "a function"} of ${file}`, line: Number(line) } : null,
    // An error that passes through WebAssembly does not unwind its stack.
    recoverable: file !== undefined && !isOfWasm,
    message: lacksCopy ? `${message}; an object with private members needs a function copy(value) in the adapter` : message,
    traceback: frames.filter((frame) => !/\[eval|node:internal/.test(frame)).join("\n"),
    misuse: isMisuse || lacksCopy,
  };
}

for await (const line of createInterface({ input: process.stdin })) {
  const results = [];
  let failure = null;
  for (const [call, [name, target, given]] of JSON.parse(line).entries()) {
    try {
      let value = adapter[name](...given.map(argument));
      if (isThenable(name, value)) value = await value;
      if (target === true) results.push(typeof value === "string" ? JSON.stringify(value) : toJson(value));
      else if (target !== false) {
        if (value === undefined && inPlace.includes(name) && !Object.isFrozen(variables[given[0]])) {
          value = variables[given[0]];
          changedInPlace.add(name);
        }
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
