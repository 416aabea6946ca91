"""Measures the time that the fixture adds to a test, and the first round trip with confluent-kafka.

Usage: python speed.py [RUNS]
"""

import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import Consumer, Producer

from tribunal_kafka import Cluster, find_program

TESTS_PER_RUN = 100


def empty_cluster() -> float:
    """Times the start, `hello`, the verdict and the stop."""
    start = time.perf_counter()
    with Cluster.start():
        pass
    return time.perf_counter() - start


def pytest_seconds(parameters: str) -> float:
    with tempfile.TemporaryDirectory() as directory:
        test = f"@pytest.mark.parametrize('n', range({TESTS_PER_RUN}))\ndef test_empty({parameters}): pass"
        Path(directory, "test_empty.py").write_text(f"import pytest\n{test}\n")
        start = time.perf_counter()
        subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=directory, check=True, stdout=subprocess.DEVNULL)
        return time.perf_counter() - start


def added_by_fixture() -> float:
    """Compares whole pytest runs with and without the fixture, and returns the difference for one test."""
    return (pytest_seconds("n, kafka") - pytest_seconds("n")) / TESTS_PER_RUN


def round_trip(servers: str) -> float:
    """Times one record from the creation of its producer until a new consumer group receives it.

    The topic is created automatically, and the clients have their default settings.
    """
    start = time.perf_counter()
    producer = Producer({"bootstrap.servers": servers})
    producer.produce("orders", b"1 cup")
    producer.flush(30)
    consumer = Consumer({"bootstrap.servers": servers, "group.id": "packers", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    message = consumer.poll(30)
    seconds = time.perf_counter() - start
    consumer.close()
    if message is None or message.value() != b"1 cup":
        sys.exit("the consumer did not receive the record")
    return seconds


def round_trip_with_kit() -> float:
    with Cluster.start() as kafka:
        return round_trip(kafka.bootstrap_servers)


def round_trip_with_plain_serve() -> float:
    command = [str(find_program()), "serve", "--port=0", "--no-prompt"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True) as server:
        try:
            ready = next(line for line in server.stdout or () if line.startswith("ready: "))
            return round_trip(ready.strip().partition("=")[2])
        finally:
            server.terminate()


def report(name: str, measure: Callable[[], float], runs: int) -> None:
    samples = [measure() * 1000 for _ in range(runs)]
    print(f"{name:<52}{statistics.median(samples):8.1f}{min(samples):8.1f}{max(samples):8.1f}{runs:6}", flush=True)


def main() -> None:
    runs = int(sys.argv[1]) if len(sys.argv) > 1 else 20
    print(f"{'milliseconds':<52}{'median':>8}{'min':>8}{'max':>8}{'runs':>6}")
    report("start, hello, verdict and stop", empty_cluster, runs * 5)
    report(f"added to each of {TESTS_PER_RUN} pytest tests (target: 50)", added_by_fixture, max(1, runs // 5))
    report("first round trip, kit (target: 300)", round_trip_with_kit, runs)
    report("first round trip, tribunal serve --port 0", round_trip_with_plain_serve, runs)


if __name__ == "__main__":
    main()
