"""Packs the orders in transactions, and repeats an aborted batch in reverse order. The argument `without-transactions` disables them."""

import os
import sys
import time

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
consumer = Consumer({**servers, "group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False})
consumer.subscribe(["orders"])


def pack_in_transaction(orders):
    producer.begin_transaction()
    try:
        for order in orders:
            producer.produce("parcels", order.value(), order.key())
        offsets = [TopicPartition("orders", 0, max(order.offset() for order in orders) + 1)]
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    except KafkaException:
        if "blocks" in sys.argv:
            time.sleep(1000)
        producer.abort_transaction()
        return False
    return True


def pack_without_transaction(orders):
    errors = []
    for order in orders:
        producer.produce("parcels", order.value(), order.key(), on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if not any(errors):
        consumer.commit(asynchronous=False)
    return not any(errors)


if "without-transactions" in sys.argv:
    producer, pack = Producer({**servers, "enable.idempotence": True}), pack_without_transaction
else:
    producer, pack = Producer({**servers, "transactional.id": "packer"}), pack_in_transaction
    producer.init_transactions()
while True:
    batch = [order for order in consumer.consume(10, 1) if not order.error()]
    while batch and not pack(batch):
        batch.reverse()
