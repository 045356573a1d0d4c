// Runs sibcheck from a test. index.d.ts describes the functions.
const { spawnSync } = require("node:child_process");
const { existsSync } = require("node:fs");
const path = require("node:path");
const { fileURLToPath } = require("node:url");

/** @import * as Api from "./index.js" */

class CheckFailed extends Error {
  name = "CheckFailed";

  /**
   * @param {string} report
   * @param {number} exitCode
   */
  constructor(report, exitCode) {
    super(report);
    this.exitCode = exitCode;
  }
}

/** The executable is inside this package if that came as a file, else in an optional dependency. */
function executable() {
  const name = `sibcheck-${process.platform}-${process.arch}`;
  for (const folder of [`./${name}`, name]) {
    try {
      return require.resolve(`${folder}/sibcheck`);
    } catch {
      continue;
    }
  }
  throw new Error(`${name} is missing; install a sibcheck that was built for this platform, with its optional dependencies`);
}

/** @type {(value: unknown) => string} */
const text = (value) => (value instanceof URL ? fileURLToPath(value) : String(value));

/** @type {(word: unknown) => string} */
const quoted = (word) => `'${text(word).replaceAll("'", "'\\''")}'`;

/** @type {(flag: [string, Api.Flags[string]]) => string[]} */
function wordsOf([name, value]) {
  if (value === false || value === null || value === undefined) return [];
  const flag = "--" + name.replace(/[A-Z]/g, "-$&").replaceAll("_", "-").toLowerCase();
  if (value === true) return [flag];
  if (Array.isArray(value)) return [`${flag}=${name === "bin" ? value.map(quoted).join(" ") : value.map(text).join(",")}`];
  // With a relative path, the generated test works in another checkout.
  const isLocal = name === "library" && text(value).startsWith(process.cwd() + path.sep);
  return [`${flag}=${isLocal ? path.relative("", text(value)) : text(value)}`];
}

/** @type {(command: string, paths: Api.Path | Api.Path[], flags: Api.Flags) => string} */
function run(command, paths, flags) {
  const words = [command, ...Object.entries(flags).flatMap(wordsOf)];
  const hasSubject = ["library", "bin", "store", "profile"].some((name) => flags[name]);
  // Without a profile, the command would check the reference stores and pass.
  if (["check", "fuzz"].includes(command) && !hasSubject) words.push("--require-profile");
  words.push("--", ...[paths].flat().map(text));
  const env = { SIBCHECK_NODE: process.execPath, ...process.env };
  const { error, status, signal, stdout, stderr } = spawnSync(executable(), words, { env, encoding: "utf8", maxBuffer: Infinity });
  if (error) throw error;
  if (status === 0) return command === "keep" ? stdout + stderr : stdout;
  const report = stdout + (status === 1 ? "\nrun these commands with npx" : stderr);
  throw new CheckFailed(report.trim() || `sibcheck exited with ${status ?? signal}`, status ?? 5);
}

/** @type {(command: string, usual: string[]) => typeof Api.replay} A command whose paths may be omitted. */
function withPaths(command, usual) {
  return (first = usual, flags = {}) =>
    typeof first === "string" || first instanceof URL || Array.isArray(first) ? run(command, first, flags) : run(command, usual, first);
}

/** @type {typeof Api.check} */
const check = (flags) => run("check", [], { seed: 1, ...flags });

/** @type {typeof Api.fuzz} */
const fuzz = (flags) => run("fuzz", [], flags?.for || flags?.runs ? flags : { ...flags, for: "1m" });

const keep = withPaths("keep", ["sibcheck-results"]);
const replay = withPaths("replay", []);
const verify = withPaths("verify", []);

/** @type {typeof Api.keptTests} */
function keptTests(test, flags) {
  for (const file of replay({ ...flags, list: true }).split("\n").filter(Boolean)) {
    const { dir, name } = path.parse(file);
    const isKnown = existsSync(path.join(dir, `${name}.known`));
    test(isKnown ? `${name} (a known bug)` : name, () => void replay({ ...flags, only: file }));
  }
}

module.exports = { CheckFailed, check, executable, fuzz, keep, keptTests, replay, verify };
