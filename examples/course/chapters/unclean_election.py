"""Looks for partitions that are offline or have too few in-sync replicas. Chapter 8b explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic
from confluent_kafka.admin import AdminClient

TOPIC = new_topic("orders", partitions=3, config={"min.insync.replicas": "2", "unclean.leader.election.enable": "false"})

# ANCHOR: listing
admin = AdminClient({"bootstrap.servers": SERVERS})
partitions = admin.list_topics(TOPIC, timeout=TIMEOUT).topics[TOPIC].partitions
alerts: list[str] = []
for number, partition in partitions.items():
    if partition.leader == -1:     # The partition has no leader.
        alerts.append(f"partition {number} is offline")
    elif len(partition.isrs) < 2:  # The topic has min.insync.replicas=2.
        alerts.append(f"partition {number} rejects writes with acks=all")
# ANCHOR_END: listing

assert len(partitions) == 3 and not alerts, alerts
