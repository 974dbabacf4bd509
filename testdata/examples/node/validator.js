// Writes an invoice for each valid order, and sends the other orders to a dead-letter topic.
const { hasBug, serve } = require("./service.js");

const fireAndForget = hasBug("fire-and-forget");

serve("validator", (producer) => ({
  async eachMessage({ message: { key, value } }) {
    const messages = [{ key, value }];
    if (JSON.parse(String(value)).quantity > 0) {
      await producer.send({ topic: "invoices", messages });
    } else if (fireAndForget) {
      producer.send({ topic: "orders.DLT", messages }).catch(console.error);
    } else {
      await producer.send({ topic: "orders.DLT", messages });
    }
  },
}));
