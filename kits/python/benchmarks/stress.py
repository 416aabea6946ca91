"""Checks that parallel tests have no port conflicts, and that killing pytest leaves no process behind.

Usage: python stress.py [TESTS]

The script runs the tests twice in four pytest-xdist workers. In the second run, every worker blocks in a test once half
of the tests have started, and the script then sends SIGKILL to the pytest runner only. The script needs a Unix system.
"""

import os
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path

WORKERS = 4
TIMEOUT_SECONDS = 120

TESTS = """
import os
from pathlib import Path

import pytest
from confluent_kafka import Producer

@pytest.mark.parametrize("number", range({count}))
def test_cluster_is_private(kafka, number):
    Path("started", str(number)).touch()
    topic = f"orders-{{number}}"
    kafka.create_topic(topic, partitions=3)
    if len(os.listdir("started")) > {block_after}:
        Path("blocked", f"{{os.getpid()}} {{kafka.pid}}").touch()
        kafka.wait(f"1 records in {{topic}}", timeout=600)
    # Each broker leads one partition, so a record would be missing if any port belonged to another cluster.
    producer = Producer({{"bootstrap.servers": kafka.bootstrap_servers}})
    assert [name for name in producer.list_topics(timeout=60).topics if not name.startswith("__")] == [topic]
    for partition in range(3):
        producer.produce(topic, str(number), partition=partition)
    assert producer.flush(60) == 0
    assert [record.value_text for record in kafka.records(topic)] == [str(number)] * 3
"""


def start_pytest(directory: Path, count: int, block_after: int) -> subprocess.Popen[bytes]:
    """Starts the runner in a new process group, which all of its descendants inherit."""
    for name in ("started", "blocked"):
        (directory / name).mkdir(parents=True)
    (directory / "test_stress.py").write_text(TESTS.format(count=count, block_after=block_after))
    with (directory / "log").open("w") as log:
        command = [sys.executable, "-m", "pytest", "-q", f"-n{WORKERS}"]
        return subprocess.Popen(command, cwd=directory, stdout=log, stderr=log, start_new_session=True)


def processes_in_group(group: int) -> set[int]:
    """Returns the IDs of the live processes in a process group. A zombie has exited, so it does not count."""
    table = subprocess.check_output(["ps", "-A", "-o", "pid=", "-o", "pgid=", "-o", "stat="], text=True)
    rows = map(str.split, table.splitlines())
    return {int(pid) for pid, pgid, state in rows if int(pgid) == group and not state.startswith("Z")}


def eventually(condition: Callable[[], bool], timeout: float) -> bool:
    deadline = time.monotonic() + timeout
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(0.1)
    return True


def run_to_the_end(directory: Path, runner: subprocess.Popen[bytes], count: int) -> None:
    status = runner.wait(TIMEOUT_SECONDS + count)
    log = (directory / "log").read_text()
    if status != 0 or f"{count} passed" not in log:
        sys.exit(log)
    if not eventually(lambda: not processes_in_group(runner.pid), TIMEOUT_SECONDS):
        sys.exit(f"processes are left after a complete run: {processes_in_group(runner.pid)}")
    print(f"{WORKERS} workers: {log.splitlines()[-1]}")


def kill_in_the_middle(directory: Path, runner: subprocess.Popen[bytes], count: int) -> None:
    blocked = directory / "blocked"
    if not eventually(lambda: len(list(blocked.iterdir())) == WORKERS, TIMEOUT_SECONDS + count):
        sys.exit(f"the workers did not reach the middle of the run:\n{(directory / 'log').read_text()}")
    workers_and_servers = {int(pid) for file in blocked.iterdir() for pid in file.name.split()}
    if not workers_and_servers <= processes_in_group(runner.pid):
        sys.exit("a worker or a server is not in the runner's process group, so this script cannot track it")
    runner.kill()
    runner.wait()
    killed_at = time.monotonic()
    if not eventually(lambda: not processes_in_group(runner.pid), TIMEOUT_SECONDS):
        sys.exit(f"processes are left after SIGKILL: {processes_in_group(runner.pid)}")
    print(f"SIGKILL: all {WORKERS} workers and their servers exited within {time.monotonic() - killed_at:.1f} s")


def main() -> None:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 500
    for check, block_after in [(run_to_the_end, count), (kill_in_the_middle, count // 2)]:
        with tempfile.TemporaryDirectory() as directory:
            runner = start_pytest(Path(directory), count, block_after)
            try:
                check(Path(directory), runner, count)
            finally:
                if processes_in_group(runner.pid):
                    os.killpg(runner.pid, signal.SIGKILL)


if __name__ == "__main__":
    main()
