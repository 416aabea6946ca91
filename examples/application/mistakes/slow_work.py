"""One order takes longer than `max.poll.interval.ms`. The group gives it to another packer, and it is packed twice.

tribunal test slow_work.toml --each orders=parcels -- python3 slow_work.py careless
"""
import threading
import time

from common import CARELESS, SERVERS, deliver, orders, write_orders
from confluent_kafka import Consumer, KafkaException, Producer

# As long as the slowest order takes, and a reserve.
LONGEST_WORK_MS = 1_000 if CARELESS else 20_000
GROUP = {"group.id": "packers", "session.timeout.ms": 1_000, "max.poll.interval.ms": LONGEST_WORK_MS, "heartbeat.interval.ms": 300}

held_up = threading.Event()


def pack() -> None:
    consumer = Consumer({**SERVERS, **GROUP, "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    producer = Producer({**SERVERS, "enable.idempotence": True})
    for order in orders(consumer, patience=5):
        if order.key() == b"order 3" and not held_up.is_set():
            held_up.set()
            time.sleep(3)
        deliver(producer, "parcels", order.key(), "packed")
        try:
            consumer.commit(order, asynchronous=False)
        except KafkaException as error:
            print("commit failed:", error.args[0].name())
    consumer.close()


write_orders(range(10))
packers = [threading.Thread(target=pack) for _ in range(2)]
for packer in packers:
    packer.start()
for packer in packers:
    packer.join()
