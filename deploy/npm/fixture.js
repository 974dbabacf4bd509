// Runs `seedlog fixture`, and speaks the protocol of docs/fixture-protocol.md.
const { spawn } = require("node:child_process");
const { performance } = require("node:perf_hooks");
const { createInterface } = require("node:readline");
const { clearTimeout, setTimeout } = require("node:timers"); // a test may replace the global timers with fakes
const { checkJson, wrongType } = require("./arguments.js");

const PROTOCOL = 1;
const MAX_OUTPUT_CHARACTERS = 8192;
const MAX_TIMER_MS = 2 ** 31 - 1;
const CANCEL = '{"id":"cancel","command":"cancel"}\n';

/**
 * A call without a result yet. Its state says what happens if it waits while a current call is queued behind it.
 * @typedef {{ state: "current" | "postponed" | "cancelled" }} Call
 */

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

/** @param {any} reply */
function resultOf(reply) {
  if (!reply.ok) throw new SeedlogError(reply.error.message);
  return reply.result;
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
  /** @type {Set<Call>} */
  #calls = new Set();
  /** @type {Call | undefined} The call that the process is carrying out, until it is asked to cancel that. */
  #running;

  /**
   * @param {string[]} flags
   * @param {number} timeoutMs
   */
  constructor(flags, timeoutMs) {
    if (typeof timeoutMs !== "number") throw wrongType("timeoutMs", "a number", timeoutMs);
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
    createInterface({ input: child.stdout }).on("line", (line) => {
      if (!line.startsWith('{"id":"cancel"')) this.#deliver(line);
    });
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
    this.greeting = this.#exchange("the start", "").then(resultOf);
  }

  /** @type {(command: string, fields?: Record<string, unknown>) => Promise<any>} */
  async call(command, fields) {
    checkJson("the fields", fields);
    const request = JSON.parse(JSON.stringify({ ...fields, command })); // the caller may change its objects while the call is queued
    /** @type {Call} */
    const call = { state: "current" };
    this.#calls.add(call);
    this.#makeWay();
    try {
      let reply = await this.#enqueue(call, request);
      while (reply.error?.code === "cancelled" && call.state === "postponed")
        reply = await this.#enqueue(call, request);
      return resultOf(reply);
    } catch (error) {
      Error.captureStackTrace(/** @type {Error} */ (error)); // names the test's line
      throw error;
    } finally {
      this.#calls.delete(call);
    }
  }

  /** Lets the next call end the unfinished waits with an error. */
  cancelWaits() {
    for (const call of this.#calls) call.state = "cancelled";
  }

  /**
   * Lets later calls overtake the unfinished waits. A runner does not tell a promise that its test has timed out, so such
   * a wait may be abandoned, or may belong to a concurrent test that still needs it.
   */
  postponeWaits() {
    for (const call of this.#calls) {
      if (call.state === "current") call.state = "postponed";
    }
  }

  /** Interrupts the running call if it is from an earlier test and keeps a current one waiting. */
  #makeWay() {
    if (!this.#running || this.#running.state === "current") return;
    if (![...this.#calls].some((call) => call.state === "current")) return;
    this.#running = undefined;
    this.#child.stdin.write(CANCEL);
  }

  /**
   * Sends a request after the earlier ones, and returns its reply. It takes the time used off the request's timeout.
   * @type {(call: Call, request: any) => Promise<any>}
   */
  #enqueue(call, request) {
    const reply = this.#queue.then(() => {
      const began = performance.now();
      const sent = this.#exchange(request.command, `${JSON.stringify(request)}\n`, Number(request.timeout_ms) || 0);
      this.#running = call;
      this.#makeWay();
      return sent.finally(() => {
        this.#running = undefined;
        request.timeout_ms &&= Math.max(0, Math.round(request.timeout_ms - (performance.now() - began)));
      });
    });
    this.#queue = reply.catch(() => {});
    return reply;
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
    return JSON.parse(line);
  }
}

module.exports = { FixtureProcess, SeedlogError, binaryPath };
