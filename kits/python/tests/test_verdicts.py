"""Checks that lazy tests of broken applications do not pass, and that correct tests do."""

import time
from collections.abc import Iterator
from contextlib import closing
from typing import Any

import pytest
from confluent_kafka import Consumer

from clients import produce
from tribunal_kafka import Cluster

UNSAFE: dict[str, Any] = {"acks": 1, "retries": 0}


@pytest.fixture
def cluster() -> Iterator[Cluster]:
    """A cluster without an automatic verdict."""
    with closing(Cluster.start(topics=["orders", "parcels"], config={"group.initial.rebalance.delay.ms": 0})) as kafka:
        yield kafka


def test_the_input_of_an_expectation_does_not_absorb_the_outage(cluster: Cluster) -> None:
    cluster.outage("rejected-write")
    cluster.expect_each("orders", "parcels")
    produce(cluster.bootstrap_servers, "orders", client_id="test")
    produce(cluster.bootstrap_servers, "parcels", client_id="packer", **UNSAFE)
    verdict = cluster.verdict()
    assert not verdict.passed
    assert [outage.hit for outage in verdict.outages] == ["packer"]


def test_an_outage_hits_the_writes_to_an_intermediate_topic(cluster: Cluster) -> None:
    cluster.outage("rejected-write")
    cluster.expect_each("orders", "parcels")
    cluster.expect_each("parcels", "invoices")
    produce(cluster.bootstrap_servers, "parcels", client_id="packer")
    assert [outage.hit for outage in cluster.verdict().outages] == ["packer"]


def test_a_crash_after_the_work_is_not_a_clean_pass(cluster: Cluster) -> None:
    cluster.expect_count("orders", 1)
    produce(cluster.bootstrap_servers, "orders", **UNSAFE)
    time.sleep(0.5)
    cluster.crash("leader(orders-0)")
    assert cluster.verdict().status != "passed"


def test_a_consumer_that_never_commits_is_not_a_clean_pass(cluster: Cluster) -> None:
    cluster.expect_each("orders", "parcels")
    produce(cluster.bootstrap_servers, "orders")
    settings = {"group.id": "packers", "auto.offset.reset": "earliest", "enable.auto.commit": False}
    with closing(Consumer({**cluster.client_config(), **settings})) as consumer:
        consumer.subscribe(["orders"])
        assert consumer.poll(30) is not None
    produce(cluster.bootstrap_servers, "parcels")
    assert cluster.verdict().status != "passed"


def test_a_deadline_without_a_consumer_is_not_a_clean_pass(cluster: Cluster) -> None:
    cluster.expect_within("500ms")
    produce(cluster.bootstrap_servers, "orders")
    time.sleep(0.7)
    assert cluster.verdict().status != "passed"


def test_the_count_of_another_topic_does_not_hide_rejected_writes(cluster: Cluster) -> None:
    cluster.expect_count("orders", 1)
    produce(cluster.bootstrap_servers, "orders")
    cluster.response_fault("Produce=INVALID_RECORD,topic=parcels,times=always")
    produce(cluster.bootstrap_servers, "parcels")
    assert cluster.verdict().status != "passed"


def test_an_application_may_report_a_rejected_write(cluster: Cluster) -> None:
    cluster.response_fault("Produce=INVALID_RECORD")
    produce(cluster.bootstrap_servers, "orders")
    assert cluster.verdict().status == "no-verdict"
    cluster.allow("lost")
    assert cluster.verdict().passed


def test_an_application_may_report_that_the_cluster_is_down(cluster: Cluster) -> None:
    cluster.crash(["b1", "b2", "b3"])
    produce(cluster.bootstrap_servers, "orders", delivery_timeout_ms=300)
    assert cluster.verdict().status == "no-verdict"
    cluster.allow("idle")
    assert cluster.verdict().passed


def test_a_response_fault_does_not_excuse_an_application_that_never_writes(cluster: Cluster) -> None:
    cluster.response_fault("Produce=INVALID_RECORD")
    assert not cluster.verdict().passed


def test_a_running_broker_ends_the_excuse_for_an_idle_application(cluster: Cluster) -> None:
    cluster.crash(["b1", "b2"])
    assert not cluster.verdict().passed


@pytest.mark.parametrize("is_down", [False, True])
def test_a_provoked_error_does_not_excuse_an_expectation(cluster: Cluster, is_down: bool) -> None:
    cluster.expect_count("orders", 1)
    if is_down:
        cluster.crash(["b1", "b2", "b3"])
    else:
        cluster.response_fault("Produce=INVALID_RECORD")
    produce(cluster.bootstrap_servers, "orders", delivery_timeout_ms=1000)
    assert not cluster.verdict().passed


@pytest.mark.parametrize(("count", "values"), [(3, ["a"]), (2, ["a", "b", "c"])])
def test_allowed_duplicates_excuse_no_other_count(cluster: Cluster, count: int, values: list[str]) -> None:
    cluster.outage("lost-response")
    cluster.expect_count("orders", count)
    cluster.allow("duplicates", "reprocessed")
    for value in values:
        produce(cluster.bootstrap_servers, "orders", {"value": value})
    assert not cluster.verdict().passed


def test_allowed_duplicates_do_not_exceed_a_count(cluster: Cluster) -> None:
    cluster.outage("lost-response")
    cluster.expect_count("orders", 1)
    cluster.allow("duplicates", "reprocessed")
    produce(cluster.bootstrap_servers, "orders")
    assert cluster.verdict().passed


def test_a_client_recovers_promptly_from_a_crash(cluster: Cluster) -> None:
    cluster.crash("shop", after="2 records in orders", restart_after="300ms")
    start = time.monotonic()
    records = [{"value": str(number)} for number in range(4)]
    produce(cluster.bootstrap_servers, "orders", *records, client_id="shop", enable_idempotence=True)
    assert time.monotonic() - start < 15
