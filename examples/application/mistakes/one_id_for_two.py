"""Two instances have one `transactional.id`. The second fences the first, whose invoices are never written.

tribunal test --count invoices=20 -- python3 one_id_for_two.py careless
"""
import sys

from common import CARELESS, SERVERS
from confluent_kafka import KafkaException, Producer

names = ["billing", "billing"] if CARELESS else ["billing-1", "billing-2"]
instances = [Producer({**SERVERS, "transactional.id": name}) for name in names]
for instance in instances:
    instance.init_transactions(30)
for number in range(20):
    instance = instances[number % 2]
    try:
        instance.begin_transaction()
        instance.produce("invoices", key=f"invoice {number}", value="one book")
        instance.commit_transaction(30)
    except KafkaException as error:
        print("write failed:", error.args[0].name(), file=sys.stderr)
