"""Stages 1 to 4: writes a parcel or a dead letter for each order, at least once."""

from __future__ import annotations

import time

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

import lab


class Packer:
    def __init__(self) -> None:
        self.producer = Producer({**lab.producer_config(), "enable.idempotence": True})
        self.consumer = Consumer(lab.consumer_config("packers"))
        # The next offset of each partition that has processed but uncommitted orders.
        self.uncommitted: dict[int, int] = {}

    def run(self) -> None:
        self.consumer.subscribe(["orders"], on_revoke=self.on_revoke)
        while lab.is_running():
            order = lab.poll(self.consumer)
            if order is not None:
                self.pack(order)
                self.mark_processed(order)
            self.commit()
        self.consumer.close()

    def pack(self, order: Message) -> None:
        try:
            parcel = lab.parcel_for(order.value())
        except ValueError:
            self.deliver("dead-letters", order.key(), order.value())
        else:
            self.deliver("parcels", order.key(), parcel)

    def deliver(self, topic: str, key: bytes | None, value: bytes | None) -> None:
        while not self.try_deliver(topic, key, value):
            time.sleep(0.1)

    def try_deliver(self, topic: str, key: bytes | None, value: bytes | None) -> bool:
        errors: list[KafkaError | None] = []
        self.producer.produce(topic, key=key, value=value, on_delivery=lambda error, _: errors.append(error))
        self.producer.flush()
        return errors[0] is None

    def mark_processed(self, order: Message) -> None:
        partition, offset = order.partition(), order.offset()
        assert partition is not None and offset is not None
        self.uncommitted[partition] = offset + 1

    def commit(self) -> None:
        if not self.uncommitted:
            return
        offsets = [TopicPartition("orders", partition, offset) for partition, offset in self.uncommitted.items()]
        try:
            self.consumer.commit(offsets=offsets, asynchronous=False)
            self.uncommitted.clear()
        except KafkaException as error:
            print("The commit failed and will be retried:", error)

    def on_revoke(self, _consumer: Consumer, _partitions: list[TopicPartition]) -> None:
        self.commit()
        # A later commit could overwrite the offsets of the next owner.
        self.uncommitted.clear()


def run() -> None:
    Packer().run()
