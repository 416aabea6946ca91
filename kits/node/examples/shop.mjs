import { Kafka, logLevel, Partitioners } from "kafkajs";

/** Writes 100 orders, one at a time. */
export async function runShop(bootstrapServers) {
  const client = new Kafka({ brokers: bootstrapServers.split(","), logLevel: logLevel.NOTHING });
  const producer = client.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  try {
    for (let number = 0; number < 100; number++) {
      await producer.send({ topic: "orders", acks: -1, messages: [{ key: `order-${number}`, value: "1 cup" }] });
    }
  } finally {
    await producer.disconnect();
  }
}
