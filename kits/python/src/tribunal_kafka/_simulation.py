"""Tests a command with `tribunal test --simulated-time`."""

import contextlib
import os
import shlex
import subprocess
import sys
import tempfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Literal
from xml.etree import ElementTree

from ._errors import ProgramError
from ._options import StrPath, as_list
from ._program import REMEDY, find_program

Guarantee = Literal["at-least-once", "exactly-once", "order"]

_STOP_TIMEOUT_SECONDS = 5


def simulate(
    command: str | Sequence[StrPath],
    *,
    input: Mapping[str, int | StrPath] | None = None,
    baseline: bool = True,
    seeds: range | None = None,
    outages: str | Sequence[str] = (),
    guarantee: Guarantee | Sequence[Guarantee] = (),
    before: str | None = None,
    verify: str | None = None,
    directory: StrPath = ".",
    env: Mapping[str, str] | None = None,
    options: Sequence[str] = (),
    program: StrPath | None = None,
) -> str:
    """Runs a command in simulated time, and returns the report if the verdict is PASSED. Requires Linux with glibc.

    The keywords from `input` to `verify` are options of `tribunal test`, and `options` holds further arguments.
    `input` maps each topic to a number of generated records or to a file. Relative paths in the arguments and in the
    report start at `directory`. A command in a string is split as in a POSIX shell, but no shell runs it.

    Raises `AssertionError` with the report for FAILED and NO VERDICT, and `ProgramError` if the test could not run.
    """
    __tracebackhide__ = True
    if not sys.platform.startswith("linux"):
        raise ProgramError("simulated time requires Linux with glibc. Skip this test on other platforms.")
    arguments = ["--baseline"] if baseline else []
    for topic, source in (input or {}).items():
        arguments.append(f"--input={topic}={source if isinstance(source, int) else Path(directory, source).absolute()}")
    if seeds is not None:
        if seeds.step != 1:
            raise ValueError(f"invalid seeds {seeds!r}: expected consecutive seeds, such as range(1, 11)")
        arguments.append(f"--seeds={seeds.start}..{seeds.stop}")
    for name, value in {"outages": outages, "guarantee": guarantee, "before": before, "verify": verify}.items():
        if value:
            arguments.append(f"--{name}={','.join(as_list(value))}")
    arguments += [*as_list(options), "--"]
    arguments += shlex.split(command) if isinstance(command, str) else [os.fspath(item) for item in command]

    found = find_program(program)
    with tempfile.TemporaryDirectory(prefix="tribunal-") as temporary:
        junit, log = Path(temporary, "junit.xml"), Path(temporary, "output.txt")
        try:
            status = _run([found, "test", "--simulated-time", f"--junit={junit}", *arguments], directory, env, log)
        except OSError as error:
            raise ProgramError(f"cannot run {found} in {Path(directory).absolute()}: {error}") from None
        report = log.read_text(encoding="utf-8", errors="replace").strip("\n")
        verdict = _read_verdict(junit)

    if status not in (0, 1, 3) or verdict == "error":
        raise ProgramError(f"{found} exited with status {status}.\n{report}")
    if verdict is None:
        raise ProgramError(f"{found} did not write a verdict as JUnit XML. {REMEDY}\n{report}")
    if status != 0 or verdict != "passed":
        raise AssertionError(report)
    return report


def _run(command: Sequence[StrPath], directory: StrPath, env: Mapping[str, str] | None, log: Path) -> int:
    environment = {**os.environ, **(env or {})}
    with log.open("wb") as output, contextlib.ExitStack() as cleanup:
        process = subprocess.Popen(
            command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output
        )
        cleanup.callback(_stop, process)
        # If Python is killed, no cleanup runs. The watchdog then reaches the end of its input and stops Tribunal.
        with subprocess.Popen(["/bin/sh", "-c", f"read _; kill {process.pid}"], stdin=subprocess.PIPE) as watchdog:
            try:
                return process.wait()
            finally:
                watchdog.kill()


def _stop(process: subprocess.Popen[bytes]) -> None:
    # SIGTERM lets Tribunal stop the application's processes first.
    process.terminate()
    with contextlib.suppress(subprocess.TimeoutExpired):
        process.wait(_STOP_TIMEOUT_SECONDS)
    process.kill()
    process.wait()


def _read_verdict(junit: Path) -> str | None:
    """Returns `passed`, `failure`, `skipped` or `error`, or `None` if the file contains no verdict."""
    try:
        case = ElementTree.parse(junit).find(".//testcase[@name='verdict']")
    except (OSError, ElementTree.ParseError):
        return None
    if case is None:
        return None
    return case[0].tag if len(case) else "passed"
