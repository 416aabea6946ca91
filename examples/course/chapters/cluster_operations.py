"""Waits until every replica is in sync, as between two steps of a rolling restart. Chapter 18 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, new_topic
from confluent_kafka.admin import AdminClient

TOPIC = new_topic("orders", partitions=3)

# ANCHOR: listing
admin = AdminClient({"bootstrap.servers": SERVERS})
while behind := [
    f"{name}-{partition.id}"
    for name, topic in admin.list_topics(timeout=TIMEOUT).topics.items()
    for partition in topic.partitions.values()
    if len(partition.isrs) < len(partition.replicas)
]:
    print("Still under-replicated:", behind)
    time.sleep(1)
print("Every replica is in sync. Restart the next broker.")
# ANCHOR_END: listing

assert [len(partition.isrs) for partition in admin.list_topics(TOPIC, TIMEOUT).topics[TOPIC].partitions.values()] == [3, 3, 3]
