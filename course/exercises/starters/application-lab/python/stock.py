"""Stage 6: adds the quantity of each order to its item's row in the table `sold`."""

from confluent_kafka import Consumer

import lab

ADD_SALE = "INSERT INTO sold VALUES (?, ?) ON CONFLICT (item) DO UPDATE SET quantity = quantity + excluded.quantity"


def run() -> None:
    database = lab.open_database()
    consumer = Consumer(lab.consumer_config("stock"))
    consumer.subscribe(["orders"])
    while lab.is_running():
        message = lab.poll(consumer)
        if message is None:
            continue
        order = lab.parse_order(message.value())
        database.execute(ADD_SALE, (order.item, order.quantity))
        consumer.commit(message=message, asynchronous=False)
    consumer.close()
