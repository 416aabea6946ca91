"""Writes an invoice and its entry in the ledger in one transaction, 20 times. With the argument `careless` it begins anew after an error."""
import os
import sys
import uuid

from confluent_kafka import KafkaException, Producer

careless = "careless" in sys.argv


def start() -> Producer:
    # A new id for each start cannot end what the one before has left open.
    name = f"billing-{uuid.uuid4()}" if careless else "billing"
    producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "transactional.id": name})
    producer.init_transactions(30)
    return producer


producer = start()
number = 0
while number < 20:
    producer.begin_transaction()
    producer.produce("invoices", value=f"invoice {number}")
    producer.produce("ledger", value=f"entry {number}")
    try:
        producer.commit_transaction(30)
        number += 1
    except KafkaException as error:
        print("commit failed:", error.args[0].name(), file=sys.stderr)
        if not careless and error.args[0].txn_requires_abort():
            producer.abort_transaction(30)
        else:
            producer = start()
