import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";

import { Kafka, logLevel, type Message, Partitioners } from "kafkajs";
import type { Cluster } from "tribunal-kafka";

export function client(kafka: Cluster): Kafka {
  const retry = { initialRetryTime: 20, retries: 10 };
  return new Kafka({ clientId: "shop", brokers: kafka.bootstrapServers.split(","), logLevel: logLevel.NOTHING, retry });
}

/** Writes the messages one at a time, without idempotence. */
export async function produce(kafka: Cluster, topic: string, ...messages: Message[]): Promise<void> {
  const producer = client(kafka).producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  try {
    for (const message of messages.length > 0 ? messages : [{ key: "cup", value: "1" }]) {
      await producer.send({ topic, messages: [message] });
    }
  } finally {
    await producer.disconnect();
  }
}

/** Makes a producer store one record twice. */
export async function duplicate(kafka: Cluster): Promise<void> {
  await kafka.responseFault("Produce=drop");
  await produce(kafka, "orders");
}

export function temporaryDirectory(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "tribunal-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

export function kill(kafka: Cluster, signal: NodeJS.Signals): void {
  if (kafka.pid === undefined) throw new Error("the cluster has no process");
  process.kill(kafka.pid, signal);
}
