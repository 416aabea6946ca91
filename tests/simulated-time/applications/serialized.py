"""Writes or processes orders with Confluent's serializers. Usage: serialized.py avro|protobuf produce|process|careless"""

import os
import sys

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.serialization import MessageField, SerializationContext

FORMAT, ROLE = sys.argv[1:]
CLUSTER = {"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
CONTEXT = SerializationContext("orders", MessageField.VALUE)
registry = SchemaRegistryClient.new_client({"url": "mock://orders"})
if FORMAT == "avro":
    from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer

    schema = '{"type": "record", "name": "Order", "fields": [{"name": "value", "type": "long"}]}'
    Order, serialize, deserialize = dict, AvroSerializer(registry, schema), AvroDeserializer(registry)
else:
    from confluent_kafka.schema_registry.protobuf import (
        ProtobufDeserializer,
        ProtobufSerializer,
    )
    from google.protobuf.wrappers_pb2 import Int64Value as Order

    serialize, deserialize = ProtobufSerializer(Order, registry), ProtobufDeserializer(Order)
# A mock registry belongs to one process, so both roles register the schema.
serialize(Order(value=0), CONTEXT)
producer = Producer({**CLUSTER, "enable.idempotence": True})

if ROLE == "produce":
    for number in range(12):
        producer.produce("orders", serialize(Order(value=200 + number), CONTEXT), f"order-{number}")
    sys.exit(producer.flush())

consumer = Consumer({**CLUSTER, "group.id": "g", "enable.auto.commit": False, "auto.offset.reset": "earliest"})
consumer.subscribe(["orders"])
while True:
    if (record := consumer.poll(1)) is None:
        continue
    if ROLE == "careless":
        consumer.commit(record, asynchronous=False)
    producer.produce("parcels", serialize(deserialize(record.value(), CONTEXT), CONTEXT), record.key())
    producer.flush()
    consumer.commit(record, asynchronous=False)
