"""Packs ten orders, and commits after each of them. Chapter 3 explains this program."""

from cluster import SERVERS, new_topic, unique
from confluent_kafka import Consumer, TopicPartition

TOPIC, GROUP = new_topic("orders", keys=[f"order-{number}" for number in range(10)]), unique("packers")
parcels: list[bytes | None] = []

# ANCHOR: listing
consumer = Consumer({
    "bootstrap.servers": SERVERS,
    "group.id": GROUP,                # Kafka stores the committed offsets under this name.
    "auto.offset.reset": "earliest",  # Where to start without a committed offset.
    "enable.auto.commit": False,
})
consumer.subscribe([TOPIC])
while len(parcels) < 10:
    order = consumer.poll(1)
    if order is not None and order.error() is None:
        parcels.append(order.key())                         # Pack first,
        consumer.commit(message=order, asynchronous=False)  # and then commit.
# ANCHOR_END: listing

assert consumer.committed([TopicPartition(TOPIC, 0)])[0].offset == 10
consumer.close()
