"""Sends an order with settings that outlast a failover. Chapter 5a explains this program."""

from cluster import SERVERS, new_topic, read
from confluent_kafka import KafkaError, Producer

TOPIC = new_topic("orders")

# ANCHOR: listing
producer = Producer({
    "bootstrap.servers": SERVERS,    # List several brokers, because any one can be down.
    "enable.idempotence": True,      # A retry on the new leader creates no duplicate.
    "delivery.timeout.ms": 120_000,  # Keep retrying for much longer than a failover takes.
})
errors: list[KafkaError | None] = []
producer.produce(TOPIC, key="Dave", value="one pot",
                 on_delivery=lambda error, _: errors.append(error))
producer.flush()  # During a failover, this call takes longer.
print(errors[0] or "stored")
# ANCHOR_END: listing

assert errors == [None]
assert [order.key() for order in read(TOPIC, 1)] == [b"Dave"]
