"""Writes an order as JSON, and reads it. The chapter "What is Kafka?" explains this program."""

import json

from cluster import SERVERS, new_topic, unique
from confluent_kafka import Consumer, Producer

TOPIC, GROUP = new_topic("orders"), unique("warehouse")

# ANCHOR: listing
shop = Producer({"bootstrap.servers": SERVERS})  # The addresses of some brokers.
shop.produce(TOPIC, key="Alice", value=json.dumps({"item": "boots"}).encode())
shop.flush()                                     # Wait until the write has finished.

warehouse = Consumer({"bootstrap.servers": SERVERS, "group.id": GROUP, "auto.offset.reset": "earliest"})
warehouse.subscribe([TOPIC])
record = warehouse.poll(30)                      # Wait up to 30 seconds for a record.
assert record is not None and record.error() is None
order = json.loads(record.value() or b"null")    # {"item": "boots"}
warehouse.close()
# ANCHOR_END: listing

assert order == {"item": "boots"}
