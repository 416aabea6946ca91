"""Stage 5: writes exactly one invoice for each order."""

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

import lab


def bill(producer: Producer, consumer: Consumer, order: Message) -> None:
    partition, offset = order.partition(), order.offset()
    assert partition is not None and offset is not None
    offsets = [TopicPartition("orders", partition, offset + 1)]
    producer.begin_transaction()
    try:
        producer.produce("invoices", key=order.key(), value=lab.invoice_for(order.value()))
        producer.send_offsets_to_transaction(offsets, consumer.consumer_group_metadata())
        producer.commit_transaction()
    except KafkaException as error:
        # After any other error, the outcome is unknown or the producer is unusable. A restart resolves both.
        if not error.args[0].txn_requires_abort():
            raise
        producer.abort_transaction()
        consumer.seek(TopicPartition("orders", partition, offset))


def run() -> None:
    producer = Producer({**lab.producer_config(), "transactional.id": f"biller-{lab.instance()}"})
    producer.init_transactions()
    consumer = Consumer(lab.consumer_config("billers"))
    consumer.subscribe(["orders"])
    while lab.is_running():
        order = lab.poll(consumer)
        if order is not None:
            bill(producer, consumer, order)
    consumer.close()
