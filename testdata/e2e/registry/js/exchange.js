// usage: exchange.js BROKERS REGISTRY_URL
// Reads the two records that exchange.py has written to each topic. It then evolves the subject, and adds a third record.

const assert = require("node:assert/strict");
const { SchemaRegistry, SchemaType } = require("@kafkajs/confluent-schema-registry");
const { Kafka, Partitioners, logLevel } = require("kafkajs");

const kafka = new Kafka({ brokers: process.argv[2].split(","), logLevel: logLevel.NOTHING });
const registry = new SchemaRegistry({ host: process.argv[3] });

/** @type {Record<string, (idType: string) => Parameters<SchemaRegistry["register"]>[0]>} */
const thirdVersions = {
  avro: (idType) => ({
    type: SchemaType.AVRO,
    schema: JSON.stringify({
      type: "record",
      name: "Order",
      namespace: "shop",
      fields: [
        { name: "id", type: idType || "int" },
        { name: "note", type: "string", default: "" },
        { name: "gift", type: "boolean", default: false },
      ],
    }),
  }),
  protobuf: (idType) => ({
    type: SchemaType.PROTOBUF,
    schema: `syntax = "proto3"; package shop; message Order { ${idType || "int32"} id = 1; string note = 2; bool gift = 3; }`,
  }),
  json: (idType) => ({
    type: SchemaType.JSON,
    schema: JSON.stringify({
      type: "object",
      additionalProperties: false,
      properties: { id: { type: idType || "integer" }, note: { type: "string" }, gift: { type: "boolean" } },
    }),
  }),
};

/**
 * @param {string} topic
 * @returns {Promise<Buffer[]>}
 */
async function readTwo(topic) {
  const consumer = kafka.consumer({ groupId: `js-${topic}`, maxWaitTimeInMs: 100 });
  await consumer.connect();
  await consumer.subscribe({ topic, fromBeginning: true });
  /** @type {Buffer[]} */
  const values = [];
  await new Promise((resolve) =>
    consumer.run({
      eachMessage: async ({ message }) => {
        if (message.value && values.push(message.value) === 2) resolve(undefined);
      },
    }),
  );
  await consumer.disconnect();
  return values;
}

async function main() {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  for (const [topic, third] of Object.entries(thirdVersions)) {
    const subject = `${topic}-value`;
    // This client knows no message indexes, which Python's serializer writes before Protobuf's data.
    if (topic !== "protobuf") {
      const [first, second] = await readTwo(topic);
      assert.deepEqual({ ...(await registry.decode(first)) }, { id: 1 });
      assert.deepEqual({ ...(await registry.decode(second)) }, { id: 2, note: "tea" });
    }
    await assert.rejects(registry.register(third("string"), { subject }), /incompatible/);
    const { id } = await registry.register(third(""), { subject });
    assert.equal(await registry.getLatestSchemaId(subject), id);
    const order = { id: 3, note: "milk", gift: true };
    const value = await registry.encode(id, order);
    assert.deepEqual({ ...(await new SchemaRegistry({ host: process.argv[3] }).decode(value)) }, order);
    if (topic !== "protobuf") await producer.send({ topic, messages: [{ value }] });
    console.log("ok", topic, "with KafkaJS");
  }
  await producer.disconnect();
}

main().catch((error) => {
  console.error(error);
  process.exit(1);
});
