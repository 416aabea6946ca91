"""Measures how long an order waits for its acknowledgment. Chapter 5b explains this program."""

from cluster import SERVERS, new_topic
from confluent_kafka import Message, Producer

TOPIC = new_topic("orders")
reports: list[Message] = []

# ANCHOR: listing
producer = Producer({
    "bootstrap.servers": SERVERS,
    "enable.idempotence": True,
    "delivery.timeout.ms": 60_000,  # Longer than the 45 s that a removal from the ISR can take.
})
producer.produce(TOPIC, key="Bob", value="two cups",
                 on_delivery=lambda _, order: reports.append(order))
producer.flush()
for order in reports:
    print(order.error() or f"acknowledged after {order.latency():.3f} s")
# ANCHOR_END: listing

assert len(reports) == 1 and reports[0].error() is None
assert 0 < (reports[0].latency() or 0) < 60
