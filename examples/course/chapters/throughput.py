"""Sends 200 orders one by one, and then in batches. Chapter 19 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic, read
from confluent_kafka import Producer

TOPIC = new_topic("orders")
seconds: dict[bool, float] = {}

# ANCHOR: listing
producer = Producer({"bootstrap.servers": SERVERS, "linger.ms": 20, "compression.type": "lz4"})
for wait_for_each in (True, False):
    start = time.monotonic()
    for number in range(200):
        producer.produce(TOPIC, f"order {number}")  # Only adds the order to a batch.
        if wait_for_each:
            producer.flush(TIMEOUT)                 # Every batch has one order.
    producer.flush(TIMEOUT)
    seconds[wait_for_each] = time.monotonic() - start
# ANCHOR_END: listing

print(f"one by one: {seconds[True] * 1000:.0f} ms, in batches: {seconds[False] * 1000:.0f} ms")
assert seconds[False] < seconds[True]
assert len(read(TOPIC, 400)) == 400
