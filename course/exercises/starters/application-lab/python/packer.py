"""Stages 1 to 4: writes a parcel for each order."""

from confluent_kafka import Consumer, Producer

import lab


def run() -> None:
    producer = Producer({**lab.producer_config(), "acks": 1})
    consumer = Consumer(lab.consumer_config("packers"))
    consumer.subscribe(["orders"])
    while lab.is_running():
        order = lab.poll(consumer)
        if order is None:
            continue
        consumer.commit(message=order, asynchronous=False)
        producer.produce("parcels", key=order.key(), value=lab.parcel_for(order.value()))
        producer.flush()
