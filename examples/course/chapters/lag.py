"""Measures the lag of a group that has packed four of eight orders. Chapter 14 explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer, TopicPartition

TOPIC, GROUP = new_topic("orders", keys=[f"order-{number}" for number in range(8)]), unique("packers")
packer = Consumer({"bootstrap.servers": SERVERS, "group.id": GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": False})
packer.subscribe([TOPIC])
packer.commit(message=packer.consume(4, TIMEOUT)[-1], asynchronous=False)
packer.close()

# ANCHOR: listing
monitor = Consumer({"bootstrap.servers": SERVERS, "group.id": GROUP})
numbers = monitor.list_topics(TOPIC, TIMEOUT).topics[TOPIC].partitions
lag: dict[int, int] = {}
for committed in monitor.committed([TopicPartition(TOPIC, it) for it in numbers], TIMEOUT):
    start, end = monitor.get_watermark_offsets(committed, TIMEOUT)
    # The offset is negative if the group has not committed yet.
    lag[committed.partition] = end - max(committed.offset, start)
monitor.close()
# ANCHOR_END: listing

assert lag == {0: 4}
