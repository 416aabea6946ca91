// Tests the operations of `Cluster` and `withCluster` against the real program.

import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { ALL_OUTAGES, Cluster, ClusterStoppedError, STANDARD_OUTAGES, VerdictError, withCluster } from "tribunal-kafka";
import { kafkaTest } from "tribunal-kafka/node-test";

import { client, duplicate, produce, temporaryDirectory } from "./support.mjs";

kafkaTest("the outages are those of the program", (kafka) => {
  assert.deepEqual(kafka.standardOutages, STANDARD_OUTAGES);
  assert.deepEqual(kafka.allOutages, ALL_OUTAGES);
});

kafkaTest(
  "options define the cluster",
  { brokers: 2, firstBrokerId: 0, seed: 7n, topics: { orders: 3 }, config: { "num.partitions": 2 } },
  async (kafka) => {
    await kafka.createTopic("parcels", { replicationFactor: 1, config: { "retention.ms": 60_000 } });
    const brokers = await kafka.brokers();
    assert.equal(Number(kafka.seed), 7);
    assert.deepEqual(
      brokers.map((broker) => broker.id),
      [0, 1],
    );
    assert.equal(brokers.map((broker) => broker.address).join(), kafka.bootstrapServers);
    assert.deepEqual((await kafka.topics()).sort(), ["orders", "parcels"]);
    assert.deepEqual(
      (await kafka.partitions("orders")).map((partition) => partition.highWatermark),
      [0, 0, 0],
    );
    assert.deepEqual(
      (await kafka.partitions("parcels")).map((partition) => partition.replicas.length),
      [1, 1],
    );
    assert.match(await kafka.command("topics list"), /parcels/);
  },
);

kafkaTest("records have exact bytes, headers and tombstones", { topics: ["orders:2"] }, async (kafka) => {
  const bytes = Buffer.from(Array.from({ length: 200_000 }, (_, index) => index % 256));
  await produce(
    kafka,
    "orders",
    { partition: 0, key: Buffer.of(0, 254), value: bytes, headers: { trace_id: Buffer.of(255) } },
    { partition: 1, key: "thé", value: null },
    { partition: 1, value: "" },
  );
  const [binary, tombstone, empty] = await kafka.records("orders");
  assert(binary && tombstone && empty);
  assert.deepEqual([binary.key, binary.value], [Buffer.of(0, 254), bytes]);
  assert.deepEqual(binary.headers, [{ key: "trace_id", value: Buffer.of(255) }]);
  assert.deepEqual([tombstone.keyText, tombstone.valueText, tombstone.isTombstone], ["thé", null, true]);
  assert.deepEqual([empty.key, empty.valueText, empty.isTombstone, empty.offset], [null, "", false, 1]);
  assert.deepEqual(await kafka.records("orders", { partition: 1, isolation: "read_uncommitted" }), [tombstone, empty]);
});

kafkaTest("a group has members, offsets and lag", { topics: ["orders"] }, async (kafka) => {
  await produce(kafka, "orders");
  const consumer = client(kafka).consumer({ groupId: "packers", maxWaitTimeInMs: 50 });
  await consumer.subscribe({ topic: "orders", fromBeginning: true });
  try {
    await consumer.run({ eachMessage: () => Promise.resolve() });
    await kafka.wait("group packers has no lag");
    const group = await kafka.group("packers");
    assert.deepEqual(await kafka.groups(), ["packers"]);
    assert.deepEqual(group.members, [{ clientId: "shop", partitions: [{ topic: "orders", partition: 0 }] }]);
    assert.deepEqual(group.offsets, [{ topic: "orders", partition: 0, committed: 1, lag: 0 }]);
  } finally {
    await consumer.disconnect();
  }
});

for (const fault of ["crash", "powerOff", "shutdown"] as const) {
  kafkaTest(
    `after ${fault}, a broker stays down until it is restarted`,
    { topics: ["orders"], allow: ["unused"] },
    async (kafka) => {
      await produce(kafka, "orders");
      const running = async (): Promise<boolean[]> => (await kafka.brokers()).map((broker) => broker.up);
      assert.deepEqual((await kafka[fault]("b2")).targets, ["b2"]);
      assert.deepEqual(await running(), [true, false, true]);
      await kafka.restart("b2");
      assert.deepEqual(await running(), [true, true, true]);
    },
  );
}

kafkaTest(
  "pauses and link faults last until they are healed",
  { topics: ["orders"], allow: ["unused"] },
  async (kafka) => {
    await produce(kafka, "orders");
    const pause = await kafka.pause("b1");
    await kafka.cut(["b2"], "controllers", { oneWay: true });
    await kafka.delay("b3", "controllers", 5000, { healAfter: 300_000 });
    await Promise.all(["b1", "b2", "b3"].map((broker) => kafka.wait(`${broker} fenced`)));
    await kafka.heal(pause);
    await kafka.wait("b1 unfenced");
    assert.deepEqual(
      (await kafka.brokers()).map((broker) => broker.fenced),
      [false, true, true],
    );
    await kafka.heal();
    await kafka.wait("b2 unfenced");
  },
);

kafkaTest("errors name the problem", { topics: ["orders"] }, async (kafka) => {
  await assert.rejects(kafka.crash("leeder(orders-0)"), { code: "invalid-fault", message: /leader\(/ });
  await assert.rejects(kafka.records("order"), { code: "unknown-topic", message: /did you mean `orders`/ });
  await assert.rejects(kafka.wait("5 records in orders", 20), { name: "WaitTimeoutError", message: /increase the timeout/ });
  await assert.rejects(kafka.wait("5 records in orders", "soon"), /invalid duration "soon"/);
  // @ts-expect-error Plain JavaScript can misspell an option.
  await assert.rejects(kafka.crash("b1", { restartAftr: "1s" }), /restart-aftr/);
  // @ts-expect-error Plain JavaScript can pass a number instead of options.
  await assert.rejects(kafka.createTopic("parcels", 3), /partitions: 3/);
});

test("a wait does not block other calls, and ends when the cluster closes", async () => {
  const kafka = await Cluster.start({ topics: ["orders"] });
  const endless = assert.rejects(kafka.wait("2 records in orders", "1000h"), ClusterStoppedError);
  await Promise.all([kafka.wait("1 records in orders"), produce(kafka, "orders")]);
  assert.equal((await kafka.check()).status, "passed");
  await kafka.close();
  await endless;
});

test("each expectation reaches the verdict", async (t) => {
  const kafka = await Cluster.start({ topics: ["orders", "parcels"] });
  t.after(() => kafka.close());
  const failures = async (): Promise<number> => (await kafka.verdict()).failures.length;
  await kafka.responseFault("Produce=300ms");
  await produce(kafka, "orders");
  assert.equal(await failures(), 0);
  kafka.expectCount("orders", 2);
  assert.equal(await failures(), 1);
  kafka.expectEach("orders", "parcels");
  assert.equal(await failures(), 2);
  kafka.expectLastValues("orders", new Map([["cup", "3"]]));
  assert.equal(await failures(), 3);
  kafka.expectWithin(100);
  assert.equal(await failures(), 4);
});

test("withCluster checks the verdict and saves the trace", async (t) => {
  const traceDir = join(temporaryDirectory(t), "a b");
  const options = { topics: ["orders"], traceDir, name: "../ünsafe/".repeat(50) };
  const error = await withCluster(options, duplicate).catch((thrown: unknown) => thrown);
  assert(error instanceof VerdictError);
  const { trace, watch } = error.verdict;
  assert.match(error.message, /more than once/);
  assert.deepEqual(
    traces(traceDir),
    [trace],
  );
  assert(watch !== null && error.message.endsWith(watch));
  execSync(`${watch} --snapshot 80x24`);
});

test("withCluster returns the result of its function, or adds the report to its error", async (t) => {
  const traceDir = temporaryDirectory(t);
  assert.equal(await withCluster({ traceDir }, () => 7), 7);
  assert.deepEqual(readdirSync(traceDir), []);
  const report = /no order[^]*Kafka cluster[^]*watch /;
  const throwing = (error: Error): Promise<void> => withCluster({ traceDir }, () => Promise.reject(error));
  await assert.rejects(throwing(new RangeError("no order")), { name: "RangeError", message: report, stack: report });
  await assert.rejects(throwing(Object.freeze(new Error("no order"))), { message: report });
  assert.equal(traces(traceDir).length, 2);
});

function traces(directory: string): string[] {
  return readdirSync(directory)
    .filter((name) => name.endsWith(".trace"))
    .map((name) => join(directory, name));
}

test("the trace and the report have no values", async (t) => {
  const traceDir = temporaryDirectory(t);
  const failing = withCluster({ topics: ["orders", "parcels"], traceDir }, async (kafka) => {
    await produce(kafka, "orders", { value: "CANARY", headers: { authorization: "CANARY" } });
    kafka.expectEach("orders", "parcels");
  });
  await assert.rejects(failing, (error: Error) => !error.message.includes("CANARY"));
  assert.deepEqual(
    traces(traceDir).map((file) => readFileSync(file).includes("CANARY")),
    [false],
  );
  assert.equal(readFileSync(join(traceDir, ".gitignore"), "utf8"), "*\n");
});
