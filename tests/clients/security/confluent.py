"""confluent-kafka, see README.md."""

import re
import time
from typing import Any

from cases import SESSION_SECONDS, Login, run
from confluent_kafka import Consumer, KafkaError, KafkaException, Producer
from confluent_kafka.admin import AdminClient, NewTopic


def refuse_login(error: KafkaError) -> None:
    # librdkafka tries again for ever, and tells of a failed login here alone.
    if error.code() == KafkaError._AUTHENTICATION:
        raise KafkaException(error)


def settings(login: Login, **more: Any) -> dict[str, Any]:
    common = {"bootstrap.servers": login.servers, "ssl.ca.location": login.file("ca.pem"), "error_cb": refuse_login, "log_level": 0}
    if login.has_certificate:
        own = {"security.protocol": "SSL", "ssl.certificate.location": login.file(f"{login.user}.crt"),
               "ssl.key.location": login.file(f"{login.user}.key")}
    else:
        own = {"security.protocol": "SASL_SSL", "sasl.mechanism": login.mechanism, "sasl.username": login.user,
               "sasl.password": login.password}
    return common | own | {key.replace("_", "."): value for key, value in more.items()}


def send(producer: Producer, topic: str) -> str:
    results: list[KafkaError | None] = []
    producer.produce(topic, b"order", on_delivery=lambda error, _: results.append(error))
    while not results:
        producer.poll(0.02)
    if results[0]:
        raise KafkaException(results[0])
    return "ok"


def write(login: Login, topic: str) -> str:
    return send(Producer(settings(login)), topic)


def write_late(login: Login, topic: str) -> str:
    producer = Producer(settings(login))
    send(producer, topic)
    time.sleep(SESSION_SECONDS)
    return send(producer, topic)


def read(login: Login, topic: str, group: str) -> str:
    own = group if group == "packers-night" else f"{group}-confluent"
    consumer = Consumer(settings(login, group_id=own, auto_offset_reset="earliest", enable_auto_commit=False))
    consumer.subscribe([topic])
    try:
        message = consumer.poll(30)
        if message.error():
            raise KafkaException(KafkaError(message.error().code(), message.error().str().replace(own, group)))
        return "ok"
    finally:
        consumer.close()


def transact(login: Login, name: str) -> str:
    producer = Producer(settings(login, transactional_id=f"{name}-confluent"))
    producer.init_transactions(30)
    producer.begin_transaction()
    send(producer, "orders")
    producer.commit_transaction(30)
    return "ok"


def create(login: Login, topic: str) -> str:
    admin = AdminClient(settings(login))
    admin.create_topics([NewTopic(topic, 1, 1)])[topic].result()
    return "ok"


def list_topics(login: Login) -> str:
    producer = Producer(settings(login))
    while login.is_wrong:
        producer.poll(0.02)
    return " ".join(sorted(producer.list_topics(timeout=30).topics))


def describe(error: Exception) -> str:
    cause = error.args[0]
    return f"{cause.name()}: {re.sub(r' [(]after [0-9]+ms.*', '', cause.str())}" if isinstance(cause, KafkaError) else repr(error)


run({"write": write, "write-late": write_late, "read": read, "transact": transact, "create": create, "list": list_topics}, describe)
