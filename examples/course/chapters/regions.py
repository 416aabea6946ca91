"""Reads orders with a consumer that names its region. Chapter 21 explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic, unique
from confluent_kafka import Consumer

TOPIC, GROUP = new_topic("orders", keys=["Alice", "Bob", "Carol"]), unique("packers")

# ANCHOR: listing
consumer = Consumer({
    "bootstrap.servers": SERVERS,  # List brokers of every region.
    "group.id": GROUP,
    "auto.offset.reset": "earliest",
    "client.rack": "east",         # The broker.rack of the nearby brokers.
})
consumer.subscribe([TOPIC])
orders = consumer.consume(3, TIMEOUT)
# ANCHOR_END: listing

assert [order.key() for order in orders] == [b"Alice", b"Bob", b"Carol"]
consumer.close()
