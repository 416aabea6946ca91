"""Tests how the kit finds the program, and how it reports a program that is missing, incompatible or dead."""

import os
import signal
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from tribunal_kafka import Cluster, ClusterStoppedError, ProgramError, find_program

FUTURE_PROGRAM = """
import socket
listener = socket.create_server(("127.0.0.1", 0))
print(f"control: 127.0.0.1:{listener.getsockname()[1]}\\nready: bootstrap.servers=", flush=True)
connection, _ = listener.accept()
connection.recv(1000)
connection.sendall(b'{"ok": false, "error": "unsupported-api", "text": "only version 2 is supported"}\\n')
sys.stdin.read()
"""


def executable(path: Path, content: str) -> Path:
    path.write_text(content)
    path.chmod(0o755)
    return path


def test_the_option_precedes_the_variable_and_the_package(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    option, variable = executable(tmp_path / "option", ""), executable(tmp_path / "variable", "")
    monkeypatch.setenv("PATH", "")
    monkeypatch.delenv("TRIBUNAL_PROGRAM", raising=False)
    assert find_program().samefile(Path(sys.executable).parent / "tribunal")
    monkeypatch.setenv("TRIBUNAL_PROGRAM", str(variable))
    assert (find_program(), find_program(option)) == (variable, option)
    variable.unlink()
    with pytest.raises(ProgramError, match=r"TRIBUNAL_PROGRAM names .*no such file. Install"):
        Cluster.start()


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("print('unexpected argument --fixture', file=sys.stderr); sys.exit(2)", "status 2.*unexpected argument.*old"),
        ("sys.stdout.buffer.write(b'\\xff' * 1_000_000)", "not a compatible tribunal program"),
        (FUTURE_PROGRAM, "control API version 1.*only version 2"),
    ],
    ids=["old", "garbage", "future"],
)
def test_an_incompatible_program_is_reported(tmp_path: Path, source: str, message: str) -> None:
    program = executable(tmp_path / "tribunal", f"#!{sys.executable}\nimport sys\n{source}")
    with pytest.raises(ProgramError, match=f"(?s){message}.*Install the tribunal-kafka wheel"):
        Cluster.start(program=program)


def test_a_program_that_hangs_is_reported(tmp_path: Path) -> None:
    program = executable(tmp_path / "tribunal", f"#!{sys.executable}\ninput()")
    with pytest.raises(ProgramError, match=r"did not start a cluster within 0\.2 s"):
        Cluster.start(program=program, startup_timeout=0.2)


def test_a_program_for_another_platform_is_reported(tmp_path: Path) -> None:
    with pytest.raises(ProgramError, match=r"on this platform .*Install the tribunal-kafka wheel"):
        Cluster.start(program=executable(tmp_path / "tribunal", "MZ\0\0"))


def test_invalid_options_are_reported() -> None:
    with pytest.raises(ProgramError, match=r"num\.partitons"):
        Cluster.start(config={"num.partitons": 2})
    with pytest.raises(TypeError, match="did you mean `brokers`"):
        Cluster.start(broker=1)  # type: ignore[call-arg]


def test_attaching_needs_an_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("TRIBUNAL_CONTROL", raising=False)
    with pytest.raises(ProgramError, match="tribunal test"):
        Cluster.attach()


def test_attaching_sends_the_token(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    command = [str(find_program()), "serve", "--fixture", f"--tls={tmp_path}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server:
        try:
            assert server.stdout is not None
            monkeypatch.setenv("TRIBUNAL_CONTROL", server.stdout.readline().split()[1])
            server.stdout.readline()
            with pytest.raises(ProgramError, match="token"):
                Cluster.attach()
            monkeypatch.setenv("TRIBUNAL_CONTROL_TOKEN", (tmp_path / "control.token").read_text().strip())
            with closing(Cluster.attach()) as kafka:
                assert len(kafka.brokers()) == 3
        finally:
            server.kill()


def test_a_wait_ends_when_the_server_dies() -> None:
    with closing(Cluster.start(topics=["orders"])) as kafka, ThreadPoolExecutor() as threads:
        waiting = threads.submit(kafka.wait, "1 records in orders", 600)
        assert kafka.pid is not None
        os.kill(kafka.pid, signal.SIGKILL)
        with pytest.raises(ClusterStoppedError, match="exited with status -9"):
            waiting.result(60)


def test_a_request_to_a_frozen_server_times_out() -> None:
    with closing(Cluster.start(request_timeout=2)) as kafka:
        assert kafka.pid is not None
        os.kill(kafka.pid, signal.SIGSTOP)
        os.waitpid(kafka.pid, os.WUNTRACED)
        with pytest.raises(ClusterStoppedError, match="request_timeout"):
            kafka.topics()
        os.kill(kafka.pid, signal.SIGCONT)
