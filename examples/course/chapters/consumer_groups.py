"""Starts three members of one group for two partitions, so one member stays idle. Chapter 9 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer

TOPIC, GROUP = new_topic("orders", partitions=2), unique("packers")


# ANCHOR: listing
def start_packer() -> Consumer:
    packer = Consumer({
        "bootstrap.servers": SERVERS,
        "group.id": GROUP,                # The same name makes them one group.
        "session.timeout.ms": 45_000,     # Detects a crashed process.
        "max.poll.interval.ms": 300_000,  # Detects code that hangs.
    })
    packer.subscribe([TOPIC], on_assign=lambda _, owned: print("owns", [it.partition for it in owned]))
    return packer
# ANCHOR_END: listing


packers = [start_packer() for _ in range(3)]
deadline = time.monotonic() + TIMEOUT
while sorted(len(packer.assignment()) for packer in packers) != [0, 1, 1]:
    assert time.monotonic() < deadline, "expected two members with one partition each, and one idle member"
    for packer in packers:
        packer.poll(0.1)
for packer in packers:
    packer.close()
