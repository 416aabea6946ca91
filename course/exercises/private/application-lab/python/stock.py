"""Stage 6: adds the quantity of each order to its item's row in the table `sold`, exactly once."""

import sqlite3

from confluent_kafka import Consumer, KafkaException, Message

import lab

ADD_SALE = "INSERT INTO sold VALUES (?, ?) ON CONFLICT (item) DO UPDATE SET quantity = quantity + excluded.quantity"


def next_offset(database: sqlite3.Connection, partition: int) -> int:
    rows = database.execute("SELECT next_offset FROM offsets WHERE partition_id = ?", (partition,)).fetchall()
    return int(rows[0][0]) if rows else 0


def count(database: sqlite3.Connection, message: Message) -> None:
    partition, offset = message.partition(), message.offset()
    assert partition is not None and offset is not None
    order = lab.parse_order(message.value())
    database.execute("BEGIN IMMEDIATE")
    # The offset in Kafka is never ahead of the database, so skipping the counted orders replaces a seek.
    if offset >= next_offset(database, partition):
        database.execute(ADD_SALE, (order.item, order.quantity))
        database.execute("INSERT OR REPLACE INTO offsets VALUES (?, ?)", (partition, offset + 1))
    database.execute("COMMIT")


def run() -> None:
    database = lab.open_database()
    consumer = Consumer(lab.consumer_config("stock"))
    consumer.subscribe(["orders"])
    while lab.is_running():
        message = lab.poll(consumer)
        if message is None:
            continue
        count(database, message)
        try:
            consumer.commit(message=message, asynchronous=False)
        except KafkaException as error:
            print("The commit failed, so the lag is too high until the next commit:", error)
    consumer.close()
