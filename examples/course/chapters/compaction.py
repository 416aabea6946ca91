"""Writes addresses and a tombstone to a compacted topic, and rebuilds the table of addresses. Chapter 12 explains this program."""

from cluster import SERVERS, new_topic, read
from confluent_kafka import Producer

TOPIC = new_topic("addresses", config={"cleanup.policy": "compact"})
producer = Producer({"bootstrap.servers": SERVERS, "enable.idempotence": True})

# ANCHOR: listing
producer.produce(TOPIC, key="Alice", value="Rome")
producer.produce(TOPIC, key="Bob", value="Oslo")
producer.produce(TOPIC, key="Alice", value="Tokyo")
producer.produce(TOPIC, key="Bob", value=None)  # A tombstone. An empty string is not one.
producer.flush()

addresses: dict[bytes | None, bytes | None] = {}
for record in read(TOPIC, 4):                     # Reads from the beginning of the topic.
    if record.value() is None:
        addresses.pop(record.key(), None)         # The key may already be absent.
    else:
        addresses[record.key()] = record.value()  # The last record wins.
# ANCHOR_END: listing

assert addresses == {b"Alice": b"Tokyo"}
