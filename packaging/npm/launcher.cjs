#!/bin/sh
":" //; executable=$(node "$0" --print-executable) && exec "$executable" "$@"; exit

// Starts this platform's executable. The shell runs only the line above, and Node only what follows.
// The shell's `exec` leaves no process in between. One that passed on signals would deliver a terminal's Ctrl-C twice,
// and sibcheck would exit without its report.
const { spawn } = require("node:child_process");

/**
 * Exits with sibcheck's code for a failure of the machine.
 * @param {string} message
 * @returns {never}
 */
function fail(message) {
  console.error(`error: ${message}`);
  process.exit(5);
}

/** The path of the executable. Exits if there is none. */
function executable() {
  try {
    return require("./index.cjs").executable();
  } catch (error) {
    return fail(/** @type {Error} */ (error).message);
  }
}

if (process.argv[2] === "--print-executable") {
  console.log(executable());
} else {
  // Started without the shell, as by Yarn. The child gets Ctrl-C from the terminal.
  const child = spawn(executable(), process.argv.slice(2), { stdio: "inherit" });
  process.on("SIGINT", () => process.stdin.isTTY || child.kill("SIGINT"));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill("SIGHUP"));
  child.on("error", (error) => fail(error.message));
  child.on("exit", (code, signal) => {
    process.exitCode = code ?? 5;
    if (signal) process.removeAllListeners(signal).kill(process.pid, signal);
  });
}
