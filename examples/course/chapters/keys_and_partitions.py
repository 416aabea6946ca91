"""Shows that two partitioners send the same key to different partitions. Chapter 2 explains this program."""

from cluster import SERVERS, new_topic
from confluent_kafka import Producer

TOPIC = new_topic("orders", partitions=3)


# ANCHOR: listing
def partition_of(key: str, partitioner: str) -> int | None:
    chosen: list[int | None] = []
    producer = Producer({"bootstrap.servers": SERVERS, "partitioner": partitioner})
    producer.produce(TOPIC, key=key, value="pot", on_delivery=lambda _, order: chosen.append(order.partition()))
    producer.flush()
    return chosen[0]


assert partition_of("Alice", "consistent_random") == 1  # The default of librdkafka.
assert partition_of("Alice", "murmur2_random") == 0     # The same hash as in Java.
# ANCHOR_END: listing
