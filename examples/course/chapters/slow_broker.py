"""Measures the latency of each partition with acks=1 and with acks=all. Chapter 15 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic, read
from confluent_kafka import Producer

TOPIC = new_topic("probe", partitions=3)

# ANCHOR: listing
for acks in ("1", "all"):
    producer = Producer({"bootstrap.servers": SERVERS, "acks": acks, "linger.ms": 0})
    for partition in producer.list_topics(TOPIC, TIMEOUT).topics[TOPIC].partitions.values():
        times = []
        for _ in range(5):
            start = time.monotonic()
            producer.produce(TOPIC, "probe", partition=partition.id)
            producer.flush(TIMEOUT)  # Waits for the acknowledgment.
            times.append(time.monotonic() - start)
        print(f"acks={acks}, leader {partition.leader}: median {sorted(times)[2] * 1000:.0f} ms")
# ANCHOR_END: listing

assert len(read(TOPIC, 30)) == 30
