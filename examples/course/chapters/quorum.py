"""Checks that the cluster has an active controller. Chapter 8 explains this program."""

from cluster import SERVERS, unique
from confluent_kafka import KafkaException
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

PROBE = unique("probe")

# ANCHOR: listing
admin = AdminClient({"bootstrap.servers": SERVERS})
brokers = admin.list_topics(timeout=5).brokers  # A broker responds from its own metadata.

# The broker forwards this request to the active controller.
requests = admin.create_topics([NewTopic(PROBE, 1, 1)], request_timeout=5)
try:
    requests[PROBE].result()
    admin.delete_topics([PROBE], request_timeout=5)[PROBE].result()
    problem = None
except KafkaException as error:  # Without an active controller, the request times out.
    problem = error
# ANCHOR_END: listing

assert len(brokers) == 3 and problem is None, problem
