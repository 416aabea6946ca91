"""The configuration, the record formats and the database of the lab. You do not need to change this file."""

from __future__ import annotations

import os
import random
import re
import signal
import sqlite3
import threading
import time
from pathlib import Path
from typing import Any, NamedTuple

from confluent_kafka import Consumer, KafkaException, Message

_stopping = threading.Event()


class Order(NamedTuple):
    quantity: int
    item: str


def handle_sigterm() -> None:
    signal.signal(signal.SIGTERM, lambda *_: _stopping.set())


def is_running() -> bool:
    """Returns False once the process has received SIGTERM."""
    return not _stopping.is_set()


def instance() -> str:
    """Returns the name of this instance, such as app1. An instance keeps its name when it restarts."""
    return os.environ["TRIBUNAL_INSTANCE"]


def producer_config() -> dict[str, Any]:
    return {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}


def consumer_config(group: str) -> dict[str, Any]:
    return {
        "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
        "group.id": group,
        "auto.offset.reset": "earliest",
        "enable.auto.commit": False,
        # The group waits this long for a killed member. The default of 45 s would make the tests slower.
        "session.timeout.ms": 10_000,
        "heartbeat.interval.ms": 1_000,
    }


def poll(consumer: Consumer) -> Message | None:
    """Returns the next record, or None if no record arrives within a second. Rebalance callbacks run in this call."""
    message = consumer.poll(1)
    error = None if message is None else message.error()
    if error is None:
        return message
    if error.fatal():
        raise KafkaException(error)
    print("The consumer will retry after this error:", error)
    return None


def parse_order(value: bytes | None) -> Order:
    """Parses a value such as `3 cup`. Raises ValueError if the order is invalid."""
    match = re.fullmatch(rb"([1-9][0-9]{0,2}) ([a-z0-9-]+)", value or b"")
    if match is None:
        raise ValueError(f"invalid order: {value!r}")
    return Order(int(match[1]), match[2].decode())


def parcel_for(value: bytes | None) -> bytes:
    """Returns the value of an order's parcel. Raises ValueError if the order is invalid."""
    order = parse_order(value)
    return f"parcel with {order.quantity} x {order.item}".encode()


def invoice_for(value: bytes | None) -> bytes:
    """Returns the value of an order's invoice. Raises ValueError if the order is invalid."""
    order = parse_order(value)
    return f"{order.quantity * 5} EUR for {order.item}".encode()


def open_database() -> sqlite3.Connection:
    """Opens the database that all instances share.

    Each statement is committed separately, unless you execute BEGIN IMMEDIATE first and COMMIT or ROLLBACK afterward.
    """
    # A paused instance can hold the write lock, so the timeout is longer than any pause.
    database = sqlite3.connect(Path(os.environ["TRIBUNAL_STATE_DIR"], "stock.db"), timeout=120, isolation_level=None)
    database.execute("CREATE TABLE IF NOT EXISTS sold (item TEXT PRIMARY KEY, quantity INTEGER NOT NULL)")
    database.execute("CREATE TABLE IF NOT EXISTS offsets (partition_id INTEGER PRIMARY KEY, next_offset INTEGER NOT NULL)")

    # Computing takes no simulated time. This delay lets a fault occur between two transactions, as it can in production.
    def delay(_statement: str) -> None:
        if not database.in_transaction:
            time.sleep(random.uniform(0.1, 0.3))

    database.set_trace_callback(delay)
    return database
