"""Saves a position together with its leader epoch, and resumes there. Chapter 7 explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer, TopicPartition

TOPIC, GROUP = new_topic("orders", keys=["Alice", "Bob"]), unique("packers")

# ANCHOR: listing
consumer = Consumer({
    "bootstrap.servers": SERVERS,
    "group.id": GROUP,
    "auto.offset.reset": "error",  # Report a truncated log to the application.
})
consumer.assign([TopicPartition(TOPIC, 0, 0)])
order = consumer.poll(TIMEOUT)
assert order is not None and order.error() is None
offset, epoch = order.offset(), order.leader_epoch()  # Save both numbers.
assert offset is not None and epoch is not None
consumer.assign([TopicPartition(TOPIC, 0, offset + 1, leader_epoch=epoch)])  # Resume with both.
# ANCHOR_END: listing

following = consumer.poll(TIMEOUT)
assert (offset, epoch) == (0, 0)
assert following is not None and following.key() == b"Bob"
consumer.close()
