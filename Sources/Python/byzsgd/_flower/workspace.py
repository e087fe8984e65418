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
from fnmatch import fnmatchcase
from typing import Any

RUNNING = ".running"
# How many directories above the data directory an app can see.
MAX_PARENTS = 3
# For all copies together, and for the links in one of these directories.
MAX_BYTES = 128 << 20
MAX_FILES = 2000
# How many larger files are copied because they may be models.
MAX_MODELS = 4


class Workspace:
    """Makes the working directory, and changes into it.

    Args:
        output: The directory for what the app writes; None to discard that.
        data: The data directory.
        app: The app's directory. An entry of `data` replaces one with the same name, unless that is agreed on.
        listed: The patterns of `launch.files`. Sites agree on these files, and on all modules.
    """

    def __init__(self, output: str | None, data: str, app: str, listed: list[str]) -> None:
        self._is_temporary = output is None
        self._output = output or tempfile.mkdtemp(prefix="byzsgd-app-")
        self._data = os.path.realpath(data)
        self._inputs = inputs(self._data, os.path.realpath(app), listed)
        # The times at which linked inputs were last changed, by their paths in the working directory.
        self._linked: dict[str, int] = {}
        self._guard = self._start_guard([self._data, os.path.realpath(app), listed])
        # The run directory may come from another person, whose links would direct the app's writes to any file.
        for parent, directories, files in os.walk(self._output):
            for path in filter(os.path.islink, (os.path.join(parent, name) for name in directories + files)):
                os.unlink(path)
        tidy(self._output, self._data, self._inputs)
        set_aside(os.path.join(self._output, RUNNING))
        *parents, (working, _) = levels(self._output, self._data)
        earlier = [name for name in os.listdir(self._output) if not is_module(os.path.join(self._output, name))]
        os.makedirs(working)
        for name in earlier:
            os.rename(os.path.join(self._output, name), os.path.join(working, name))
        for path, source in parents:
            with contextlib.suppress(OSError):
                for name in set(sorted(os.listdir(source))[:MAX_FILES]) - set(os.listdir(path)):
                    os.symlink(os.path.join(source, name), os.path.join(path, name))
        self._working = working
        self._add_inputs()
        os.chdir(working)

    def protect_models(self, model_bytes: int) -> None:
        """Copies the newest linked files that could hold a model of this size, since the app may save its own there."""
        sizes = {name: size_of(self._source(name)) for name in self._linked}
        possible = [name for name, size in sizes.items() if model_bytes / 4 <= size <= 4 * model_bytes + (1 << 20)]
        for name in sorted(possible, key=self._linked.__getitem__)[-MAX_MODELS:]:
            os.unlink(os.path.join(self._working, name))
            del self._linked[name]
            self._copy(name)

    def make_room(self, path: object) -> bool:
        """Renames what the app wants to create at `path`. Returns False unless that is in the working directory."""
        absolute = os.path.abspath(path) if isinstance(path, (str, os.PathLike)) else ""
        is_own = f"{os.path.realpath(os.path.dirname(absolute))}/".startswith(f"{os.path.realpath(self._working)}/")
        if not absolute or not is_own or not os.path.lexists(absolute):
            return False
        set_aside(absolute)
        return True

    def close(self) -> list[str]:
        """Leaves only what the app has written. Returns the linked inputs that have changed meanwhile."""
        if not self._is_temporary:
            tidy(self._output, self._data, self._inputs)
            os.chdir(self._output)
            self._guard.kill()
        return [self._source(name) for name, time in self._linked.items() if modified_at(self._source(name)) != time]

    def _start_guard(self, sources: list[Any]) -> subprocess.Popen[bytes]:
        directory = os.open(self._output, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
        # Waits for the guard of this worker's previous process. Some file systems have no locks.
        with contextlib.suppress(OSError):
            fcntl.flock(directory, fcntl.LOCK_EX)
        order = json.dumps([os.getpid(), self._output, None if self._is_temporary else sources])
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

    def _add_inputs(self) -> None:
        own = os.path.realpath(self._working)
        files: list[str] = []
        for name, path in self._inputs.items():
            if own.startswith(f"{path}/") or is_never_output(path):
                self._link(name)
            elif found := contents(path):
                for directory in found[0]:
                    self._make_directory(name + directory.removeprefix(path))
                files += [name + file.removeprefix(path) for file in found[1]]
            else:
                self._link(name, is_watched=True)
        total = 0.0
        for count, name in enumerate(sorted(files, key=lambda name: size_of(self._source(name)))):
            total += size_of(self._source(name))
            if total <= MAX_BYTES and count < MAX_FILES:
                self._copy(name)
            else:
                self._link(name, is_watched=True)

    def _make_directory(self, name: str) -> None:
        path = os.path.join(self._working, name)
        if not os.path.isdir(path):
            set_aside(path)
            os.mkdir(path)

    def _source(self, name: str) -> str:
        """The input for a path in the working directory."""
        first, slash, rest = name.partition("/")
        return self._inputs[first] + slash + rest

    def _copy(self, name: str) -> None:
        set_aside(os.path.join(self._working, name))
        shutil.copy2(self._source(name), os.path.join(self._working, name))

    def _link(self, name: str, is_watched: bool = False) -> None:
        set_aside(os.path.join(self._working, name))
        os.symlink(self._source(name), os.path.join(self._working, name))
        if is_watched:
            self._linked[name] = modified_at(self._source(name))


def levels(output: str, data: str) -> list[tuple[str, str]]:
    """The directories from `.running` down to the working directory, each with the directory that it stands for."""
    shown = [data]
    while len(shown) <= MAX_PARENTS and shown[0] != "/":
        shown.insert(0, os.path.dirname(shown[0]))
    return [(os.path.normpath(f"{output}/{RUNNING}/{os.path.relpath(each, shown[0])}"), each) for each in shown]


def inputs(data: str, app: str, listed: list[str]) -> dict[str, str]:
    """The paths of the inputs, by name."""
    tops = [os.path.normpath(pattern).partition("/")[0] for pattern in listed]
    of_app = entries(app)
    agreed = {name: path for name, path in of_app.items() if any(fnmatchcase(name, top) for top in tops)}
    # A child process may import from its working directory.
    of_data = {name: path for name, path in entries(data).items() if not is_module(path)}
    return {**of_app, **of_data, **agreed}


def entries(directory: str) -> dict[str, str]:
    paths = {
        name: os.path.join(directory, name) for name in (os.listdir(directory) if os.path.isdir(directory) else ())
    }
    # Libraries such as TensorBoard write to `runs`, too.
    return {name: path for name, path in paths.items() if name != "runs" and os.path.exists(path) and not is_run(path)}


def is_module(path: str) -> bool:
    return path.endswith((".py", ".pyc", ".so")) or os.path.exists(f"{path}/__init__.py")


def is_run(path: str) -> bool:
    return os.path.isdir(f"{path}/nodes") and os.path.exists(f"{path}/topology.yaml")


def is_never_output(path: str) -> bool:
    name = os.path.basename(path)
    return is_module(path) or name in ("data", "env", "keys", "venv", "__pycache__") or name.startswith(".")


def contents(path: str) -> tuple[list[str], list[str]] | None:
    """The directories and the files at and below `path`, also through links; None if they are too many."""
    if not os.path.isdir(path):
        return [], [path]
    directories = []
    files: list[str] = []
    for parent, _, names in os.walk(path, followlinks=True):
        directories.append(parent)
        # Through a link to nothing, the app could create any file.
        files += filter(os.path.exists, (os.path.join(parent, name) for name in names))
        if len(directories) + len(files) > MAX_FILES:
            return None
    return directories, files


def size_of(path: str) -> float:
    """In bytes; infinite if `path` cannot be copied, or must not be."""
    can_copy = os.path.isfile(path) and os.access(path, os.R_OK) and not path.endswith(".secret")
    return os.path.getsize(path) if can_copy else math.inf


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


def tidy(output: str, data: str, sources: dict[str, str]) -> None:
    """Moves what the app has written to `output`. What it has written above its working directory stays where it is."""
    *parents, (working, _) = levels(output, data)
    if not os.path.isdir(working):
        return
    for name, source in sources.items():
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


def guard(parent: int, directory: str, sources: list[Any] | None) -> None:
    """Tidies up once the process `parent` has ended. `sources` are the arguments of `inputs`; None to remove all."""
    while os.getppid() == parent:
        time.sleep(0.1)
    if sources is None:
        shutil.rmtree(directory, ignore_errors=True)
    else:
        tidy(directory, sources[0], inputs(*sources))


if __name__ == "__main__":
    guard(*json.loads(sys.argv[1]))
