"""Ordinary services that read `orders`. Usage: designs.py DESIGN [MISTAKE]"""

import json
import os
import sqlite3
import sys
import time
import uuid

from confluent_kafka import Consumer, Producer, TopicPartition

DESIGN, MISTAKE = [*sys.argv[1:], None][:2]
CLUSTER = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "log_level": 0}
producer = Producer({**CLUSTER, "enable.idempotence": True})
consumer = Consumer({
    **CLUSTER, "group.id": "g", "enable.auto.commit": False, "session.timeout.ms": 6000,
    "auto.offset.reset": "latest" if DESIGN == "latest" else "earliest",
})
database = sqlite3.connect(":memory:" if MISTAKE == "memory" else os.environ["TRIBUNAL_STATE_DIR"] + "/db", isolation_level=None)
database.execute("PRAGMA synchronous = OFF")
if MISTAKE == "no-restart":
    database.execute("CREATE TABLE once (id)")
database.execute(f"CREATE TABLE IF NOT EXISTS orders (id {'' if MISTAKE == 'twice' else 'PRIMARY KEY'}, customer)")


def outputs(record):
    key, number = record.key(), json.loads(record.value())["id"]
    is_new = database.execute("INSERT OR IGNORE INTO orders VALUES (?, ?)", [number, key]).rowcount
    [count] = database.execute("SELECT count(*) FROM orders WHERE customer = ?", [key]).fetchone()
    stamped = json.dumps({"order_id": number, "at": time.time(), "by": os.environ["TRIBUNAL_INSTANCE"], "pid": os.getpid()})
    copies = [("parcels", key, record.value())]
    return {
        "stamped": [("parcels", str(uuid.uuid4()), stamped)],
        "filter": copies * (number % 2),
        "dead-letter": [("parcels" if number % 4 else "rejected", key, stamped)],
        "count": [("totals", key, str(count))],
        "random": [("parcels", None, str(uuid.uuid4()))],
        "database": [],
        "held": [("parcels", key, json.dumps({"id": 3 if number == 7 else number}))],
        "once": copies * is_new,
        "doubled": [("parcels", key, stamped)] * (0 if MISTAKE and number == 7 else 2),
    }.get(DESIGN, copies)


consumer.subscribe(["orders"])
errors = []
while True:
    record = consumer.poll(1)
    if record is None or record.error():
        continue
    if MISTAKE == "commit-first":
        consumer.commit(record, asynchronous=False)
    for topic, key, value in outputs(record):
        producer.produce(topic, value, key, on_delivery=lambda error, _: errors.append(error))
    producer.flush(2 if MISTAKE == "short-flush" else -1)
    if any(errors) and MISTAKE == "pause":
        consumer.pause(consumer.assignment())
    elif any(errors) and MISTAKE in ("divert", "resend"):
        errors.clear()
        producer.produce(*(("rejected", record.value()) if MISTAKE == "divert" else ("parcels", record.value(), "other")))
        producer.flush()
    elif any(errors) and MISTAKE != "unchecked":
        sys.exit(0 if MISTAKE == "status-0" else "a write failed")
    if MISTAKE == "one-short":
        consumer.commit(offsets=[TopicPartition("orders", record.partition(), record.offset())], asynchronous=False)
    elif MISTAKE != "commit-first":
        consumer.commit(record, asynchronous=False)
