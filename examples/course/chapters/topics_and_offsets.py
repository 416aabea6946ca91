"""Reads a partition of six orders from offset 4. Chapter 1 explains this program."""

from cluster import SERVERS, new_topic, unique
from confluent_kafka import Consumer, TopicPartition

TOPIC, GROUP = new_topic("orders", keys=["Alice", "Bob", "Carol", "Dave", "Erin", "Frank"]), unique("warehouse")

# ANCHOR: listing
consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": GROUP, "enable.auto.commit": False})
start, end = consumer.get_watermark_offsets(TopicPartition(TOPIC, 0), timeout=10)
print(start, end)                               # 0 6
consumer.assign([TopicPartition(TOPIC, 0, 4)])  # Partition 0, from offset 4.
orders = consumer.consume(2, timeout=10)
for order in orders:
    print(order.offset(), order.key())          # 4 b'Erin', and then 5 b'Frank'
consumer.close()
# ANCHOR_END: listing

assert (start, end) == (0, 6)
assert [(order.offset(), order.key()) for order in orders] == [(4, b"Erin"), (5, b"Frank")]
