"""The input can have headers and binary data, or come from the user's own producer."""

import sys
from pathlib import Path

import pytest
from conftest import HERE, python, run, write


def test_a_file_has_headers_binary_data_and_tombstones():
    write("orders.jsonl", """\
        {"key_base64": "AP8=", "value": {"id": 1}, "headers": {"a": "b"}, "headers_base64": {"c": "/w=="}, "partition": 2}
        {"key": "k", "partition": 2}
    """)
    result = run("--simulated-time --input-records orders=orders.jsonl", python("""
        from confluent_kafka import Consumer
        consumer = Consumer({"bootstrap.servers": "localhost:9092", "group.id": "g", "auto.offset.reset": "earliest"})
        consumer.subscribe(["orders"])
        for record in consumer.consume(2, 60):
            print(record.partition(), record.key(), record.value(), record.headers())
        consumer.close()
    """))
    assert r"""2 b'\x00\xff' b'{"id":1}' [('a', b'b'), ('c', b'\xff')]""" in result.text
    assert "2 b'k' None None" in result.text


@pytest.mark.parametrize(("option", "line"), [
    ("--input", b"\xff"),
    *(("--input-records", line) for line in [b"{", b"[]", b'{"id": 1}', b'{"key_base64": "!"}', b'{"key": "a", "key_base64": ""}']),
])
def test_a_malformed_file_is_rejected_with_its_line(option, line):
    Path("orders.jsonl").write_bytes(b'{"value": 1}\r\n\n' + line)
    result = run(f"{option} orders=orders.jsonl", ["true"])
    assert (result.status, "orders.jsonl: line 3" in result.text) == (2, True)


@pytest.mark.parametrize("kind", ["avro", "protobuf"])
def test_the_users_producer_writes_the_input(kind):
    command = [sys.executable, str(HERE / "applications/serialized.py"), kind]
    options = f"--simulated-time --baseline --inject application-killed --input-command '{' '.join(command)} produce'"
    result = run(options, [*command, "process"])
    assert (result.status, "12 records in parcels" in result.text) == (0, True)
    assert "(1 missing)" in run(options, [*command, "careless"]).text


@pytest.mark.parametrize("producer", ["true", "false"])
def test_a_producer_that_writes_nothing_is_an_error(producer):
    result = run(f"--simulated-time --input-command {producer}", ["true"])
    assert (result.status, "--input-command failed" in result.text) == (2, True)
