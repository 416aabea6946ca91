"""kafka-python, see README.md."""

import time
from contextlib import closing
from typing import Any

from cases import SESSION_SECONDS, Login, run
from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer


def settings(login: Login) -> dict[str, Any]:
    common = {"bootstrap_servers": login.servers, "ssl_cafile": login.file("ca.pem"), "bootstrap_timeout_ms": 4000}
    if login.has_certificate:
        return common | {"security_protocol": "SSL", "ssl_certfile": login.file(f"{login.user}.crt"),
                         "ssl_keyfile": login.file(f"{login.user}.key")}
    return common | {"security_protocol": "SASL_SSL", "sasl_mechanism": login.mechanism, "sasl_plain_username": login.user,
                     "sasl_plain_password": login.password}


def write(login: Login, topic: str, pause: float = 0) -> str:
    producer = KafkaProducer(**settings(login))
    try:
        producer.send(topic, b"order").get(30)
        if pause:
            time.sleep(pause)
            producer.send(topic, b"order").get(30)
        return "ok"
    finally:
        producer.close(0)


def read(login: Login, topic: str, group: str) -> str:
    own = group if group == "packers-night" else f"{group}-python"
    consumer = KafkaConsumer(topic, group_id=own, auto_offset_reset="earliest", enable_auto_commit=False, **settings(login))
    with closing(consumer):
        for _ in range(300 if topic == "orders" else 20):
            if consumer.poll(100):
                return "ok"
        return "nothing, and no error"


def transact(login: Login, name: str) -> str:
    producer = KafkaProducer(transactional_id=f"{name}-python", **settings(login))
    try:
        producer.init_transactions()
        producer.begin_transaction()
        producer.send("orders", b"order").get(30)
        producer.commit_transaction()
        return "ok"
    finally:
        producer.close(0)


def create(login: Login, topic: str) -> str:
    with closing(KafkaAdminClient(**settings(login))) as admin:
        admin.create_topics({topic: {"num_partitions": 1, "replication_factor": 1}})
        return "ok"


def list_topics(login: Login) -> str:
    with closing(KafkaAdminClient(**settings(login))) as admin:
        return " ".join(sorted(admin.list_topics()))


run(
    {"write": write, "write-late": lambda login, topic: write(login, topic, SESSION_SECONDS), "read": read, "transact": transact,
     "create": create, "list": list_topics},
    # Some errors go on with the whole request.
    lambda error: str(error).split(": Request '")[0],
)
