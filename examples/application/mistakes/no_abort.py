"""After an error the next transaction is begun, and the one before is never aborted. Readers wait behind it.

tribunal test --count invoices=20 --response-fault Produce=INVALID_RECORD,topic=ledger,from=5 -- python3 no_abort.py careless
"""
import sys

from common import CARELESS, SERVERS
from confluent_kafka import KafkaException, Producer

producer = Producer({**SERVERS, "transactional.id": "billing"})
producer.init_transactions(30)
number = 0
for _ in range(30):
    if number == 20:
        break
    try:
        producer.begin_transaction()
        producer.produce("invoices", value=f"invoice {number}")
        producer.produce("ledger", value=f"entry {number}")
        producer.commit_transaction(30)
        number += 1
    except KafkaException as error:
        print("commit failed:", error.args[0].name(), file=sys.stderr)
        if not CARELESS:
            producer.abort_transaction(30)
