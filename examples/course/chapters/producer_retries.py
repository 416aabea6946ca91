"""Shows that idempotence does not cover an order that the program sends twice. Chapter 4 explains this program."""

from cluster import SERVERS, new_topic
from confluent_kafka import KafkaError, Message, Producer

TOPIC = new_topic("orders")
results: list[KafkaError | int | None] = []


# ANCHOR: listing
def report(error: KafkaError | None, order: Message) -> None:
    results.append(error or order.offset())  # After a timeout, the order may be stored anyway.


producer = Producer({"bootstrap.servers": SERVERS, "enable.idempotence": True})
for _ in range(2):  # To Kafka, the second call is a new record, and not a retry.
    producer.produce(TOPIC, key="Bob", value="order 17: cups", on_delivery=report)
producer.flush()
assert results == [0, 1]
# ANCHOR_END: listing
