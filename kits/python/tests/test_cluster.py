"""Tests the operations of `Cluster` against the real program."""

import dataclasses
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from clients import produce
from tribunal_kafka import (
    ALL_OUTAGES,
    STANDARD_OUTAGES,
    Cluster,
    ClusterStoppedError,
    RequestError,
    VerdictError,
    WaitTimeoutError,
    find_program,
)


def test_the_outages_are_those_of_the_program(kafka: Cluster) -> None:
    assert kafka.standard_outages == STANDARD_OUTAGES
    assert kafka.all_outages == ALL_OUTAGES


@pytest.mark.kafka(
    brokers=2,
    first_broker_id=0,
    seed=7,
    topics={"orders": 4},
    config={"num.partitions": 2, "auto.create.topics.enable": False},
)
def test_options_define_the_cluster(kafka: Cluster) -> None:
    kafka.create_topic("parcels", replication_factor=1, config={"retention.ms": 60_000})
    assert int(kafka.seed, 0) == 7
    assert [(broker.id, broker.up, broker.fenced) for broker in kafka.brokers()] == [(0, True, False), (1, True, False)]
    assert ",".join(broker.address for broker in kafka.brokers()) == kafka.bootstrap_servers
    assert sorted(kafka.topics()) == ["orders", "parcels"]
    assert [sorted(partition.isr) for partition in kafka.partitions("orders")] == [[0, 1]] * 4
    assert [len(partition.replicas) for partition in kafka.partitions("parcels")] == [1, 1]
    assert "parcels" in kafka.command("topics list")


def test_records_have_exact_bytes_headers_and_tombstones(kafka: Cluster) -> None:
    kafka.create_topic("orders", partitions=2)
    headers = [("trace", b"\xff"), ("trace", None)]
    produce(
        kafka.bootstrap_servers,
        "orders",
        {"partition": 0, "key": b"\x00\xfe", "value": bytes(range(256)), "headers": headers},
        {"partition": 1, "key": "thé", "value": None},
        {"partition": 1, "value": b""},
    )
    binary, tombstone, empty = kafka.records("orders")
    assert (binary.key, binary.value, list(binary.headers)) == (b"\x00\xfe", bytes(range(256)), headers)
    assert (tombstone.key_text, tombstone.value_text, tombstone.is_tombstone) == ("thé", None, True)
    assert (empty.key, empty.value_text, empty.is_tombstone, empty.offset) == (None, "", False, 1)
    assert kafka.records("orders", partition=1) == [tombstone, empty]
    with pytest.raises(dataclasses.FrozenInstanceError):
        binary.offset = 1  # type: ignore[misc]


@pytest.mark.kafka(topics=["orders"])
def test_aborted_records_need_read_uncommitted(kafka: Cluster) -> None:
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "transactional.id": "billing"})
    producer.init_transactions(60)
    for value, end in [("aborted", producer.abort_transaction), ("committed", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("orders", value)
        producer.flush(60)
        end(60)
    kafka.wait("1 records in orders")
    assert [record.value_text for record in kafka.records("orders")] == ["committed"]
    assert len(kafka.records("orders", isolation="read_uncommitted")) == 2


@pytest.mark.kafka(topics=["orders"])
def test_a_group_has_members_offsets_and_lag(kafka: Cluster) -> None:
    produce(kafka.bootstrap_servers, "orders", {"value": "1"}, {"value": "2"})
    settings = {"group.id": "packers", "client.id": "packer", "auto.offset.reset": "earliest"}
    consumer = Consumer({"bootstrap.servers": kafka.bootstrap_servers, "enable.auto.commit": False, **settings})
    consumer.subscribe(["orders"])
    message = consumer.poll(60)
    assert message is not None
    consumer.commit(message=message, asynchronous=False)
    group = kafka.group("packers")
    consumer.close()
    assert kafka.groups() == ["packers"]
    assert (group.state, group.lag) == ("Stable", 1)
    assert [(member.client_id, *member.partitions[0]) for member in group.members] == [("packer", "orders", 0)]
    assert [(offset.committed, offset.lag) for offset in group.offsets] == [(1, 1)]


@pytest.mark.parametrize("fault", ["crash", "power_off", "shutdown"])
@pytest.mark.kafka(topics=["orders"], allow=["unused"])
def test_a_stopped_leader_stays_down_until_it_is_restarted(kafka: Cluster, fault: str) -> None:
    produce(kafka.bootstrap_servers, "orders")
    leader = f"b{kafka.partitions('orders')[0].leader}"
    assert getattr(kafka, fault)("leader(orders-0)").targets == (leader,)
    assert [broker.name for broker in kafka.brokers() if not broker.up] == [leader]
    kafka.restart(leader)
    assert all(broker.up for broker in kafka.brokers())


@pytest.mark.kafka(topics=["orders"], allow=["unused"], brokers=4)
def test_pauses_and_link_faults_last_until_they_are_healed(kafka: Cluster) -> None:
    produce(kafka.bootstrap_servers, "orders")
    pause = kafka.pause("b1")
    kafka.cut(["b2"], "controllers", one_way=True)
    kafka.delay("b3", "controllers", by=timedelta(seconds=5))
    kafka.fault(loss={"from": "b4", "to": "controllers", "percent": 100}, heal_after=timedelta(minutes=5))
    for broker in kafka.brokers():
        kafka.wait(f"{broker.name} fenced")
    kafka.heal(pause)
    kafka.wait("b1 unfenced")
    assert [broker.name for broker in kafka.brokers() if not broker.fenced] == ["b1"]
    kafka.heal()
    kafka.wait("b2 unfenced")


def test_errors_name_the_problem(kafka: Cluster) -> None:
    kafka.create_topic("orders")
    with pytest.raises(RequestError, match=r"leader\(") as role:
        kafka.crash("leeder(orders-0)")
    with pytest.raises(RequestError, match="did you mean `orders`") as topic:
        kafka.records("order")
    assert (role.value.code, topic.value.code) == ("invalid-fault", "unknown-topic")
    with pytest.raises(WaitTimeoutError, match=r"(?s)orders has (0|no) records.*increase the timeout"):
        kafka.wait("5 records in orders", timeout="20ms")
    with pytest.raises(ValueError, match="invalid duration 'soon'"):
        kafka.wait("5 records in orders", timeout="soon")


def test_a_wait_does_not_block_other_threads_and_ends_when_the_cluster_closes() -> None:
    with ThreadPoolExecutor() as threads:
        with Cluster.start(topics=["orders"]) as kafka:
            endless = threads.submit(kafka.wait, "2 records in orders", 600)
            finite = threads.submit(kafka.wait, "1 records in orders")
            produce(kafka.bootstrap_servers, "orders")
            finite.result(60)
            assert len(kafka.records("orders")) == 1
        assert isinstance(endless.exception(60), ClusterStoppedError)


def test_each_expectation_reaches_the_verdict(tmp_path: Path) -> None:
    kafka = Cluster.start(topics=["orders", "parcels"], trace_dir=tmp_path)
    try:
        kafka.response_fault("Produce=300ms")
        produce(kafka.bootstrap_servers, "orders")
        assert kafka.verdict().passed
        kafka.expect_count("orders", 2)
        assert len(kafka.verdict().failures) == 1
        kafka.expect_each("orders", "parcels")
        assert len(kafka.verdict().failures) == 2
        kafka.expect_last_values("orders", {"cup": "3"})
        assert len(kafka.verdict().failures) == 3
        kafka.expect_within(0.1)
        assert len(kafka.verdict().failures) == 4
        assert list(tmp_path.iterdir()) == []
    finally:
        kafka.close()


def test_the_context_manager_checks_the_verdict_and_saves_the_trace(tmp_path: Path) -> None:
    kafka = Cluster.start(topics=["orders"], trace_dir=tmp_path / "a b", name="../ünsafe/" * 50)
    kafka.response_fault("Produce=drop")
    with pytest.raises(VerdictError, match="more than once") as raised, kafka:
        produce(kafka.bootstrap_servers, "orders")
    verdict = raised.value.verdict
    assert [verdict.trace] == list((tmp_path / "a b").glob("*.trace"))
    assert verdict.watch is not None
    assert str(raised.value).endswith(verdict.watch)
    subprocess.run(f"{verdict.watch} --snapshot 80x24", shell=True, check=True, capture_output=True)
    with pytest.raises(ClusterStoppedError, match="closed"):
        kafka.topics()


def test_the_trace_and_the_report_have_no_values(tmp_path: Path) -> None:
    kafka = Cluster.start(topics=["orders", "parcels"], trace_dir=tmp_path)
    kafka.expect_each("orders", "parcels")
    with pytest.raises(VerdictError) as raised, kafka:
        produce(kafka.bootstrap_servers, "orders", {"value": "CANARY", "headers": {"authorization": "CANARY"}})
    (trace,) = tmp_path.glob("*.trace")
    assert b"CANARY" not in trace.read_bytes() + str(raised.value).encode()
    assert (tmp_path / ".gitignore").read_text() == "*\n"


def test_the_context_manager_keeps_the_error_of_its_block(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(KeyError) as raised, Cluster.start(trace_dir=tmp_path):
        raise KeyError("order")
    (trace,) = tmp_path.glob("*.trace")
    assert trace.name in "".join(getattr(raised.value, "__notes__", [])) + capsys.readouterr().err


def test_an_application_attaches_to_tribunal_test() -> None:
    application = """
from clients import produce
from tribunal_kafka import Cluster

with Cluster.attach() as kafka:
    kafka.create_topic("orders")
    produce(kafka.bootstrap_servers, "orders")
    print("attached", kafka.pid, len(kafka.records("orders")))
"""
    command = [str(find_program()), "test", "--count=orders=1", "--", sys.executable, "-c", application]
    result = subprocess.run(command, cwd=Path(__file__).parent, capture_output=True, text=True, timeout=120)
    assert result.returncode == 0, result.stdout + result.stderr
    assert "attached None 1" in result.stdout + result.stderr
