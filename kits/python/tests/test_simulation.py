"""Tests `simulate`."""

import platform
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tribunal_kafka import ProgramError, simulate

pytestmark = pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="simulated time requires Linux with glibc")

PACKER = [sys.executable, str(Path(__file__).with_name("packer.py"))]


def test_passes(tmp_path: Path) -> None:
    (tmp_path / "orders.txt").write_text("cup\nplate\nbowl\n")
    report = simulate(
        PACKER,
        input={"orders": "orders.txt"},
        seeds=range(1, 2),
        outages="lost-response",
        guarantee=["exactly-once", "order"],
        before="/bin/sh -c ': >reset'",
        directory=tmp_path,
    )
    assert "PASSED" in report
    assert (tmp_path / "reset").exists()


def test_failure_has_the_report(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="FAILED: without any fault, app1 exited with status 7"):
        simulate("/bin/sh -c 'exit $STATUS'", input={"orders": 3}, env={"STATUS": "7"}, directory=tmp_path)


def test_no_verdict_fails(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="NO VERDICT"):
        simulate(PACKER, input={"orders": 3}, seeds=range(1, 2), options=["--ignore", "parcels"], directory=tmp_path)


def test_invalid_test_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(ProgramError, match="--verify"):
        simulate(PACKER, input={"orders": 3}, verify="/bin/true", directory=tmp_path)
    with pytest.raises(ProgramError, match="--nonesuch"):
        simulate(PACKER, options=["--nonesuch"])
    with pytest.raises(ProgramError, match="did not write a verdict"):
        simulate(PACKER, program="/bin/true")


def wait_until(condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.05)


@pytest.mark.parametrize("name", ["SIGINT", "SIGKILL"])
def test_interruption_stops_the_application(tmp_path: Path, name: str) -> None:
    pid = tmp_path / "pid"
    # In simulated time, `$$` is not the real process ID. The short sleeps make the run last for minutes.
    application = f"read pid _ </proc/self/stat; echo $pid >'{pid}'; while :; do /bin/sleep 0.001; done"
    script = (
        "import signal, tribunal_kafka; signal.signal(signal.SIGINT, signal.default_int_handler);"
        f"tribunal_kafka.simulate(['/bin/sh', '-c', {application!r}], input={{'orders': 3}}, baseline=False)"
    )
    with subprocess.Popen([sys.executable, "-c", script], cwd=tmp_path) as test:
        try:
            wait_until(lambda: pid.exists() and pid.stat().st_size > 0)
            executable = Path("/proc", pid.read_text().strip(), "exe")
            assert executable.exists()
        finally:
            test.send_signal(signal.Signals[name])
    wait_until(lambda: not executable.exists())
