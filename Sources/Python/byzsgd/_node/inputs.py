"""Lists the files that a program reads, so that a command can tell on which data a result rests."""

from __future__ import annotations

import fcntl
import os
import re
import sys
import sysconfig
from typing import Any

# A program that asks for a directory counts as reading this name in it. It may open its files with a library in C.
ASKED = ".path"
# Python, this package and the system. Installed libraries are recognised by the name of their directory.
UNLISTED = sysconfig.get_path("stdlib"), os.path.dirname(os.path.dirname(__file__)), "/proc", "/sys", "/dev", "/etc"


class Inputs:
    """The files that this process and its forks open without having written them, and the directories that they list.

    Args:
        copies: Temporary directories with the program's own files, and with links to its data.
    """

    def __init__(self, copies: list[str]) -> None:
        self._copies = tuple(f"{os.path.realpath(directory)}/" for directory in copies)
        self._unlisted = self._copies + tuple(f"{directory}/" for directory in UNLISTED)
        self._known: set[str] = set()
        # Forks append to the same file.
        self._list = os.memfd_create("inputs")
        fcntl.fcntl(self._list, fcntl.F_SETFL, os.O_APPEND)
        self._taken = 0
        sys.addaudithook(self._note)

    def _note(self, event: str, arguments: tuple[Any, ...]) -> None:
        is_listing = event in ("os.listdir", "os.scandir") and "importlib" not in sys._getframe(1).f_code.co_filename
        is_access = is_listing or event in ("open", "sqlite3.connect", "byzsgd.path")
        if not is_access or not isinstance(arguments[0], (str, bytes, os.PathLike)):
            return
        path = os.path.abspath(os.fsdecode(arguments[0]))
        if path.startswith(self._copies):
            path = os.path.realpath(path)
        # A module's compiled file stands for its source.
        path = re.sub(rf"/__pycache__/([^/]+)\.{sys.implementation.cache_tag}\.pyc$", r"/\1.py", path)
        is_unlisted = f"{path}/".startswith(self._unlisted) and not path.startswith("/dev/shm/") or "-packages/" in path
        if path in self._known or is_unlisted and event != "byzsgd.path":
            return
        self._known.add(path)
        if event != "open" or not arguments[2] & (os.O_TRUNC | os.O_EXCL | os.O_WRONLY):
            os.write(self._list, path.encode(errors="replace") + b"\0")

    def take(self) -> list[str]:
        """The absolute paths that are new since the last call."""
        new = os.pread(self._list, os.fstat(self._list).st_size - self._taken, self._taken)
        self._taken += len(new)
        return new.decode().split("\0")[:-1]


class NodeWithData:
    """A worker or a server, whose program can ask for its data directory. This package uses `_path` instead."""

    _path: str

    @property
    def path(self) -> str:
        sys.audit("byzsgd.path", f"{self._path}/{ASKED}")
        return self._path

    @path.setter
    def path(self, path: str) -> None:
        self._path = path
