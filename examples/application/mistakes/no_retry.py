"""A producer that gives up at the first error, though the brokers only ask it to come again.

tribunal test --count orders=100 --response-fault Produce=NOT_ENOUGH_REPLICAS,from=2 -- python3 no_retry.py careless
"""
from common import CARELESS, SERVERS
from confluent_kafka import Producer

producer = Producer({**SERVERS, "retries": 0} if CARELESS else SERVERS)
for number in range(100):
    producer.produce("orders", key=f"order {number}", value="one book")
    producer.flush(30)
