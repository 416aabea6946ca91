"""Packs 200 orders, and commits after each ten. With the argument `careless` a commit that fails ends it."""
import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer

servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
producer = Producer({**servers, "enable.idempotence": True})
for number in range(200):
    producer.produce("orders", value=f"order {number}")
assert producer.flush(30) == 0

consumer = Consumer({**servers, "group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])
packed: set[str] = set()  # a second parcel for the same order would be a mistake of its own
since_commit = 0
deadline = time.monotonic() + 30
while (len(packed) < 200 or since_commit > 0) and time.monotonic() < deadline:
    message = consumer.poll(0.5)
    if message is not None and message.error() is None:
        packed.add(message.value().decode())
        since_commit += 1
    if since_commit == 0 or (since_commit < 10 and len(packed) < 200):
        continue
    try:
        consumer.commit(asynchronous=False)
        since_commit = 0
    except KafkaException as error:
        if "careless" in sys.argv:
            raise
        # The group is being rebalanced. After the next polls it takes commits again, or somebody else packs from the last one on.
        print("commit failed:", error.args[0].name(), file=sys.stderr)
consumer.close()
sys.exit(0 if len(packed) == 200 else 1)
