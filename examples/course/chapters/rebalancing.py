"""Adds a second member to a cooperative group, which revokes only two of four partitions. Chapter 10 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer, TopicPartition

TOPIC, GROUP = new_topic("orders", partitions=4), unique("packers")
revoked: list[TopicPartition] = []


# ANCHOR: listing
def on_revoke(packer: Consumer, partitions: list[TopicPartition]) -> None:
    revoked.extend(partitions)  # Finish and commit the work on these partitions here.


def start_packer() -> Consumer:
    packer = Consumer({
        "bootstrap.servers": SERVERS,
        "group.id": GROUP,
        "partition.assignment.strategy": "cooperative-sticky",
    })
    packer.subscribe([TOPIC], on_revoke=on_revoke)  # poll calls on_revoke.
    return packer
# ANCHOR_END: listing


packers: list[Consumer] = []
deadline = time.monotonic() + TIMEOUT
for expected in ([4], [2, 2]):
    packers.append(start_packer())
    while [len(packer.assignment()) for packer in packers] != expected:
        assert time.monotonic() < deadline, f"expected the members to own {expected} partitions"
        for packer in packers:
            packer.poll(0.1)
assert len(revoked) == 2
for packer in packers:
    packer.close()
