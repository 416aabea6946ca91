"""Measures how long the labs take to grade. Run it with `.ci/labs PROGRAM measure`."""

import os
import pty
import select
import shutil
import subprocess
import sys
import tempfile
import time
import tomllib
from pathlib import Path

PROGRAM = os.environ["TRIBUNAL_PROGRAM"]
PRIVATE = Path(__file__).resolve().parents[2] / "course/exercises/private"
PROMPT = b"to grade it again"
TIMEOUT_SECONDS = 600


def wait_for_report(terminal: int) -> bool:
    """Reads the output of `learn watch` up to its next prompt, and returns whether the answer has passed."""
    output = b""
    while PROMPT not in output:
        if not select.select([terminal], [], [], TIMEOUT_SECONDS)[0]:
            sys.exit("The grader did not respond.")
        output += os.read(terminal, 1 << 16)
    return b"Passed." in output


def with_changes(files: dict[str, str], changes: str) -> dict[str, str]:
    for line in changes.strip("\n").splitlines():
        old, new = line.replace("\\n", "\n").split(" => ", 1)
        files = {name: text.replace(old, new) for name, text in files.items()}
    return files


def measure_stage(answers_file: Path) -> None:
    """Saves the stage's first wrong answer and then its solution, while `learn watch` is running."""
    stage, answers = answers_file.stem, tomllib.loads(answers_file.read_text(encoding="utf-8"))
    project = Path(Path(answers["solution"]).parts[0])
    solution = {file.name: file.read_text(encoding="utf-8") for file in (PRIVATE / answers["solution"]).glob("*.py")}
    terminal, other_end = pty.openpty()
    times = []
    with subprocess.Popen([PROGRAM, "learn", "watch", stage], stdin=other_end, stdout=other_end) as process:
        try:
            wait_for_report(terminal)
            for files, must_pass in ((with_changes(solution, answers["wrong"][0]["answer"]), False), (solution, True)):
                start = time.monotonic()
                for name, text in files.items():
                    (project / name).write_text(text, encoding="utf-8")
                if wait_for_report(terminal) != must_pass:
                    sys.exit(f"{stage}: the result is unexpected.")
                times.append(time.monotonic() - start)
        finally:
            process.terminate()
    shutil.rmtree(project)
    print(f"{stage:<20} feedback on a wrong answer {times[0]:4.1f} s, full grading {times[1]:4.1f} s", flush=True)


def main() -> None:
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        for answers_file in sorted(PRIVATE.glob(f"{''.join(sys.argv[1:])}*.toml")):
            measure_stage(answers_file)


main()
