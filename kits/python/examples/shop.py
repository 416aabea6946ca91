from confluent_kafka import Producer


def run_shop(bootstrap_servers: str) -> None:
    """Writes 100 orders, one at a time."""
    producer = Producer({"bootstrap.servers": bootstrap_servers, "enable.idempotence": True})
    for number in range(100):
        producer.produce("orders", key=f"order-{number}", value="1 cup")
        producer.flush()
