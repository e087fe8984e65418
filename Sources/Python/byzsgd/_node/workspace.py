"""The working directory of a Flower app, or of a site's sealed program.

Programs read and write by relative paths, and all workers of a host run the same one. So each process runs in a plain
copy of the program's directory, with read-only links to the data. A worker's copy lasts across restarts, and any other
is thrown away. This module imports no other of the package.
"""

from __future__ import annotations

import contextlib
import ctypes
import filecmp
import glob
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import IO, Any, cast

# The file in a working directory that says which version of each file was copied there.
VERSIONS = ".copied.json"
MODULE_SUFFIXES = ".py", ".pyc", ".so"
PROJECT_FILES = "LICENSE", "README.md", "pyproject.toml"
MAX_OBSTACLES = 10
# What shows that a directory has a Python environment, keys or a run.
FOREIGN_PATTERNS = "pyvenv.cfg", "conda-meta", "*.secret", "nodes/server-[0-9]*", "nodes/worker-[0-9]*"
# A directory of data with more entries gets one link, since a link for each file would delay the start.
MAX_MIRRORED_ENTRIES = 100


def enter(program: str, order: dict[str, Any]) -> str:
    """Fills the working directory, changes into it, and returns the path of the program that is to run.

    Args:
        program: The absolute path of the program's main file, or of the directory of a Flower app.
        order: The fields of `Workspace` in Swift. A dry run on another host than the nodes' may lack the data.

    Raises:
        OSError: Also if the copy would be too large, or the program and the data have an entry of the same name.
    """
    source = Path(program) if "app" in order else Path(program).parent
    working = Path(order.get("output") or temporary_directory())
    data = order.get("data")
    links = data_links(Path(data), source) if data and os.path.isdir(data) else {}
    if order["is_sealed"]:
        files = sorted(path.relative_to(source) for path in source.rglob("*"))
    else:
        skipped = {working.resolve(), Path(data or working).resolve()}
        files = list(files_to_copy(source, skipped, order["max_megabytes"]))
    if common := sorted({Path(file.parts[0]) for file in files} & set(links)):
        raise OSError(f"both {source} and the data directory {data} have {common[0]}: rename or remove one of the two")
    remove_links_and_modules(working, files)
    copy(files, source, working)
    # In a sandbox, the data are read-only already.
    if links and not (order["is_sealed"] and is_read_only(order["data"])):
        mirror(links, working.resolve(), order["max_megabytes"])
    else:
        for name, target in links.items():
            link(working / name, target)
    os.chdir(working)
    # An app of the user's own runs from the copy, since it may save its model beside its code.
    code = source if order["is_sealed"] else working
    # Child processes import from there, too.
    os.environ["PYTHONSAFEPATH"] = "1"
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [str(code), os.environ.get("PYTHONPATH")]))
    return str(code / Path(program).relative_to(source))


def temporary_directory() -> str:
    """A directory that is removed when this process ends, even if it is killed: that closes the pipe."""
    path = tempfile.mkdtemp(prefix="byzsgd-")
    reading, _ = os.pipe()
    command = ["/bin/sh", "-c", 'read _; rm -rf "$0"', path]
    silent = subprocess.DEVNULL
    subprocess.Popen(command, stdin=reading, stdout=silent, stderr=silent, start_new_session=True)
    os.close(reading)
    # As deep as a worker's own, so that paths with .. do not lead to what all users of the host share.
    working = os.path.join(path, "nodes", "node", "output")
    os.makedirs(working)
    return working


def is_foreign(directory: Path) -> bool:
    """Whether a directory belongs to a tool, or has an environment, keys or runs."""
    is_cache = directory.name.startswith(".") and os.path.exists(directory / "CACHEDIR.TAG")
    if is_cache or directory.name in (".git", "__pycache__"):
        return True
    if directory.name == "runs":
        return any(directory.rglob("topology.yaml")) or any(directory.glob("*/nodes"))
    return any(glob.glob(f"{glob.escape(str(directory))}/{pattern}") for pattern in FOREIGN_PATTERNS)


def data_links(data: Path, source: Path) -> dict[Path, Path]:
    """The targets of the links, by their paths in the working directory. Data in `source` also keep their path."""
    data = data.resolve()
    if data == source.resolve():
        return {}
    links = {}
    for entry in data.iterdir():
        is_code = entry.name.endswith((*MODULE_SUFFIXES, *PROJECT_FILES)) or os.path.exists(entry / "__init__.py")
        is_private = entry.name.startswith(".") or entry.suffix == ".secret"
        if not (is_code or is_private or is_foreign(entry) or source.resolve().is_relative_to(entry)):
            links[Path(entry.name)] = entry
    places = [entry.relative_to(source) for entry in source.iterdir() if entry.resolve() == data]
    if data.is_relative_to(source.resolve()):
        places.append(data.relative_to(source.resolve()))
    return {**links, **dict.fromkeys(places, data)}


def link(path: Path, target: Path) -> None:
    set_aside(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.symlink_to(target)


def mirror(links: dict[Path, Path], working: Path, max_megabytes: int) -> None:
    """Shows the data in `working` as new directories with read-only links. A file that stays writable is copied."""
    root = read_only_root()
    linked = set()
    size = 0
    pending = [(working / name, target, {working}) for name, target in links.items()]
    while pending:
        path, source, ancestors = pending.pop()
        source = Path(os.path.realpath(source))
        target = root / source.relative_to("/")
        if source in ancestors:
            continue
        if os.path.isdir(source) and os.access(source, os.R_OK) and not is_linked_whole(target):
            if not path.is_dir():
                set_aside(path)
                path.mkdir(parents=True)
            entries = [entry for entry in source.iterdir() if not (os.path.isdir(entry) and is_foreign(entry))]
            pending += [(path / entry.name, entry, ancestors | {source}) for entry in entries]
        # A copy of a module would count as the app's own code.
        elif not (os.access(target, os.W_OK) and target.is_file()) or path.suffix in MODULE_SUFFIXES:
            link(path, target)
            linked.add(str(path))
        elif (size := size + source.stat().st_size) > max_megabytes * 1e6:
            raise OSError(
                "bubblewrap cannot protect the data on this host, so each worker gets a copy, which exceeds "
                f"launch.max_megabytes ({max_megabytes}) in {source.parent}: make the data read-only, "
                "with chmod -R a-w or, for root, with a read-only mount"
            )
        elif not (path.is_file() and filecmp.cmp(source, path)):
            set_aside(path)
            shutil.copy2(source, path)

    def copy_on_write(event: str, arguments: tuple[Any, ...]) -> None:
        """Replaces a link by a copy before Python opens it for writing, which would fail."""
        if event == "open" and arguments[2] & (os.O_WRONLY | os.O_RDWR) and not isinstance(arguments[0], int):
            directory, name = os.path.split(os.fsdecode(arguments[0]))
            path = os.path.join(os.path.realpath(directory), name)
            if path in linked and os.path.islink(path) and os.path.isfile(original := os.readlink(path)):
                os.unlink(path)
                shutil.copyfile(original, path)

    sys.addaudithook(copy_on_write)


def read_only_root() -> Path:
    """Mounts all files again, read-only and only for this process and its children. Returns where, or else /."""
    # The process that removes this directory starts first, so it does not see the mount.
    root = temporary_directory()
    command = ["bwrap", "--dev-bind", "/", "/", "--ro-bind", "/", root, "/bin/sh", "-c", "echo $$; read _"]
    pipes: dict[str, Any] = dict.fromkeys(["stdin", "stdout", "stderr"], subprocess.PIPE)
    with contextlib.suppress(OSError, ValueError), subprocess.Popen(command, **pipes) as helper:
        pid = int(cast(IO[bytes], helper.stdout).readline())
        # For root, bubblewrap makes no user namespace, so entering that fails.
        for kind in "user", "mnt":
            with open(f"/proc/{pid}/ns/{kind}") as namespace:
                ctypes.CDLL(None).setns(namespace.fileno(), 0)
    return Path(root if is_read_only(root) else "/")


def is_read_only(path: str | Path) -> bool:
    return bool(os.statvfs(path).f_flag & os.ST_RDONLY)


def is_linked_whole(directory: Path) -> bool:
    """Whether a directory is large and read-only, and has only plain files: a link could lead to a writable one."""
    are_plain = [entry.is_file(follow_symlinks=False) for entry in os.scandir(directory)]
    return len(are_plain) > MAX_MIRRORED_ENTRIES and all(are_plain) and is_read_only(directory)


def files_to_copy(source: Path, skipped: set[Path], max_megabytes: int) -> Iterator[Path]:
    """The relative paths of the files and directories of the user's own app, without those in `skipped`."""
    size = 0
    for parent, directories, names in os.walk(source, followlinks=True):
        here = Path(parent)
        # Links may form cycles.
        ancestors = {path.resolve() for path in (here, *here.parents)}
        targets = {name: (here / name).resolve() for name in directories if not is_foreign(here / name)}
        directories[:] = [name for name, target in targets.items() if target not in skipped and target not in ancestors]
        files = [name for name in names if os.path.isfile(here / name) and (here / name).resolve().suffix != ".secret"]
        size += sum((here / name).stat().st_size for name in files)
        if size > max_megabytes * 1e6:
            raise OSError(
                f"each worker gets a copy of {source}, which exceeds launch.max_megabytes ({max_megabytes}) in {here}: "
                "move the data out of it, and name their directory in data.path or with --data"
            )
        yield from ((here / name).relative_to(source) for name in directories + files if name != VERSIONS)


def remove_links_and_modules(working: Path, files: list[Path]) -> None:
    """A run directory may come from another person. It must neither direct writes elsewhere, nor supply code."""
    own = {working / file for file in files}
    for parent, directories, names in os.walk(working):
        for path in (Path(parent, name) for name in directories + names):
            is_module = path.suffix in MODULE_SUFFIXES and not path.is_dir()
            if path.is_symlink() or is_module and (path in own or path.parent.name == "__pycache__"):
                path.unlink()
            elif is_module:
                set_aside(path)


def copy(files: list[Path], source: Path, working: Path) -> None:
    """Copies what is missing, or has changed in `source`. Other files stay as the program has left them."""
    versions: dict[str, str] = {}
    with contextlib.suppress(OSError, TypeError, ValueError):
        versions.update(json.loads((working / VERSIONS).read_text()))
    for file in files:
        target = working / file
        if (source / file).is_dir():
            target.mkdir(exist_ok=True)
            continue
        contents = (source / file).read_bytes()
        # With the inode, the versions in a received run directory match nothing.
        version = f"{working.stat().st_ino} {hashlib.sha256(contents).hexdigest()}"
        if versions.get(str(file)) != version or not target.exists():
            set_aside(target)
            target.write_bytes(contents)
            target.chmod((source / file).stat().st_mode & 0o777 | 0o600)
            versions[str(file)] = version
    (working / VERSIONS).write_text(json.dumps(versions))


def set_aside(path: Path) -> None:
    """Renames what is in the way, so that nothing is lost."""
    if os.path.lexists(path):
        set_aside(Path(f"{path}~"))
        path.rename(f"{path}~")


def making_room(run: Callable[[], None], working: Path) -> None:
    """Runs a part of an app. If it has run in `working` before, and now cannot create a directory, it starts again."""
    for _ in range(MAX_OBSTACLES):
        try:
            return run()
        except FileExistsError as error:
            obstacle = Path(os.path.abspath(error.filename or "/"))
            if not obstacle.parent.resolve().is_relative_to(working):
                raise
            set_aside(obstacle)
    return run()
