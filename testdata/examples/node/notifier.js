// Writes a notification for each order. Its key is the customer, and a header names the order.
const { hasBug, serve } = require("./service.js");

const swallowErrors = hasBug("swallow-errors");

serve("notifier", (producer) => ({
  async eachMessage({ message }) {
    const order = JSON.parse(String(message.value));
    const notification = { key: order.customer, value: `Thank you for ${order.id}`, headers: { "order-id": order.id } };
    try {
      await producer.send({ topic: "notifications", messages: [notification] });
    } catch (error) {
      console.error(`cannot notify ${order.customer}: ${error}`);
      if (!swallowErrors) throw error; // KafkaJS commits the offset unless the handler throws
    }
  },
}));
