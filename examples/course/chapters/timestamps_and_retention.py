"""Writes orders with their own timestamps, and finds the first order of the last hour. Chapter 11 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer, Producer, TopicPartition

TOPIC = new_topic("orders")
producer = Producer({"bootstrap.servers": SERVERS, "enable.idempotence": True})
consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": unique("packers")})

# ANCHOR: listing
now, minute = int(time.time() * 1000), 60_000  # Timestamps are in milliseconds.
for customer, age in [("Alice", 90), ("Bob", 45), ("Carol", 5)]:
    producer.produce(TOPIC, key=customer, value="one pot", timestamp=now - age * minute)
producer.flush()

# The request has a timestamp in place of the offset. The response has the offset.
start = consumer.offsets_for_times([TopicPartition(TOPIC, 0, now - 60 * minute)])
consumer.assign(start)
orders = consumer.consume(2, TIMEOUT)  # Bob and Carol
# ANCHOR_END: listing

assert [order.key() for order in orders] == [b"Bob", b"Carol"]
consumer.close()
