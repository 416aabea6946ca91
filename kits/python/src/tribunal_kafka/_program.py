"""Finds the `tribunal` program."""

import functools
import os
import shutil
from importlib import metadata
from pathlib import Path

from ._errors import ProgramError
from ._options import StrPath

REMEDY = (
    "Install the tribunal-kafka wheel for this platform, or build the program with `cargo build --release` "
    "and set TRIBUNAL_PROGRAM to its path. TRIBUNAL_PROGRAM and the `program` option override the program in the wheel."
)


def find_program(program: StrPath | None = None) -> Path:
    """Returns the path of `program`, or else of `TRIBUNAL_PROGRAM`, or else of the program in this package.

    Raises `ProgramError` if the selected program does not exist.
    """
    origin = "the `program` option" if program else "TRIBUNAL_PROGRAM"
    selected = program or os.environ.get("TRIBUNAL_PROGRAM")
    if not selected:
        return _packaged_program()
    found = selected if Path(selected).is_file() else shutil.which(os.fspath(selected))
    if found is None:
        raise ProgramError(f"{origin} names {selected}, but there is no such file. {REMEDY}")
    return Path(found).absolute()


@functools.cache
def _packaged_program() -> Path:
    # The installer records where it put the program, so the virtual environment does not have to be on the PATH.
    try:
        files = metadata.files("tribunal-kafka") or []
    except metadata.PackageNotFoundError:
        files = []
    name = "tribunal.exe" if os.name == "nt" else "tribunal"
    candidates = [Path(file.locate()) for file in files if file.name == name]
    # `pip install --target` moves the program after it has recorded the path.
    candidates.append(Path(__file__).parent.parent / "bin" / name)
    for candidate in candidates:
        if candidate.is_file():
            return candidate.resolve()
    raise ProgramError(f"the tribunal program is missing from this installation of tribunal-kafka. {REMEDY}")
