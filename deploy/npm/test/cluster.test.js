// Tests of the installed package. .ci/packages runs them.
const assert = require("node:assert/strict");
const { spawnSync } = require("node:child_process");
const { test } = require("node:test");
const { Kafka, logLevel } = require("kafkajs");
const { start, withCluster } = require("seedlog");

/** @type {(cluster: import("seedlog").Cluster, topic: string, value?: string) => Promise<void>} */
async function send({ brokers }, topic, value = "a book") {
  const producer = new Kafka({ brokers, clientId: "shop", logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic, messages: [{ key: "order 1", value }] }).finally(() => producer.disconnect());
}

/** @type {(script: string, env?: object) => import("node:child_process").SpawnSyncReturns<string>} */
function runNode(script, env) {
  return spawnSync(process.execPath, ["-e", script], {
    encoding: "utf8",
    timeout: 120_000,
    env: { ...process.env, ...env },
  });
}

test("installing runs no script and names no package of a registry", () => {
  /** @type {Record<string, unknown>} */
  const { scripts, dependencies, optionalDependencies, peerDependencies } = require("seedlog/package.json");
  assert.deepEqual([scripts, dependencies, peerDependencies].filter(Boolean), []);
  const sources = Object.values(optionalDependencies ?? {}).map((source) => String(source).split(":")[0]);
  assert.deepEqual(sources, Array(6).fill("file"));
});

test("a number in place of the options is refused", () =>
  withCluster({}, async (cluster) => {
    // @ts-expect-error: this means { nodes: 3 }
    await assert.rejects(start(3), /object with options/);
    // @ts-expect-error: this means { count: 1 }
    await assert.rejects(async () => cluster.dropResponses("Produce", 1), /object with options/);
  }));

test("options reach the cluster, and stop ends it", async () => {
  const cluster = await start({ settings: { "num.partitions": 4 }, schemaRegistry: true, memoryMb: 512 });
  assert.deepEqual(await Promise.all([cluster.createTopic("orders"), cluster.leader("orders", 3)]), [undefined, 1]);
  assert.deepEqual(await (await fetch(`${cluster.schemaRegistryUrl}/subjects`)).json(), []);
  await cluster[Symbol.asyncDispose]();
  await cluster.stop();
  assert.throws(() => process.kill(cluster.pid, 0), /ESRCH/);
  await assert.rejects(cluster.heal(), /was stopped/);
});

test("roles move, and calls for a missing node are refused", () =>
  withCluster({ nodes: 3 }, async (cluster) => {
    const { kill, powerOff, stopNode, startNode, restartNode, pause, resume, isolate } = cluster;
    for (const call of [kill, powerOff, stopNode, startNode, restartNode, pause, resume, isolate]) {
      await assert.rejects(call(4), /SeedlogError: .*no node 4/);
    }
    await cluster.createTopic("orders", { partitions: 2 });
    for (const node of [2, 3]) {
      await cluster.moveLeader("orders", 1, node);
      await cluster.moveGroupCoordinator("g", node);
      await cluster.moveTransactionCoordinator("t", node);
      const roles = [cluster.leader("orders", 1), cluster.groupCoordinator("g"), cluster.transactionCoordinator("t")];
      assert.deepEqual(await Promise.all(roles), [node, node, node]);
    }
  }));

test("rules apply until they are removed", () =>
  withCluster({}, async (cluster) => {
    await cluster.createTopic("orders");
    const failing = await cluster.failResponses("Produce", "INVALID_RECORD", { topic: "orders", clientId: "shop" });
    await assert.rejects(send(cluster, "orders"), { type: "INVALID_RECORD" });
    await failing.remove();
    const slow = await cluster.delayResponses("Produce", 10);
    await send(cluster, "orders");
    assert.equal(await slow.hits(), 1);
    await cluster.startChaos(7, { faults: ["throttling"], intervalMs: 3_600_000 });
    assert.ok((await cluster.stopChaos()) <= 1);
  }));

test("reset and stop check expectations", async () => {
  const cluster = await start();
  await cluster.createTopic("orders");
  await cluster.createTopic("invoices");
  await send(cluster, "orders");
  for (const end of [cluster.reset, cluster.stop]) {
    await cluster.expectAtLeastOnce("orders", "invoices");
    await assert.rejects(end(), /AssertionError.*missing-keys/s);
  }
});

test("a forgotten cluster lets Node exit, with a failure if it has an expectation", () => {
  assert.equal(runNode('require("seedlog").start()').status, 0);
  const { status, stderr } = runNode('require("seedlog").start().then((c) => c.expectExactlyOnce("a", "b"))');
  assert.equal(status, 1);
  assert.match(stderr, /never checked/);
});

test("a failure keeps its error and shows the faults", async (t) => {
  const printed = t.mock.method(console, "error", () => {});
  const failing = withCluster({}, async (cluster) => {
    await cluster.kill(1);
    throw new RangeError();
  });
  await assert.rejects(failing, RangeError);
  assert.match(String(printed.mock.calls[0].arguments), /kill node=1/);
});

test("a failed or slow start says why", async () => {
  await assert.rejects(start({ apply: "absent.yaml" }), /absent.yaml/);
  // @ts-expect-error: the option is misspelled
  await assert.rejects(start({ node: 3 }), /unknown option: node/);
  assert.match(runNode('require("seedlog").start()', { SEEDLOG_BINARY: "./absent" }).stderr, /cannot run .\/absent/);
  await assert.rejects(
    withCluster({ nodes: 3, timeoutMs: 1 }, (cluster) => cluster.restartNode(1)),
    /did not finish/,
  );
});

test("a dead process fails the test", () =>
  assert.rejects(
    withCluster({}, (cluster) => process.kill(cluster.pid, "SIGKILL")),
    /ended unexpectedly/,
  ));

test("a trap holds a send, a rule refuses one, and an expectation matches by a field", () =>
  withCluster({}, async (cluster) => {
    await cluster.createTopic("orders");
    await cluster.createTopic("rejected");
    const trap = await cluster.holdAt("stored", { topic: "orders", clientId: "shop" });
    await assert.rejects(trap.wait(1), /SeedlogError/);
    const sent = send(cluster, "orders", '{"id":1}');
    assert.deepEqual(await trap.wait(), {
      step: "stored",
      clientId: "shop",
      topic: "orders",
      partition: 0,
      fromOffset: 0,
      toOffset: 1,
    });
    await trap.release();
    await sent;
    await cluster.abortTransactions();
    await cluster.refuseSends({ count: 1 });
    await assert.rejects(send(cluster, "rejected"), { type: "TOPIC_AUTHORIZATION_FAILED" });
    await send(cluster, "rejected", '{"id":2}');
    await cluster.expectAtLeastOnce("orders", ["invoices", "rejected"], { match: "json=id", ordered: true });
    assert.match((await cluster.report()).text, /missing-keys/);
  }));

test("an unfinished wait does not block the next test", async (t) => {
  const printed = t.mock.method(console, "error", () => {});
  const cluster = await start();
  const wait = { count: 1, timeoutMs: 600_000 };
  const concurrent = cluster.consume("orders", wait);
  const abandoned = assert.rejects(cluster.consume("invoices", wait), /cancelled/);
  await cluster.reset();
  assert.match(String(printed.mock.calls[0].arguments), /Cancelled waits.*invoices/s);
  await cluster.reset({ failed: true });
  await cluster.produce("orders", "a book");
  assert.equal((await concurrent).length, 1);
  await Promise.all([abandoned, assert.rejects(cluster.waitUntilAssigned("billing"), /cancelled/), cluster.stop()]);
});

test("an argument of a wrong type never becomes other data", () =>
  withCluster({}, async (/** @type {any} */ cluster) => {
    await cluster.createTopic("orders");
    const headers = ["ab", [["a", "b"]], new Map([["a", "b"]])].map((headers) => ({ value: "", headers }));
    for (const message of [
      new Date(),
      new ArrayBuffer(1),
      new Float64Array(1),
      { value: "", headers: { id: undefined } },
      new Set("a"),
      Promise.resolve("a"),
      {},
      [[]],
      1,
      ...headers,
    ]) {
      await assert.rejects(cluster.produce("orders", message), TypeError);
    }
    await assert.rejects(cluster.consume("orders", { count: Number.NaN }), /count .* not NaN/);
    await assert.rejects(cluster.createTopic("other", { settings: new Map() }), /settings .* Map/);
    await assert.rejects(cluster.leader("orders", null), TypeError);
    await assert.rejects(cluster.moveLeader("orders", undefined, 1), TypeError);
    await assert.rejects(cluster.stopNode(undefined), TypeError);
    assert.deepEqual(await cluster.consume("orders"), []);

    /** @type {any[]} */
    const wrong = [{ users: { shop: undefined } }, { users: ["shop"] }, { settings: { "broker.rack": {} } }, new Map()];
    for (const options of wrong) await assert.rejects(start(options), TypeError);
  }));
