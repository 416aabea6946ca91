"""An order is committed before it is packed. If packing fails, nobody packs it any more.

tribunal test --each orders=parcels --response-fault Produce=INVALID_RECORD,topic=parcels,from=5 -- python3 commit_first.py careless
"""
import sys

from common import CARELESS, SERVERS, deliver, orders, write_orders
from confluent_kafka import Consumer, KafkaException, Producer


def pack() -> None:
    consumer = Consumer({**SERVERS, "group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    producer = Producer({**SERVERS, "enable.idempotence": True})
    try:
        for order in orders(consumer):
            if CARELESS:
                consumer.commit(order, asynchronous=False)
            deliver(producer, "parcels", order.key(), "packed")
            if not CARELESS:
                consumer.commit(order, asynchronous=False)
    finally:
        consumer.close()


write_orders(range(20))
while True:
    try:
        pack()
        break
    except KafkaException as error:
        print("restarting the consumer after error:", error, file=sys.stderr)
