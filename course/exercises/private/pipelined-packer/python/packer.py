"""A second right answer to stage 2, which has several batches in flight and commits once per second."""

from __future__ import annotations

import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer

import lab


class Packer:
    def __init__(self) -> None:
        self.producer = Producer({**lab.producer_config(), "enable.idempotence": True})
        self.consumer = Consumer(lab.consumer_config("packers"))

    def run(self) -> None:
        self.consumer.subscribe(["orders"], on_revoke=lambda *_: self.commit())
        next_commit = time.monotonic() + 1
        while lab.is_running():
            order = lab.poll(self.consumer)
            if order is not None:
                self.send(order.key(), lab.parcel_for(order.value()))
            if time.monotonic() >= next_commit:
                self.commit()
                next_commit = time.monotonic() + 1
        self.commit()
        self.consumer.close()

    def send(self, key: bytes | None, value: bytes) -> None:
        def on_delivery(error: KafkaError | None, _parcel: Message) -> None:
            if error is not None:
                self.send(key, value)

        self.producer.produce("parcels", key=key, value=value, on_delivery=on_delivery)

    def commit(self) -> None:
        while len(self.producer) > 0:
            self.producer.flush()
        try:
            self.consumer.commit(asynchronous=False)
        except KafkaException as error:
            print("No offset was committed:", error)


def run() -> None:
    Packer().run()
