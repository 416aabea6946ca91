"""Writes the invoices of four orders and commits their offsets in one transaction. Chapter 13 explains this program."""

from cluster import SERVERS, TIMEOUT, new_topic, read, unique
from confluent_kafka import Consumer, Producer, TopicPartition

ORDERS, INVOICES = new_topic("orders", keys=["Alice", "Bob", "Carol", "Dave"]), new_topic("invoices")
BILLER = unique("biller")
consumer = Consumer({
    "bootstrap.servers": SERVERS,
    "group.id": unique("billers"),
    "auto.offset.reset": "earliest",
    "enable.auto.commit": False,
    "isolation.level": "read_committed",
})
consumer.subscribe([ORDERS])

# ANCHOR: listing
producer = Producer({"bootstrap.servers": SERVERS, "transactional.id": BILLER})
producer.init_transactions()  # Once, at startup. Fences any earlier instance.

orders = consumer.consume(4, TIMEOUT)
producer.begin_transaction()
for order in orders:
    producer.produce(INVOICES, key=order.key(), value="invoice")
positions = consumer.position(consumer.assignment())
producer.send_offsets_to_transaction(positions, consumer.consumer_group_metadata())
producer.commit_transaction()  # Commits the invoices and the offsets together.
# ANCHOR_END: listing

assert [invoice.key() for invoice in read(INVOICES, 4)] == [b"Alice", b"Bob", b"Carol", b"Dave"]
assert consumer.committed([TopicPartition(ORDERS, 0)])[0].offset == 4
consumer.close()
