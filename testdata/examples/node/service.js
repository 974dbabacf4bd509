// What the services in this directory share: their command line, their start and their shutdown.
const { Kafka, Partitioners } = require("kafkajs");

/**
 * Reports whether the command line asks for the bug. Without an argument, the service is correct.
 * @param {string} bug
 */
function hasBug(bug) {
  const asked = process.argv[2];
  if (asked && asked !== bug) throw new Error(`unknown bug ${asked}, expected ${bug}`);
  return asked === bug;
}

/**
 * Consumes the topic orders until SIGTERM.
 * @param {string} name
 * @param {(producer: import("kafkajs").Producer) => import("kafkajs").ConsumerRunConfig} handlers
 */
async function serve(name, handlers) {
  const kafka = new Kafka({ clientId: name, brokers: (process.env.SEEDLOG_BOOTSTRAP_SERVERS ?? "").split(",") });
  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  const consumer = kafka.consumer({ groupId: name });
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) process.exit(1);
  });
  await producer.connect();
  await consumer.connect();
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  await consumer.run(handlers(producer));
  process.once("SIGTERM", async () => {
    await consumer.disconnect();
    await producer.disconnect();
    process.exit(0);
  });
}

module.exports = { hasBug, serve };
