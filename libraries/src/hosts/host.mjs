// Loads a JavaScript adapter and executes calls on it. See docs/reference/library-protocol.md.
import { writeFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import { deepCopy, toJson } from "./values.mjs";

/** A function does not fit the adapter's model. */
class Misuse extends Error {}

const loaded = await import(pathToFileURL(process.argv.pop() ?? "").href);
const adapter = { ...(loaded.default ?? loaded) };
const entries = Object.entries(adapter);
const options = entries.filter(([, value]) => ["string", "number", "boolean"].includes(typeof value));
const functions = entries.filter(([, value]) => typeof value === "function").map(([name]) => name);
writeFileSync(3, toJson({ ...Object.fromEntries(options), operations: adapter.operations, functions }) + "\n");

const constructors = adapter.model === "clock" ? ["increment", "merge", "from_counters"] : ["new", "load"];
adapter.copy ??= deepCopy;
/** @type {unknown[]} */
const variables = [];
/** @param {string | number | unknown[]} given */
const argument = (given) => (typeof given === "string" ? given : typeof given === "number" ? variables[given] : given[0]);

/**
 * The fields of a response for a call that threw.
 * @param {any} error
 */
function describe(error) {
  const lacksCopy = !functions.includes("copy") && /private member|cannot be copied/.test(error?.message);
  const message = error instanceof Misuse ? error.message : String(error).slice(0, 300);
  const frames = String(error?.stack ?? "").split("\n");
  return {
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
