"""Finds files through which the clients of a simulation pass values. In a run, each has its own directory.

A dry run lets a client train, then another one, and then the first again. By then, the first has filled all caches.
"""

from __future__ import annotations

import contextlib
import os
import sys
from pathlib import Path
from typing import Any

from .._errors import UnsupportedError, some, warn

# By a file's absolute path, when it was last written, in nanoseconds.
Versions = dict[str, int]


def written_since(before: Versions) -> Versions:
    """The files in the working directory that are new, or have changed."""
    files = [path for path in Path.cwd().rglob("*") if path.is_file() and path.suffix != ".pyc"]
    return dict({str(path): path.stat().st_mtime_ns for path in files}.items() - before.items())


def watch_reading() -> Versions:
    """Gets each file that Python opens for reading from now on, as it is at the first time."""
    read: Versions = {}

    def note(event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open" and arguments[2] & os.O_ACCMODE == os.O_RDONLY:
            with contextlib.suppress(OSError, TypeError):
                read.setdefault(os.path.abspath(os.fsdecode(arguments[0])), os.stat(arguments[0]).st_mtime_ns)

    sys.addaudithook(note)
    return read


def reject_shared(own: Versions, others: Versions, read: Versions) -> None:
    """Takes what the first client has written, what the other has, and what the first has read afterwards."""
    shared = sorted(path for path, _ in others.items() & read.items())
    problem = (
        f"a client reads {some([os.path.relpath(path) for path in shared])}, which another one has written, but each "
        "worker has its own files: to share values, put them into the model's arrays"
    )
    if set(shared) - own.keys():
        raise UnsupportedError(problem)
    # An app for real sites may keep a client's own state under a fixed name.
    if shared:
        warn(f"{problem}. To keep a client's own values, use context.state")
