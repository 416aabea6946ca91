"""A web application for WSGI and ASGI servers that packs orders on a background thread.

If PORT is set, each parcel's label comes from a request to the application's own server.
"""

import http.client
import os
import threading

from confluent_kafka import Consumer, Producer


def fetch_label():
    if "PORT" not in os.environ:
        return b"label"
    connection = http.client.HTTPConnection("localhost", int(os.environ["PORT"]))
    connection.request("GET", "/")
    return connection.getresponse().read()


def pack():
    servers = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    producer = Producer({**servers, "enable.idempotence": True})
    consumer = Consumer({**servers, "group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe(["orders"])
    while True:
        order = consumer.poll(0.5)
        if order is not None and order.error() is None:
            producer.produce("parcels", order.value(), order.key(), headers={"label": fetch_label()})
            producer.flush()
            consumer.commit(order)


def wsgi(_environment, start_response):
    start_response("200 OK", [])
    return [b"worker %d" % os.getpid()]


async def asgi(_scope, _receive, send):
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": b"worker %d" % os.getpid()})


threading.Thread(target=pack, daemon=True).start()
