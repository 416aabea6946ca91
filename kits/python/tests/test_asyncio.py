"""Tests `AsyncCluster` and the `async_kafka` fixture."""

import asyncio
from pathlib import Path

import pytest

from clients import produce
from tribunal_kafka import AsyncCluster, Cluster, ClusterStoppedError, VerdictError


def test_every_operation_has_an_asynchronous_form() -> None:
    operations = {name for name, value in vars(Cluster).items() if callable(value) and not name.startswith("_")}
    assert operations - set(vars(AsyncCluster)) == set()


@pytest.mark.asyncio
async def test_many_waits_block_neither_the_event_loop_nor_other_requests(async_kafka: AsyncCluster) -> None:
    await async_kafka.create_topic("orders")
    # The event loop's default executor has at most 32 threads.
    waits = [asyncio.create_task(async_kafka.wait("1 records in orders", 60)) for _ in range(33)]
    await asyncio.sleep(0)
    assert await async_kafka.records("orders") == []
    assert not any(wait.done() for wait in waits)
    await asyncio.to_thread(produce, async_kafka.bootstrap_servers, "orders")
    await asyncio.gather(*waits)
    async_kafka.expect_count("orders", 1)


@pytest.mark.asyncio
async def test_a_canceled_wait_leaves_the_cluster_usable(async_kafka: AsyncCluster) -> None:
    await async_kafka.create_topic("orders")
    with pytest.raises(asyncio.TimeoutError):
        await asyncio.wait_for(async_kafka.wait("1 records in orders", 600), 0.05)
    assert await async_kafka.topics() == ["orders"]


@pytest.mark.asyncio
async def test_async_with_checks_the_verdict_and_closes_the_cluster(tmp_path: Path) -> None:
    with pytest.raises(VerdictError, match="orders"):
        async with AsyncCluster.start(topics=["orders"], trace_dir=tmp_path) as kafka:
            kafka.expect_count("orders", 1)
    with pytest.raises(ClusterStoppedError):
        await kafka.topics()


@pytest.mark.asyncio
async def test_a_cluster_outlives_the_thread_that_started_it() -> None:
    kafka = await AsyncCluster.start(brokers=1)
    await kafka.create_topic("orders")
    assert len(await kafka.brokers()) == 1
    await kafka.close()
