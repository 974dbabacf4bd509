// index.d.ts documents these functions. The package is CommonJS, so that both `require` and `import` can load it.
/** @import * as api from "./index.d.ts" */
const { AssertionError } = require("node:assert");
const { fileURLToPath } = require("node:url");
const { entriesOf, integer, named, scalar, text, wrongType } = require("./arguments.js");
const { FixtureProcess, SeedlogError, binaryPath } = require("./fixture.js");
const { batchesOf, recordOf } = require("./records.js");

const WAIT_MS = 60_000;

/** @typedef {InstanceType<typeof FixtureProcess>} Fixture */

/** @type {Set<Fixture>} The clusters whose expectations nothing has checked yet. */
const unchecked = new Set();
process.on("exit", () => {
  if (unchecked.size === 0) return;
  console.error("seedlog: an expectation was never checked; end the test with `await cluster.stop()`");
  process.exitCode ||= 1;
});

/** Each of these options is one flag with the same words in its name. */
const PLAIN_OPTIONS = [
  "nodes",
  "schemaRegistry",
  "memoryMb",
  "port",
  "firstNodeId",
  "advertisedHost",
  "bindAddress",
  "tls",
  "authorizer",
];

/** @param {api.Options} options */
function flagsOf({ settings = {}, apply = [], users = {}, superUsers = [], securityProtocols = [], ...values }) {
  const unknown = Object.keys(values).filter((name) => !PLAIN_OPTIONS.includes(name));
  if (unknown.length > 0) throw new TypeError(`unknown option: ${unknown.join(", ")}`);
  if (Object.keys(users).some((name) => name.includes("="))) {
    throw new TypeError('the name of a user must not contain "="');
  }
  text("advertisedHost", values.advertisedHost ?? "");

  const given = Object.entries(snakeCase(values)).filter(([, value]) => value !== undefined);
  return [
    ...given.map(([name, value]) => `--${name.replaceAll("_", "-")}=${scalar(name, value)}`),
    ...entriesOf("settings", settings).map(([name, value]) => `--set=${name}=${settingOf(name, value)}`),
    ...[apply].flat().map((file) => `--apply=${typeof file === "string" ? file : fileURLToPath(file)}`),
    ...entriesOf("users", users).map(([name, password]) => `--user=${name}=${text("a password", password)}`),
    ...[superUsers].flat().map((name) => `--super-user=${text("a super user", name)}`),
    ...[securityProtocols].flat().map((protocol) => `--security-protocol=${text("a protocol", protocol)}`),
  ];
}

/** @type {(name: string, value: unknown) => string} Kafka writes a list with commas. */
function settingOf(name, value) {
  return [value]
    .flat()
    .map((item) => scalar(`the setting ${name}`, item))
    .join(",");
}

/** Renames fields such as clientId to the protocol's client_id. The binary refuses those that it does not know. */
function snakeCase(fields = {}) {
  return Object.fromEntries(
    Object.entries(named(fields)).map(([name, value]) => [name.replace(/[A-Z]/g, "_$&").toLowerCase(), value]),
  );
}

/** @type {(fixture: Fixture, outcome?: api.Outcome) => Promise<void>} */
async function endTest(fixture, outcome) {
  const { failed } = named(outcome);
  if (typeof (failed ?? false) !== "boolean") throw wrongType("failed", "true or false", failed);
  fixture.postponeWaits();

  try {
    const { passed, text } = await fixture.call("end_test", { failed });
    if (!passed) throw new AssertionError({ message: text, operator: "fail" });
    if (text && failed !== false) console.error(text);
  } catch (error) {
    if (!failed) throw error;
    console.error(/** @type {Error} */ (error).message); // throwing it would hide the test's own failure
  } finally {
    unchecked.delete(fixture);
  }
}

/** @type {(fixture: Fixture, greeting: any) => api.Cluster} */
function clusterOf(fixture, greeting) {
  let stopped = false;
  /** @type {(name: string, fields?: object) => Promise<any>} */
  const command = async (name, fields) => {
    const result = await fixture.call(name, snakeCase(fields));
    if (name === "expect") unchecked.add(fixture);
    if (name === "report") unchecked.delete(fixture);
    return result;
  };
  /** @type {(name: string, fields?: object) => Promise<void>} */
  const run = async (name, fields) => {
    await command(name, fields);
  };
  /** @type {(name: string, fields: object) => Promise<number>} */
  const findNode = async (name, fields) => (await command(name, fields)).node;
  /** @type {(name: string, fields: object) => Promise<api.Rule>} */
  const addRule = async (name, fields) => {
    const { rule } = await command(name, fields);
    return {
      hits: async () => (await command("rule_hits", { rule })).hits,
      remove: () => run("remove_rule", { rule }),
    };
  };
  /** @type {(guarantee: string) => api.Cluster["expectExactlyOnce"]} */
  const expect = (guarantee) => (input, outputs, options) =>
    run("expect", { ...named(options), guarantee, input, outputs: [outputs].flat() });
  /** @type {(login?: api.Login) => Promise<any>} */
  const connection = async (login) => command("client_settings", named(login));
  /** @type {(name: string) => api.Cluster["waitUntilAssigned"]} */
  const waitForGroup = (name) => async (group, options) => {
    const { topics = [], timeoutMs = WAIT_MS, ...others } = named(options);
    await run(name, { ...others, group, topics: [topics].flat(), timeoutMs });
  };
  /** @type {api.Cluster["stop"]} */
  const stop = async (outcome) => {
    if (stopped) return;
    stopped = true;
    fixture.cancelWaits();
    await endTest(fixture, outcome).finally(() => fixture.close());
  };
  return {
    bootstrapServers: greeting.bootstrap_servers,
    brokers: greeting.bootstrap_servers.split(","),
    schemaRegistryUrl: greeting.schema_registry_url ?? undefined,
    pid: fixture.pid,
    command,
    stop,
    [Symbol.asyncDispose]: stop,
    reset: (outcome) => endTest(fixture, outcome).finally(() => run("reset")),
    clientSettings: async (login) => clientSettingsOf(await connection(login)),
    kafkajsConfig: async (login) => kafkajsConfigOf(await connection(login)),
    confluentConfig: async (login) => (await connection(login)).librdkafka,
    createUser: (user, password) => run("create_user", { user, password }),
    addAcls: (acls) => run("add_acls", { acls: [acls].flat() }),
    removeAcls: (acls) => run("remove_acls", { acls: [acls].flat() }),
    async produce(topic, messages, options) {
      const { timeoutMs = WAIT_MS, ...others } = named(options);
      const positions = [];
      for (const records of batchesOf([messages].flat())) {
        positions.push((await command("produce", { ...others, topic, records, base64: true, timeoutMs })).records);
      }
      return positions.flat();
    },
    async consume(topic, options) {
      const { timeoutMs = WAIT_MS, ...others } = named(options);
      const { records } = await command("consume", { ...others, topic, base64: true, timeoutMs });
      return records.map(recordOf);
    },
    waitUntilAssigned: waitForGroup("wait_until_assigned"),
    waitUntilCaughtUp: waitForGroup("wait_until_caught_up"),
    createTopic: (topic, options) => run("create_topic", { ...named(options), topic }),
    deleteTopic: (topic) => run("delete_topic", { topic }),
    leader: async (topic, partition = 0) =>
      findNode("leader", { topic, partition: integer("the partition", partition) }),
    moveLeader: async (topic, partition, to) =>
      run("move_leader", { topic, partition: integer("the partition", partition), to }),
    groupCoordinator: (group) => findNode("group_coordinator", { group }),
    moveGroupCoordinator: (group, to) => run("move_group_coordinator", { group, to }),
    transactionCoordinator: (transactionalId) => findNode("transaction_coordinator", { transactionalId }),
    moveTransactionCoordinator: (transactionalId, to) => run("move_transaction_coordinator", { transactionalId, to }),
    kill: (node) => run("kill", { node }),
    powerOff: (node) => run("power_off", { node }),
    stopNode: async (node) => run("stop", { node: integer("the node", node) }),
    startNode: async (node) => run("start", { node: integer("the node", node) }),
    restartNode: async (node) => run("restart", { node: integer("the node", node) }),
    pause: (node) => run("pause", { node }),
    resume: (node) => run("resume", { node }),
    isolate: (node) => run("isolate", { node }),
    heal: () => run("heal"),
    startOutage: (options) => run("start_outage", named(options)),
    endOutage: () => run("end_outage"),
    dropResponses: (api, requests) => addRule("drop_responses", { ...named(requests), api }),
    delayResponses: (api, delayMs, requests) => addRule("delay_responses", { ...named(requests), api, delayMs }),
    failResponses: (api, error, requests) => addRule("fail_responses", { ...named(requests), api, error }),
    refuseSends: (requests) => addRule("refuse_sends", named(requests)),
    abortTransactions: (requests) => addRule("abort_transactions", named(requests)),
    holdAt: async (step, options) => trapOf(fixture, (await command("hold_at", { ...named(options), step })).trap),
    startChaos: (seed, options) => run("start_chaos", { ...named(options), seed }),
    stopChaos: async () => (await command("stop_chaos")).faults,
    expectAtLeastOnce: expect("at-least-once"),
    expectExactlyOnce: expect("exactly-once"),
    noteCrash: () => run("note_crash"),
    report: async () => reportOf(await command("report")),
    diagnostics: async () => (await command("diagnostics")).text,
  };
}

/** @type {(result: any) => api.ClientSettings} */
function clientSettingsOf(result) {
  const { mechanism, user, password, certificate, key } = result;
  return {
    bootstrapServers: result.bootstrap_servers,
    securityProtocol: result.security_protocol,
    mechanism,
    user,
    password,
    caCertificate: result.ca_certificate,
    certificate,
    key,
  };
}

/** @type {(result: any) => api.KafkajsConfig} */
function kafkajsConfigOf(result) {
  /** @type {api.KafkajsConfig} */
  const config = { brokers: result.bootstrap_servers.split(",") };
  if (result.mechanism) {
    config.sasl = { mechanism: result.mechanism.toLowerCase(), username: result.user, password: result.password };
  }
  if (result.security_protocol.endsWith("SSL")) {
    config.ssl = { ca: result.ca_certificate, cert: result.certificate, key: result.key };
  }
  return config;
}

/** @type {(fixture: Fixture, trap: number) => api.Trap} */
function trapOf(fixture, trap) {
  return {
    async wait(timeoutMs = WAIT_MS) {
      const held = await fixture.call("await_trap", { trap, timeout_ms: timeoutMs });
      const { step, topic, partition } = held;
      return { step, clientId: held.client_id, topic, partition, fromOffset: held.from, toOffset: held.to };
    },
    async release() {
      await fixture.call("release_trap", { trap });
    },
    async cut() {
      await fixture.call("cut_trap", { trap });
    },
  };
}

/** @type {(result: { findings: Record<string, string>[], not_checked: string[], text: string }) => api.Report} */
function reportOf({ findings, not_checked, text }) {
  return {
    findings: findings.map(({ kind, client_id, problem, remedy }) => ({ kind, clientId: client_id, problem, remedy })),
    notChecked: not_checked,
    text,
  };
}

/** @type {typeof api.start} */
async function start(options) {
  const { timeoutMs = 180_000, acls, ...others } = named(options);
  if (typeof (acls ?? []) !== "object") throw wrongType("acls", "a list", acls);
  if (acls) others.authorizer = true;
  const fixture = new FixtureProcess(flagsOf(others), timeoutMs);
  try {
    const cluster = clusterOf(fixture, await fixture.greeting);
    if (acls) await cluster.addAcls(acls);
    return cluster;
  } catch (error) {
    await fixture.close();
    throw error;
  }
}

/** @type {typeof api.withCluster} */
async function withCluster(options, test) {
  if (typeof test !== "function") throw new TypeError("withCluster takes the options, and then a function");
  const cluster = await start(options);
  let failed = true;
  try {
    const result = await test(cluster);
    failed = false;
    return result;
  } finally {
    await cluster.stop({ failed });
  }
}

module.exports = { SeedlogError, binaryPath, start, withCluster };
