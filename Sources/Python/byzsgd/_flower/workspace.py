"""The directory in which an app runs.

Apps read and write by relative paths, and all workers of a host run the same app. So each has a working directory of
its own, which also shows the *inputs*: the entries of the data directory and of the app's directory. Small inputs are
copies, since the app may write a file that an earlier run has left there. The others are links.

    OUTPUT/.running/home/ada/        links to what is beside the app, for paths such as ../data
    OUTPUT/.running/home/ada/app/    the working directory

When the app has ended, what it has written moves up to OUTPUT, and the rest is removed. A second process runs this file
as a script, and does that even if the app is killed.
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import math
import os
import shutil
import subprocess
import sys
import tempfile
import time

RUNNING = ".running"
# How many directories above the data directory an app can see.
MAX_PARENTS = 3
# For all copies together, and for the links in one of these directories.
MAX_BYTES = 128 << 20
MAX_FILES = 2000


class Workspace:
    """Makes the working directory, and changes into it.

    Args:
        output: The directory for what the app writes; None to discard that.
        sources: The directories with the inputs. The first one that has a name provides it.
    """

    def __init__(self, output: str | None, sources: list[str]) -> None:
        self._is_temporary = output is None
        self._output = output or tempfile.mkdtemp(prefix="byzsgd-app-")
        self._sources = [os.path.realpath(source) for source in sources]
        # The times at which the linked inputs were last changed, by path.
        self._linked: dict[str, int] = {}
        self._guard = self._start_guard()
        # The run directory may come from another person, whose links would direct the app's writes to any file.
        for parent, directories, files in os.walk(self._output):
            for path in filter(os.path.islink, (os.path.join(parent, name) for name in directories + files)):
                os.unlink(path)
        tidy(self._output, self._sources)
        set_aside(os.path.join(self._output, RUNNING))
        *parents, (working, _) = levels(self._output, self._sources)
        earlier = os.listdir(self._output)
        os.makedirs(working)
        for name in earlier:
            os.rename(os.path.join(self._output, name), os.path.join(working, name))
        for path, source in parents:
            with contextlib.suppress(OSError):
                for name in set(sorted(os.listdir(source))[:MAX_FILES]) - set(os.listdir(path)):
                    os.symlink(os.path.join(source, name), os.path.join(path, name))
        self._add_inputs(working)
        os.chdir(working)

    def close(self) -> list[str]:
        """Leaves only what the app has written. Returns the linked inputs that have changed meanwhile."""
        if not self._is_temporary:
            tidy(self._output, self._sources)
            os.chdir(self._output)
            self._guard.kill()
        return [path for path, changed in self._linked.items() if modified_at(path) != changed]

    def _start_guard(self) -> subprocess.Popen[bytes]:
        directory = os.open(self._output, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
        # Waits for the guard of this worker's previous process. Some file systems have no locks.
        with contextlib.suppress(OSError):
            fcntl.flock(directory, fcntl.LOCK_EX)
        order = json.dumps([os.getpid(), self._output, None if self._is_temporary else self._sources])
        silent = subprocess.DEVNULL
        guard = subprocess.Popen(
            [sys.executable, "-I", "-S", os.path.abspath(__file__), order],
            stdin=silent,
            stdout=silent,
            stderr=silent,
            pass_fds=[directory],
            start_new_session=True,
        )
        os.close(directory)
        return guard

    def _add_inputs(self, working: str) -> None:
        own = os.path.realpath(working)
        costs = {
            path: None if own.startswith(f"{path}/") or is_never_output(path) else cost_of_copy(path)
            for path in inputs(self._sources).values()
        }
        copied_bytes = 0.0
        copied_files = 0
        for path, cost in sorted(costs.items(), key=lambda item: item[1] or (math.inf, 0)):
            size, files = cost or (math.inf, 0)
            copied_bytes += size
            copied_files += files
            target = os.path.join(working, os.path.basename(path))
            if copied_bytes <= MAX_BYTES and copied_files <= MAX_FILES:
                copy(path, target)
                continue
            set_aside(target)
            os.symlink(path, target)
            if cost:
                self._linked[path] = modified_at(path)


def levels(output: str, sources: list[str]) -> list[tuple[str, str]]:
    """The directories from `.running` down to the working directory, each with the directory that it stands for."""
    shown = [sources[0]]
    while len(shown) <= MAX_PARENTS and shown[0] != "/":
        shown.insert(0, os.path.dirname(shown[0]))
    return [(os.path.normpath(f"{output}/{RUNNING}/{os.path.relpath(each, shown[0])}"), each) for each in shown]


def inputs(sources: list[str]) -> dict[str, str]:
    """The paths of the inputs, by name."""
    found: dict[str, str] = {}
    for source in sources:
        with contextlib.suppress(OSError):
            found = {**{name: os.path.join(source, name) for name in os.listdir(source)}, **found}
    # Libraries such as TensorBoard write to `runs`, too.
    return {name: path for name, path in found.items() if name != "runs" and not os.path.isdir(f"{path}/nodes")}


def is_never_output(path: str) -> bool:
    name = os.path.basename(path)
    is_module = name.endswith(".py") or os.path.exists(f"{path}/__init__.py")
    return is_module or name in ("data", "env", "keys", "venv", "__pycache__") or name.startswith(".")


def cost_of_copy(path: str) -> tuple[float, int]:
    """The bytes and the number of the files at and below `path`. The bytes are infinite if it cannot be copied."""
    size = 0
    files = 0
    pending = [path]
    try:
        while pending and files + len(pending) <= MAX_FILES:
            entry = pending.pop()
            files += 1
            is_plain = not os.path.islink(entry) and os.access(entry, os.R_OK) and not entry.endswith(".secret")
            if is_plain and os.path.isdir(entry):
                pending += [os.path.join(entry, name) for name in os.listdir(entry)]
            elif is_plain and os.path.isfile(entry):
                size += os.path.getsize(entry)
            else:
                return math.inf, 0
    except OSError:
        return math.inf, 0
    return (math.inf, 0) if pending else (size, files)


def copy(source: str, target: str) -> None:
    if os.path.isdir(source):
        if not os.path.isdir(target):
            set_aside(target)
            os.mkdir(target)
        for name in os.listdir(source):
            copy(os.path.join(source, name), os.path.join(target, name))
        return
    set_aside(target)
    shutil.copy2(source, target)


def set_aside(path: str) -> None:
    """Renames what is in the way of an input. A run directory must not decide what an app loads."""
    if os.path.lexists(path):
        set_aside(f"{path}~")
        os.rename(path, f"{path}~")


def modified_at(path: str) -> int:
    return os.stat(path).st_mtime_ns if os.path.exists(path) else 0


def is_copy(path: str, source: str) -> bool:
    are_files = os.path.isfile(path) and os.path.isfile(source)
    return are_files and os.path.getsize(path) == os.path.getsize(source) and modified_at(path) == modified_at(source)


def remove_unchanged(path: str, source: str) -> None:
    with contextlib.suppress(OSError):
        if os.path.islink(path):
            if os.readlink(path) == source:
                os.unlink(path)
        elif is_copy(path, source):
            os.unlink(path)
        elif os.path.isdir(path) and os.path.isdir(source):
            for name in os.listdir(path):
                remove_unchanged(os.path.join(path, name), os.path.join(source, name))
            os.rmdir(path)


def tidy(output: str, sources: list[str]) -> None:
    """Moves what the app has written to `output`. What it has written above its working directory stays where it is."""
    *parents, (working, _) = levels(output, sources)
    if not os.path.isdir(working):
        return
    for name, source in inputs(sources).items():
        remove_unchanged(os.path.join(working, name), source)
    for name in os.listdir(working):
        set_aside(os.path.join(output, name))
        os.rename(os.path.join(working, name), os.path.join(output, name))
    os.rmdir(working)
    for path, _ in reversed(parents):
        for link in filter(os.path.islink, (os.path.join(path, name) for name in os.listdir(path))):
            os.unlink(link)
        with contextlib.suppress(OSError):
            os.rmdir(path)


def guard(parent: int, directory: str, sources: list[str] | None) -> None:
    """Tidies up once the process `parent` has ended. Without `sources`, the directory is a temporary one."""
    while os.getppid() == parent:
        time.sleep(0.1)
    if sources is None:
        shutil.rmtree(directory, ignore_errors=True)
    else:
        tidy(directory, sources)


if __name__ == "__main__":
    guard(*json.loads(sys.argv[1]))
