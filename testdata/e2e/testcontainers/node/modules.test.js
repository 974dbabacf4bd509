// Starts the test image with Node's Kafka module.

const assert = require("node:assert/strict");
const fs = require("node:fs");
const { test } = require("node:test");
const { KafkaContainer } = require("@testcontainers/kafka");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

/**
 * Starts the container, writes a record, and checks that the declared topic has it.
 * @param {KafkaContainer} container
 * @param {number} port
 * @param {Partial<import("kafkajs").KafkaConfig>} [settings]
 * @param {string[]} [wait] a command that runs in the container before the client connects
 */
async function writesTo(container, port, settings, wait) {
  const started = await container.withEnvironment({ KAFKA_CREATE_TOPICS: "orders:3:1" }).start();
  if (wait) await started.exec(wait);
  const brokers = [`${started.getHost()}:${started.getMappedPort(port)}`];
  const kafka = new Kafka({ brokers, logLevel: logLevel.NOTHING, ...settings });
  const producer = kafka.producer({
    allowAutoTopicCreation: false,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  try {
    await producer.connect();
    await producer.send({ topic: "orders", messages: [{ value: "tea", partition: 2 }] });
    const read = await started.exec(["seedlog", "consume", "orders", "-o", "start", "-e", "-b", "localhost:9092"]);
    assert.equal(read.stdout, "tea\n");
  } finally {
    await producer.disconnect();
    await started.stop();
  }
}

test("with ZooKeeper", () => writesTo(new KafkaContainer("seedlog-test:0.11.0"), 9093));

test("with KRaft", () => writesTo(new KafkaContainer("seedlog-test:8.0.0"), 9093));

// This version of the module does not wait for the broker, and leaves that to the client's retries.
test("with the manual's wait", () => {
  const wait = ["sh", "-c", "until test -S /tmp/seedlog-testcontainer.sock; do sleep 0.1; done"];
  return writesTo(new KafkaContainer("seedlog-test:0.11.0"), 9093, { retry: { retries: 0 } }, wait);
});

test("with TLS and a SCRAM user", () => {
  const container = new KafkaContainer("seedlog-test:8.0.0").withSaslSslListener({
    port: 9096,
    sasl: { mechanism: "SCRAM-SHA-512", user: { name: "shop", password: "secret" } },
    keystore: { content: fs.readFileSync("server.pfx"), passphrase: "changeit" },
  });
  return writesTo(container, 9096, {
    ssl: { ca: [fs.readFileSync("ca.pem")] },
    sasl: { mechanism: "scram-sha-512", username: "shop", password: "secret" },
  });
});
