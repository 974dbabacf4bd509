// Runs `seedlog fixture`, and speaks the protocol of docs/fixture-protocol.md.
const { spawn } = require("node:child_process");
const { createInterface } = require("node:readline");
const { clearTimeout, setTimeout } = require("node:timers"); // a test may replace the global timers with fakes

const PROTOCOL = 1;
const MAX_OUTPUT_CHARACTERS = 8192;
const MAX_TIMER_MS = 2 ** 31 - 1;

class SeedlogError extends Error {}
SeedlogError.prototype.name = "SeedlogError";

function binaryPath() {
  if (process.env.SEEDLOG_BINARY) return process.env.SEEDLOG_BINARY;
  const platform = `${process.platform.replace("win32", "windows")}-${process.arch.replace("x64", "amd64")}`;
  try {
    return require.resolve(`@seedlog/${platform}/${process.platform === "win32" ? "seedlog.exe" : "seedlog"}`);
  } catch {
    const file = `seedlog-npm-${require("./package.json").version}-${platform}.tgz`;
    throw new SeedlogError(`the seedlog binary for this platform is missing: install the file ${file}`);
  }
}

/** The workers of Node's runner, Vitest and Jest outlive a killed runner. The end of a worker closes the cluster's input. */
function runnerPid() {
  const { NODE_TEST_CONTEXT, VITEST, JEST_WORKER_ID } = process.env;
  const isForkedWorker = process.connected && (VITEST || JEST_WORKER_ID);
  return NODE_TEST_CONTEXT || isForkedWorker ? process.ppid : process.pid;
}

class FixtureProcess {
  #child;
  #closed;
  #timeoutMs;
  #ended = ""; // why the process takes no more commands
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  /** @type {(line?: string) => void} */
  #deliver = () => {};

  /**
   * @param {string[]} flags
   * @param {number} timeoutMs
   */
  constructor(flags, timeoutMs) {
    if (!(timeoutMs > 0)) throw new RangeError(`timeoutMs must be a positive number, not ${timeoutMs}`);
    const binary = binaryPath();
    const command = ["fixture", `--protocol=${PROTOCOL}`, `--owner-pid=${runnerPid()}`, ...flags];
    const child = spawn(binary, command, { windowsHide: true });
    let output = "";
    child.on("error", (error) => {
      this.#ended ||= `cannot run ${binary}: ${error.message}`;
    });
    child.stdin.on("error", () => {}); // the process has ended, and "close" says why
    child.stderr.setEncoding("utf8").on("data", (text) => {
      output = (output + text).slice(0, MAX_OUTPUT_CHARACTERS);
    });
    createInterface({ input: child.stdout }).on("line", (line) => this.#deliver(line));
    this.#closed = new Promise((resolve) => {
      child.on("close", (code, signal) => {
        this.#ended ||= `the seedlog process ended unexpectedly with ${signal ?? `the code ${code}`}\n${output}`.trim();
        this.#deliver();
        resolve(undefined);
      });
    });
    this.#child = child;
    this.#timeoutMs = timeoutMs;
    // A cluster that a failed test has left running must not keep Node alive. During a call, the watchdog does that.
    for (const handle of this.#handles()) handle.unref();
    this.pid = child.pid ?? 0;
    this.greeting = this.#exchange("the start", "");
  }

  /** @type {(command: string, fields?: Record<string, unknown>) => Promise<any>} */
  async call(command, fields) {
    const request = `${JSON.stringify({ ...fields, command })}\n`;
    const result = this.#queue.then(() => this.#exchange(command, request, Number(fields?.timeout_ms) || 0));
    this.#queue = result.catch(() => {});
    try {
      return await result;
    } catch (error) {
      Error.captureStackTrace(/** @type {Error} */ (error)); // names the test's line
      throw error;
    }
  }

  /** Kills the process, which has no files. */
  async close() {
    this.#kill("the cluster was stopped");
    await this.#closed;
  }

  #handles() {
    const pipes = /** @type {import("node:net").Socket[]} */ ([...this.#child.stdio]);
    return [this.#child, ...pipes];
  }

  /** @param {string} reason */
  #kill(reason) {
    this.#ended ||= reason;
    for (const handle of this.#handles()) handle.ref();
    if (this.pid) this.#child.kill("SIGKILL");
  }

  /** @type {(name: string, request: string, waitMs?: number) => Promise<any>} */
  async #exchange(name, request, waitMs = 0) {
    if (this.#ended) throw new SeedlogError(this.#ended);
    const limitMs = Math.min(this.#timeoutMs + waitMs, MAX_TIMER_MS);
    const hung = `the seedlog process did not finish ${name} within ${limitMs / 1000} s, and was killed`;
    const watchdog = setTimeout(() => this.#kill(hung), limitMs);
    const line = await new Promise((resolve) => {
      this.#deliver = resolve;
      this.#child.stdin.write(request);
    });
    clearTimeout(watchdog);
    if (line === undefined) throw new SeedlogError(this.#ended);
    const reply = JSON.parse(line);
    if (!reply.ok) throw new SeedlogError(reply.error.message);
    return reply.result;
  }
}

module.exports = { FixtureProcess, SeedlogError, binaryPath };
