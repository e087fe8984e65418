"""Protects an app's earlier results while a restarted worker repeats their rounds with a later model."""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from .._errors import warn
from .._node.workspace import MODULE_SUFFIXES


class Backup:
    """Copies of the files in the current directory. They outlast a process that is killed before `restore`."""

    def __init__(self, processes: list[int]) -> None:
        self._processes = processes
        self._working = Path.cwd()
        # With the inode, a received run directory supplies none.
        self._copies = self._working / f".backup-{self._working.stat().st_ino}"

    def make(self) -> None:
        if self._copies.exists():
            return
        unfinished = self._working / ".backup"
        shutil.rmtree(unfinished, ignore_errors=True)
        try:
            unfinished.mkdir()
            for name in plain_files(self._working):
                (unfinished / name).parent.mkdir(parents=True, exist_ok=True)
                shutil.copy2(self._working / name, unfinished / name)
            unfinished.rename(self._copies)
        except OSError as error:
            shutil.rmtree(unfinished, ignore_errors=True)
            warn(f"the restarted app may overwrite the files of earlier rounds, since they cannot be copied: {error}")

    def restore(self) -> None:
        """Puts the copies back, if there are any. Files that the app keeps open, such as logs, stay as they are."""
        if not self._copies.exists():
            return
        open_files = {os.path.realpath(path) for pid in self._processes for path in Path(f"/proc/{pid}/fd").glob("*")}
        for name in set(plain_files(self._copies)) & set(plain_files(self._working)):
            if str(self._working / name) not in open_files:
                (self._copies / name).replace(self._working / name)
        shutil.rmtree(self._copies)


def plain_files(top: Path) -> Iterator[Path]:
    """Relative paths, without hidden directories, modules and links."""
    for parent, directories, names in os.walk(top):
        directories[:] = [name for name in directories if not name.startswith(".")]
        for path in (Path(parent, name) for name in names if not name.endswith(MODULE_SUFFIXES)):
            if path.is_file() and not path.is_symlink():
                yield path.relative_to(top)
