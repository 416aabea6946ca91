import assert from "node:assert/strict";
import { kafkaTest } from "tribunal-kafka/node-test";

import { runShop } from "./shop.mjs";

kafkaTest("orders survive a leader crash", async (kafka) => {
  await kafka.createTopic("orders", { partitions: 3 });
  await kafka.crash("leader(orders-0)", { after: "50 records in orders", restartAfter: "2s" });
  await runShop(kafka.bootstrapServers);
  assert.equal((await kafka.records("orders")).length, 100);
  // The test also fails if acknowledged records were lost, duplicated or reordered.
});

kafkaTest("orders survive an outage", { outages: true }, async (kafka) => {
  await kafka.createTopic("orders");
  kafka.expectCount("orders", 100);
  await runShop(kafka.bootstrapServers);
});
