// Uses every export of the npm module.
import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { CheckFailed, check, executable, fuzz, keep, keptTests, replay, verify } from "sibcheck";

function fails(body, exitCode, message = /./) {
  assert.throws(body, (error) => error instanceof CheckFailed && error.exitCode === exitCode && message.test(error.message));
}

assert.equal(createRequire(import.meta.url)("sibcheck").check, check);
assert.ok(existsSync(executable()));

const library = new URL("counter.mjs", import.meta.url);
const flags = { library, runs: 20n, jobs: 1, shrinkFor: "0s", noProfile: true, verbose: false, claim: null };
process.env.BUG = "none";
assert.equal(JSON.parse(check({ ...flags, format: "json" })).seed, 1);
fails(() => check(), 2);
fails(() => fuzz(), 2);
fails(() => check({ bin: ["./no such program", "argument"], faults: ["partition", "crash"] }), 2, /no such program/);

process.env.BUG = "overwrites";
fails(() => fuzz({ ...flags, seed: 1, results: "fuzzed" }), 1, /VIOLATED/);
fails(() => check(flags), 1, /VIOLATED/);
assert.match(keep({ library, name: "lowered" }), /lowered/);
fails(() => replay({ library }), 1);
const tests = new Map();
keptTests((name, body) => tests.set(name, body), { library });
assert.deepEqual([...tests.keys()], ["lowered"]);
fails(tests.get("lowered"), 1);

process.env.BUG = "none";
assert.equal(tests.get("lowered")(), undefined);
assert.equal(typeof replay(["counter.scripts/lowered.json"], { library }), "string");

fails(() => verify("histories/register.jsonl", { claim: "linearizable" }), 1, /VIOLATED/);
