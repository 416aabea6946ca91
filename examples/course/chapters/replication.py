"""Creates a topic with three replicas, and prints its leader and its ISR. Chapter 5 explains this program."""

import time

from cluster import SERVERS, TIMEOUT, unique
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

TOPIC = unique("orders")

# ANCHOR: listing
admin = AdminClient({"bootstrap.servers": SERVERS})
topic = NewTopic(TOPIC, num_partitions=1, replication_factor=3)
admin.create_topics([topic])[TOPIC].result(TIMEOUT)
time.sleep(1)  # The brokers learn of a new topic a moment later.

partition = admin.list_topics(TOPIC, TIMEOUT).topics[TOPIC].partitions[0]
print("leader:", partition.leader)
print("replicas:", partition.replicas)
print("out of sync:", set(partition.replicas) - set(partition.isrs))
# ANCHOR_END: listing

assert len(partition.replicas) == 3 and partition.leader in partition.isrs
assert set(partition.isrs) == set(partition.replicas)
