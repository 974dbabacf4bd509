#!/usr/bin/env node
// The seedlog command, which runs the binary and ends as it does.
const { spawn } = require("node:child_process");
const { constants } = require("node:os");
const { isatty } = require("node:tty");
const { binaryPath } = require("./fixture.js");

/** @param {string} message */
function fail(message) {
  console.error(`seedlog: ${message}`);
  process.exit(1);
}

/** @param {string} binary */
function run(binary) {
  const child = spawn(binary, process.argv.slice(2), { stdio: "inherit" });
  child.on("error", (error) => fail(`cannot run ${binary}: ${error.message}`));
  child.on("exit", (code, signal) => process.exit(signal ? 128 + constants.signals[signal] : (code ?? 1)));

  // A terminal sends Ctrl-C to the binary too, which would take a second one as an order to skip its clean stop.
  const inTerminal = process.platform === "win32" || [0, 1, 2].some((descriptor) => isatty(descriptor));
  process.on("SIGINT", () => inTerminal || child.kill("SIGINT"));
  process.on("SIGTERM", () => child.kill("SIGTERM"));
  process.on("SIGHUP", () => child.kill(process.platform === "win32" ? "SIGTERM" : "SIGHUP"));
}

try {
  run(binaryPath());
} catch (error) {
  fail(/** @type {Error} */ (error).message);
}
