"""Prepares a cluster for the listings of the chapters. Every name is new, so a program can run again on the same cluster."""

import os
import time
import uuid
from collections.abc import Iterable, Mapping

from confluent_kafka import Consumer, Message, Producer
from confluent_kafka.admin import AdminClient
from confluent_kafka.cimpl import NewTopic

SERVERS = os.environ.get("KAFKA_BOOTSTRAP_SERVERS", "127.0.0.1:9092,127.0.0.1:9093,127.0.0.1:9094")
TIMEOUT = 30


def unique(name: str) -> str:
    return f"{name}-{uuid.uuid4().hex[:8]}"


def new_topic(name: str, partitions: int = 1, config: Mapping[str, str] | None = None, keys: Iterable[str] = ()) -> str:
    """Creates a topic with three replicas and one record for each key, and returns its name."""
    topic = unique(name)
    admin = AdminClient({"bootstrap.servers": SERVERS})
    admin.create_topics([NewTopic(topic, partitions, 3, config=dict(config or {}))])[topic].result(TIMEOUT)
    # The brokers learn of the topic a moment after the controller has created it.
    time.sleep(1)
    producer = Producer({"bootstrap.servers": SERVERS, "enable.idempotence": True})
    for key in keys:
        producer.produce(topic, key=key, value="one pot")
    assert producer.flush(TIMEOUT) == 0
    return topic


def read(topic: str, count: int) -> list[Message]:
    """Returns the first records of a topic."""
    consumer = Consumer({"bootstrap.servers": SERVERS, "group.id": unique("check"), "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    records = consumer.consume(count, TIMEOUT)
    consumer.close()
    return records
