// The client matrix's driver for KafkaJS. interop/matrix/ledger.py describes its protocol.
// usage: ledger.js BROKERS TOPIC [TRANSACTIONAL_ID]
const readline = require("node:readline");
const { Kafka, Partitioners, logLevel } = require("kafkajs");
const { version } = require("kafkajs/package.json");

/** @typedef {import("kafkajs").Message & {chosen?: number}} Message */

const [brokers, topic, transactionalId] = process.argv.slice(2);
const retry = { retries: 1000, maxRetryTime: 1000 }; // outlasts the restarts of `seedlog test`
const unavailable = /Connection error|Closed connection|not the correct coordinator|coordinator is loading/;

/**
 * The default partitioner. It notes its choice, because a response has only one offset for each partition.
 * If a retry chooses another partition, the record's place is unknown.
 * @type {import("kafkajs").ICustomPartitioner}
 */
function createPartitioner() {
  const choose = Partitioners.DefaultPartitioner();
  return (args) => {
    const chosen = choose(args);
    /** @type {Message} */
    const message = args.message;
    message.chosen = (message.chosen ?? chosen) === chosen ? chosen : -1;
    return chosen;
  };
}

/** @typedef {{partition: number, firstSequence: number, messages: Message[]}} Batch */
/** @typedef {{producerId: string, producerEpoch: number, topicData: {partitions: Batch[]}[]}} ProduceRequest */
/** @typedef {{topics: {partitions: {partition: number, errorCode: number, baseOffset: string}[]}[]}} ProduceResponse */

/** Prints each batch and the broker's answer to it. KafkaJS has no event for them, so this wraps its codec of Produce. */
function reportBatches() {
  const codec = require(require.resolve("kafkajs/src/protocol/requests/produce"));
  const { protocol } = codec;
  let sent = 0;
  codec.protocol = (/** @type {unknown} */ version) => (/** @type {ProduceRequest} */ request) => {
    const numbers = new Map();
    for (const { partition, firstSequence, messages } of request.topicData.flatMap((t) => t.partitions)) {
      numbers.set(partition, sent++);
      const values = messages.map((m) => m.value).join(" ");
      console.log(`batch ${partition} ${request.producerId} ${request.producerEpoch} ${firstSequence} ${values}`);
    }
    const exchange = protocol(version)(request);
    const parse = (/** @type {ProduceResponse} */ response) => {
      const answers = response.topics.flatMap((t) => t.partitions);
      for (const [partition, number] of numbers) {
        const answer = answers.find((a) => a.partition === partition); // KafkaJS takes a missing answer for a success
        console.log(`answer ${number} ${answer?.errorCode ?? 0} ${answer?.baseOffset ?? -1}`);
      }
      return exchange.response.parse(response);
    };
    return { ...exchange, response: { ...exchange.response, parse } };
  };
}

let lookupError = "";

/**
 * Notes why a search for the coordinator has failed. KafkaJS only logs that.
 * @param {import("kafkajs").LogEntry} entry
 */
function noteLookupError({ log }) {
  if (log.message === "Tried to find group coordinator") lookupError = String(log.error);
}

/** @param {unknown} error */
function describe(error) {
  const text = String(error);
  return JSON.stringify(text.endsWith("Failed to find group coordinator") ? `${text}: ${lookupError}` : text);
}

/**
 * @param {Pick<import("kafkajs").Producer, "send">} sender
 * @param {string} records
 */
async function send(sender, records) {
  /** @type {Message[]} */
  const messages = records.split(",").map((record) => {
    const [key, value] = record.split("=");
    return { key: key || null, value };
  });
  try {
    const responses = await sender.send({ topic, messages });
    const known = messages.every((m) => m.chosen !== -1);
    for (const message of messages) {
      const base = Number(responses.find((r) => known && r.partition === message.chosen)?.baseOffset ?? -1);
      const index = messages.filter((m) => m.chosen === message.chosen).indexOf(message);
      console.log(`acked ${message.value} ${message.chosen} ${base < 0 ? -1 : base + index}`);
    }
  } catch (error) {
    for (const message of messages) console.log(`failed ${message.value} ${describe(error)}`);
  }
}

/**
 * Returns a new producer. KafkaJS does not retry InitProducerId if the node stops meanwhile.
 * @param {Kafka} kafka
 * @param {import("kafkajs").ProducerConfig} options
 */
async function connect(kafka, options) {
  for (;;) {
    const producer = kafka.producer(options);
    try {
      await producer.connect();
      return producer;
    } catch (error) {
      if (!unavailable.test(describe(error))) throw error;
    }
  }
}

async function main() {
  reportBatches();
  const kafka = new Kafka({
    brokers: brokers.split(","),
    logLevel: logLevel.DEBUG,
    logCreator: () => noteLookupError,
    retry,
  });
  const idempotent = process.env.LEDGER_IDEMPOTENT !== "false";
  const options = { idempotent, transactionalId, createPartitioner, retry };
  let producer = await connect(kafka, options);
  console.log(`ok ${version}`);
  /** @type {import("kafkajs").Transaction | undefined} */
  let transaction;
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const [verb, ...sends] = line.split(" ");
    try {
      if (verb === "begin") transaction = await producer.transaction();
      else if (verb === "commit") await transaction?.commit();
      else if (verb === "abort") await transaction?.abort();
      else await Promise.all(sends.map((records) => send(transaction ?? producer, records)));
      console.log("ok");
    } catch (error) {
      const text = describe(error);
      if (unavailable.test(text)) {
        // KafkaJS does not retry the end of a transaction, and then refuses every later one.
        transaction = undefined;
        producer = await connect(kafka, options);
      }
      console.log(`error ${text}`);
    }
  }
  process.exit();
}

main();
