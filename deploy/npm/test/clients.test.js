// Tests of the options and calls with which a cluster replaces a container. .ci/packages runs them.
const assert = require("node:assert/strict");
const { spawn, spawnSync } = require("node:child_process");
const { once } = require("node:events");
const { join } = require("node:path");
const { test } = require("node:test");
const { Kafka, logLevel } = require("kafkajs");
const { withCluster } = require("seedlog");

const command = join("node_modules", ".bin", "seedlog");

/** @type {import("seedlog").Acl} */
const mayWrite = { principal: "User:shop", resource: "topic", name: "orders", operations: ["write"] };

/** @type {(cluster: import("seedlog").Cluster, login?: import("seedlog").Login) => Promise<void>} */
async function send(cluster, login) {
  const producer = new Kafka({ ...(await cluster.kafkajsConfig(login)), logLevel: logLevel.NOTHING }).producer();
  await producer.connect();
  await producer.send({ topic: "orders", messages: [{ value: "a book" }] }).finally(() => producer.disconnect());
}

test("KafkaJS logs in with a password or a certificate, and ACLs limit it", () =>
  withCluster(
    { users: { admin: "a" }, superUsers: "admin", securityProtocols: ["SASL_SSL", "SSL"], acls: [mayWrite] },
    async (cluster) => {
      await cluster.createTopic("orders");
      await cluster.createUser("shop", "s");
      await send(cluster, { user: "shop" });
      await send(cluster, { user: "shop", securityProtocol: "SSL" });

      await cluster.removeAcls(mayWrite);
      await assert.rejects(send(cluster, { user: "shop" }), /Topic authorization failed/);
      await send(cluster);
      assert.equal((await cluster.consume("orders")).length, 3);
    },
  ));

test("Confluent's client gets the properties of librdkafka", () =>
  withCluster({ users: { shop: "s" }, tls: true }, async (cluster) => {
    const { caCertificate } = await cluster.clientSettings();
    assert.match(caCertificate ?? "", /BEGIN CERTIFICATE/);
    assert.deepEqual(await cluster.confluentConfig({ mechanism: "SCRAM-SHA-256" }), {
      "bootstrap.servers": cluster.bootstrapServers,
      "security.protocol": "sasl_ssl",
      "sasl.mechanisms": "SCRAM-SHA-256",
      "sasl.username": "shop",
      "sasl.password": "s",
      "ssl.ca.pem": caCertificate,
    });
  }));

test("a cluster has the chosen address, and survives an outage", () =>
  withCluster({}, async (other) => {
    const port = Number(other.brokers[0].split(":")[1]); // it stays reserved while its node is down
    await other.startOutage({ powerOff: true });
    const options = { port, firstNodeId: 0, advertisedHost: "localhost", bindAddress: "127.0.0.1" };
    await withCluster(options, async (cluster) => {
      assert.deepEqual(cluster.brokers, [`localhost:${port}`]);
      await cluster.produce("orders", "a book");
      await cluster.startOutage();
      await assert.rejects(cluster.produce("orders", "a pen"), /no node is available/);
      await cluster.endOutage();
      assert.equal(await cluster.leader("orders"), 0);
    });
  }));

test("records are written and read", () =>
  withCluster({}, async (cluster) => {
    await cluster.createTopic("orders", { partitions: 2, settings: { "retention.ms": -1 } });
    const value = Buffer.from([255]);
    const message = { key: "é", value, headers: { a: ["1", null], b: "2" }, partition: 1, timestampMs: 7 };
    assert.deepEqual(await cluster.produce("orders", message), [{ partition: 1, offset: 0 }]);
    assert.deepEqual(await cluster.consume("orders", { partition: 1 }), [
      { ...message, offset: 0, key: Buffer.from("é"), headers: { a: [Buffer.from("1"), null], b: Buffer.from("2") } },
    ]);
    await assert.rejects(cluster.produce("orders", { value: "1", valueSchema: "ids" }), /without a schema registry/);
    await assert.rejects(cluster.consume("orders", { decodeValues: true }), /without a schema registry/);
    // @ts-expect-error: the object is no message
    await assert.rejects(cluster.produce("orders", { id: 1 }), /unknown field "id"/);

    const positions = await cluster.produce("large", Array(2000).fill(Buffer.alloc(1000))); // more than one request holds
    assert.equal(positions[1999].offset, 1999);
    await assert.rejects(cluster.consume("large", { count: 2001, timeoutMs: 0 }), /2000 of the 2001/);
  }));

test("a test waits for its consumer", () =>
  withCluster({}, async (cluster) => {
    await cluster.createTopic("orders");
    const kafka = new Kafka({ ...(await cluster.kafkajsConfig()), logLevel: logLevel.NOTHING });
    const consumer = kafka.consumer({ groupId: "billing", maxWaitTimeInMs: 100 });
    /** @type {string[]} */
    const seen = [];
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    const running = consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) });
    try {
      await cluster.waitUntilAssigned("billing", { topics: "orders", members: 1 });
      await cluster.produce("orders", ["a book", "a pen"]);
      await cluster.waitUntilCaughtUp("billing");
      assert.deepEqual(seen, ["a book", "a pen"]);
    } finally {
      await running;
      await consumer.disconnect();
    }
  }));

test("the command passes on its input, its output and its exit code", () =>
  withCluster({}, async (cluster) => {
    /** @type {(args: string, input?: string) => import("node:child_process").SpawnSyncReturns<string>} */
    const seedlog = (args, input) =>
      spawnSync(`${command} ${args} -b ${cluster.bootstrapServers}`, { shell: true, encoding: "utf8", input });
    await cluster.createTopic("orders");
    assert.equal(seedlog("produce orders", "a book\n").status, 0);
    assert.equal(seedlog("consume orders --from-beginning -e").stdout, "a book\n");
    assert.equal(seedlog("explode").status, 2);
  }));

test("the command passes on SIGTERM", { skip: process.platform === "win32" }, async () => {
  const child = spawn(command, ["fixture", "--owner-pid=0"]);
  await once(child.stdout, "data");
  child.kill("SIGTERM");
  assert.deepEqual(await once(child, "close"), [0, null]);
});
