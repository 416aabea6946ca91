"""Stage 5: writes an invoice for each order."""

from confluent_kafka import Consumer, Producer

import lab


def run() -> None:
    producer = Producer({**lab.producer_config(), "enable.idempotence": True})
    consumer = Consumer(lab.consumer_config("billers"))
    consumer.subscribe(["orders"])
    while lab.is_running():
        order = lab.poll(consumer)
        if order is None:
            continue
        producer.produce("invoices", key=order.key(), value=lab.invoice_for(order.value()))
        producer.flush()
        consumer.commit(message=order, asynchronous=False)
    consumer.close()
