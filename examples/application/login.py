"""Writes 150 orders as a user. With the argument `careless` it reads its password once, and does not look at what became of an order.

tribunal test login.toml --user shop --count orders=150 -- python3 login.py
"""
import os
import sys
import time
from pathlib import Path

from confluent_kafka import KafkaError, KafkaException, Producer

CAREFUL = "careless" not in sys.argv
USER, PASSWORD = os.environ["KAFKA_USER"], Path(os.environ["KAFKA_PASSWORD_FILE"])
orders = [f"order {number}" for number in range(150)]
failed_logins = []


def on_error(error):
    # The client tries again by itself, for ever, with the password that it has.
    if CAREFUL and error.code() == KafkaError._AUTHENTICATION:
        failed_logins.append(error)


def on_delivery(error, message):
    # The client does not send it again. It was not stored, so the application may.
    if CAREFUL and error and error.code() == KafkaError.TOPIC_AUTHORIZATION_FAILED:
        orders.insert(0, message.value())


producer = Producer({
    "bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"],
    "security.protocol": os.environ["KAFKA_SECURITY_PROTOCOL"],
    "sasl.mechanism": os.environ["KAFKA_SASL_MECHANISM"],
    "sasl.username": USER,
    "sasl.password": PASSWORD.read_text(),
    "reconnect.backoff.max.ms": 500,
    "error_cb": on_error,
    "log_level": 0,
})
while orders:
    try:
        producer.produce("orders", orders[0], on_delivery=on_delivery)
        del orders[0]
    except KafkaException:
        # After a refusal the client refuses by itself, until it has asked for the topic again.
        producer.list_topics("orders", timeout=5)
    deadline = time.monotonic() + 6
    while producer.flush(0.1):
        if failed_logins:
            failed_logins.clear()
            producer.set_sasl_credentials(USER, PASSWORD.read_text())
        if time.monotonic() > deadline:
            sys.exit("timed out after waiting 6 s for an order to be acknowledged")
    time.sleep(0.02)
