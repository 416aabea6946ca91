"""Thanks a customer only after at least two brokers have the order. Chapter 6 explains this program."""

from cluster import SERVERS, new_topic, read
from confluent_kafka import KafkaError, Message, Producer

TOPIC = new_topic("orders", config={"min.insync.replicas": "2"})
thanked: list[bytes | None] = []


# ANCHOR: listing
def on_delivery(error: KafkaError | None, order: Message) -> None:
    if error is None:
        thanked.append(order.key())  # Every in-sync replica has the order.
    else:
        print("not confirmed:", order.key(), error)


producer = Producer({"bootstrap.servers": SERVERS, "acks": "all", "enable.idempotence": True})
producer.produce(TOPIC, key="Alice", value="one pot", on_delivery=on_delivery)
producer.flush()  # Waits for the acknowledgment, but not for a disk.
# ANCHOR_END: listing

assert thanked == [b"Alice"]
assert [order.key() for order in read(TOPIC, 1)] == thanked
