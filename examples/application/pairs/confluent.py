"""Twelve mistakes with confluent-kafka, each beside the program without it: python3 confluent.py MISTAKE careless|careful

How each is tested stands in `pairs.txt`.
"""
import os
import sys
import threading
import time
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaException, Message, Producer, TopicPartition

CARELESS = sys.argv[2] == "careless"
SERVERS = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def deliver(producer: Producer, topic: str, value: str, key: str | None = None) -> None:
    """Writes one record, and returns when it is stored. Raises KafkaException if it is not."""
    errors = []
    producer.produce(topic, key=key, value=value, on_delivery=lambda error, _: errors.append(error) if error else None)
    if producer.flush(30) or errors:
        raise KafkaException(*errors)


def write_orders() -> None:
    producer = Producer({**SERVERS, "enable.idempotence": True})
    for number in range(20):
        deliver(producer, "orders", "one book", f"order {number}")


def read(topic: str, handle: Callable[[Consumer, Message], None], **settings: object) -> None:
    """Reads a topic until nothing has come for two seconds. After an exception it begins anew, at the last commit."""
    group = {"group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    is_done = False
    while not is_done:
        consumer = Consumer({**SERVERS, **group, **{name.replace("_", "."): value for name, value in settings.items()}})
        consumer.subscribe([topic])
        end = time.monotonic() + 12  # the first record may wait for the group
        try:
            while time.monotonic() < end:
                message = consumer.poll(0.1)
                if message is not None and message.error() is None:
                    handle(consumer, message)
                    end = time.monotonic() + 2
            is_done = True
        except KafkaException as error:
            print("restarting after error:", error, file=sys.stderr)
        finally:
            consumer.close()


def acks_one() -> None:
    """One replica is enough for an acknowledgement, and it dies before the others have the record."""
    producer = Producer({**SERVERS, **({"acks": 1} if CARELESS else {"enable.idempotence": True})})
    for number in range(400):
        producer.produce("orders", key=f"order {number}", value="one book")
        producer.poll(0)
        time.sleep(0.01)
    assert producer.flush(30) == 0


def lost_answer() -> None:
    """`enable.idempotence` is false unless it is set, and then a record whose answer is lost is stored again."""
    producer = Producer({**SERVERS, "enable.idempotence": not CARELESS})
    for number in range(20):
        deliver(producer, "orders", "one book", f"order {number}")


def in_flight() -> None:
    """Without idempotence many batches are on their way at once: one is refused for a moment, and comes behind the others."""
    producer = Producer({**SERVERS, "enable.idempotence": not CARELESS, "batch.num.messages": 1})
    for number in range(100):
        producer.produce("orders", key=f"order {number}", value="one book")
    assert producer.flush(30) == 0


def commit_first() -> None:
    """An order that is committed before it is packed is not packed if that fails."""
    write_orders()
    producer = Producer({**SERVERS, "enable.idempotence": True})

    def pack(consumer: Consumer, order: Message) -> None:
        if CARELESS:
            consumer.commit(order, asynchronous=False)
        deliver(producer, "parcels", "packed", order.key())
        if not CARELESS:
            consumer.commit(order, asynchronous=False)

    read("orders", pack)


def no_commit() -> None:
    """`enable.auto.commit` is false, and nothing else commits. The next start reads everything again."""
    write_orders()
    read("orders", lambda consumer, order: None, enable_auto_commit=not CARELESS)


def rebalance() -> None:
    """A commit during a rebalance raises an exception, though nothing has failed: a later commit covers it."""
    write_orders()

    def pack(consumer: Consumer, order: Message) -> None:
        try:
            consumer.commit(order, asynchronous=False)
        except KafkaException as error:
            if CARELESS:
                raise RuntimeError("commit failed, stopping the consumer thread") from error
            print("commit failed:", error, file=sys.stderr)

    packer = threading.Thread(target=read, args=("orders", pack))
    packer.start()
    packer.join()


def ignored_error() -> None:
    """Only the callback of a record says that it was not written; `flush` returns 0 all the same."""
    producer = Producer({**SERVERS, "enable.idempotence": True})
    for number in range(20):
        if CARELESS:
            producer.produce("orders", key=f"order {number}", value="one book")
            assert producer.flush(30) == 0
            continue
        try:
            deliver(producer, "orders", "one book", f"order {number}")
        except KafkaException as error:
            print("resending after error:", error, file=sys.stderr)
            deliver(producer, "orders", "one book", f"order {number}")


def billing(name: str = "billing") -> Producer:
    producer = Producer({**SERVERS, "transactional.id": name})
    producer.init_transactions(30)
    return producer


def new_id() -> None:
    """A new `transactional.id` for each start cannot end what the one before has left open."""
    starts = number = 0
    while number < 20:
        producer = billing(f"billing-{starts}" if CARELESS else "billing")
        starts += 1
        try:
            while number < 20:
                producer.begin_transaction()
                producer.produce("invoices", value=f"invoice {number}")
                producer.commit_transaction(30)
                number += 1
        except KafkaException as error:
            print("restarting after error:", error, file=sys.stderr)


def read_uncommitted() -> None:
    """A letter for each invoice, also for those whose transaction is aborted."""
    producer = billing()
    for number in range(20):
        producer.begin_transaction()
        deliver(producer, "invoices", "one book", f"invoice {number}")
        if number % 5 == 4:
            producer.abort_transaction(30)  # the card was refused
        else:
            producer.commit_transaction(30)
    writer = Producer({**SERVERS, "enable.idempotence": True})

    def write(consumer: Consumer, invoice: Message) -> None:
        deliver(writer, "letters", "dear customer", invoice.key())
        consumer.commit(invoice, asynchronous=False)

    read("invoices", write, isolation_level="read_uncommitted" if CARELESS else "read_committed")


def impatient() -> None:
    """A `message.timeout.ms` that ends before a new leader is elected."""
    producer = Producer({**SERVERS, "enable.idempotence": True, "message.timeout.ms": 1_000 if CARELESS else 300_000})
    for number in range(40):
        try:
            deliver(producer, "orders", "one book", f"order {number}")
        except KafkaException as error:
            print("write failed:", error, file=sys.stderr)
        time.sleep(0.02)


def own_memory() -> None:
    """Who counts in memory begins anew where another process went on. The count belongs to the partition, and is committed with it."""
    producer = Producer({**SERVERS, "enable.idempotence": True})
    for shift in range(2):
        for number in range(1, 11):
            deliver(producer, "orders", f"book {shift * 10 + number}")
        counts: dict[int, int] = {}

        def number_it(consumer: Consumer, order: Message, counts: dict[int, int] = counts) -> None:
            partition = order.partition()
            if partition not in counts:
                [committed] = consumer.committed([TopicPartition("orders", partition)], 30)
                counts[partition] = 0 if CARELESS else int(committed.metadata or 0)
            deliver(producer, "numbered", f"book {counts[partition] + 1}")
            counts[partition] += 1
            offset = TopicPartition("orders", partition, order.offset() + 1, str(counts[partition]))
            consumer.commit(offsets=[offset], asynchronous=False)

        read("orders", number_it)


def outside_transaction() -> None:
    """What another producer writes is there at once, and stays if the transaction is aborted."""
    producer = billing()
    invoices = Producer({**SERVERS, "enable.idempotence": True}) if CARELESS else producer
    number = 0
    while number < 20:
        producer.begin_transaction()
        try:
            deliver(invoices, "invoices", "one book", f"sale {number}")
            deliver(producer, "ledger", "20", f"sale {number}")
            producer.commit_transaction(30)
            number += 1
        except KafkaException as error:
            print("aborted:", error, file=sys.stderr)
            producer.abort_transaction(30)


globals()[sys.argv[1].replace("-", "_")]()
