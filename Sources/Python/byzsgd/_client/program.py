"""Finds the program `byzsgd` and its library.

Also the command `byzsgd` that the wheel installs, which starts the program.
"""

from __future__ import annotations

import os
import shutil
import signal
import sys
from collections.abc import Iterator
from typing import NoReturn

_package = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))


def executable() -> str:
    """The path of the program `byzsgd`.

    That is $BYZSGD_EXECUTABLE, or else the program that came with this package, or else the one in PATH.
    """
    return _find("BYZSGD_EXECUTABLE", "byzsgd")


def library() -> str:
    """The path of `libbyzsgd-rules.so`.

    That is $BYZSGD_LIBRARY, or else the library that came with one of the programs that `executable` looks for.
    """
    return _find("BYZSGD_LIBRARY", "lib/libbyzsgd-rules.so", "libbyzsgd-rules.so")


def environment() -> dict[str, str]:
    """The environment variables for the program.

    It runs Python files with this interpreter unless $BYZSGD_PYTHON names another.
    """
    return {"BYZSGD_PYTHON": sys.executable, **os.environ}


def main() -> NoReturn:
    """Replaces this process by the program, with the same arguments."""
    program = executable()
    variables = environment()
    # It may name this command, which would start itself forever.
    variables.pop("BYZSGD_EXECUTABLE", None)
    # Python ignores these signals, and the program would inherit that.
    for number in signal.SIGPIPE, signal.SIGXFSZ:
        signal.signal(number, signal.SIG_DFL)
    os.execve(program, [program, *sys.argv[1:]], variables)


def _find(variable: str, *names: str) -> str:
    if path := os.environ.get(variable):
        return path
    for directory in _directories():
        for name in names:
            if os.path.isfile(path := os.path.join(directory, name)):
                return path
    raise FileNotFoundError(
        f"{names[-1]} is not installed: run `pip install .` in a clone of ByzSGD, which builds it, "
        f"or set {variable} to its path"
    )


def _directories() -> Iterator[str]:
    """The directories that may contain a program with its libraries."""
    if path := os.environ.get("BYZSGD_EXECUTABLE"):
        yield os.path.dirname(os.path.realpath(path))
    # In the wheel.
    yield os.path.join(_package, "_program")
    # The program has a copy of this package.
    resources = os.path.dirname(os.path.dirname(_package))
    if os.path.basename(resources) == "byzsgd_ByzPythonBridge.resources":
        yield os.path.dirname(resources)
    if path := shutil.which("byzsgd"):
        yield os.path.dirname(os.path.realpath(path))
