"""Runs `tribunal test` for the tests in this directory. `.ci/simulated-time` installs what they need."""

import json
import os
import shlex
import subprocess
import sys
import textwrap
from dataclasses import dataclass
from pathlib import Path

import pytest

HERE = Path(__file__).parent
PROGRAM = os.environ["TRIBUNAL_PROGRAM"]
PACKER = [sys.executable, str(HERE / "../../examples/application/supervised/packer.py")]
PACKING = "--simulated-time --each orders=parcels --allow reprocessed"


@dataclass
class Result:
    status: int
    text: str
    output: str

    @property
    def runs(self):
        return [line for line in map(json.loads, self.output.splitlines()) if "digest" in line]

    def command(self, start):
        """Returns the arguments of the last command that the report suggests and that starts with this word."""
        commands = (shlex.split(line) for line in reversed(self.text.splitlines()) if line.startswith("  ") and f" {start} " in line)
        return next(words[1:] for words in commands if words[1] == start and words[0] in ("tribunal", PROGRAM))


@pytest.fixture(autouse=True)
def working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def tribunal(*arguments):
    result = subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, timeout=900, stdin=subprocess.DEVNULL, check=False)
    print(result.stderr[-3000:], result.stdout[-6000:])
    return Result(result.returncode, result.stderr + result.stdout, result.stdout)


def run(options, command):
    return tribunal("test", *shlex.split(options), "--", *command)


def write(name, text):
    Path(name).write_text(textwrap.dedent(text), encoding="utf-8")
    return name


def python(source):
    return [sys.executable, write("application.py", source)]


def scenario(text):
    topics = 'topics = [{ name = "orders", partitions = 3 }, { name = "parcels", partitions = 3 }]\n'
    return write("cluster.toml", 'name = "cluster"\nduration = "2min"\ncluster = { brokers = 3 }\n' + topics + textwrap.dedent(text))
