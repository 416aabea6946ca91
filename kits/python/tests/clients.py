"""Small Kafka clients for the tests."""

from typing import Any

from confluent_kafka import Producer


def produce(servers: str, topic: str, *records: dict[str, Any], **settings: Any) -> None:
    """Writes the records one at a time, and ignores delivery errors. In `settings`, `_` stands for `.`."""
    config = {key.replace("_", "."): value for key, value in settings.items()}
    producer = Producer(
        {"bootstrap.servers": servers, "linger.ms": 0, "retry.backoff.ms": 10, "log_level": 0, **config}
    )
    for record in records or [{"key": "cup", "value": "1"}]:
        producer.produce(topic, **record)
        assert producer.flush(60) == 0
