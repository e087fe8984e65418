"""Lets one process of each host prepare data first, such as a download."""

from __future__ import annotations

import errno
import fcntl
import hashlib
import os
import socket
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from .sharing import is_same_user

_held: list[int] = []
# The sockets that replace locks. Children, which may load data, must not keep them.
_sockets: list[socket.socket] = []


def _close_sockets() -> None:
    for each in _sockets:
        each.close()


os.register_at_fork(after_in_child=_close_sockets)


def in_turn(subject: str, prepare: Callable[[], Any]) -> Any:
    """Calls `prepare`, and returns its result.

    On each host, the first process of this program calls it alone. The others call it together afterwards, and find
    what it has downloaded or unpacked. Calls with different subjects do not wait for each other.
    """
    name = hashlib.sha256(f"{os.path.abspath(sys.argv[0])} {subject}".encode()).hexdigest()[:16]
    directory = os.path.join(tempfile.gettempdir(), f"byzsgd-turns-{os.getuid()}")
    try:
        os.makedirs(directory, mode=0o700, exist_ok=True)
        if os.lstat(directory).st_uid != os.getuid():
            raise PermissionError(f"{directory} belongs to another user")
        gate, prepared = [
            os.open(
                os.path.join(directory, f"{name}.{kind}"), os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600
            )
            for kind in ("gate", "prepared")
        ]
        # Held during the preparation. The lock is released when the process ends in any way, and children, which may
        # load data, do not inherit it.
        fcntl.lockf(gate, fcntl.LOCK_EX)
    except OSError:
        gate = None
    if gate is None:
        return _in_turn_without_locks(f"\0byzsgd-turns-{os.getuid()}-{name}", prepare)
    is_first = True
    try:
        fcntl.lockf(prepared, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, PermissionError):
        is_first = False
    try:
        result = prepare() if is_first else None
        # From now on, processes share this lock. While one holds it, the data are prepared, and new processes need not
        # wait.
        fcntl.lockf(prepared, fcntl.LOCK_SH)
        _held.append(prepared)
    finally:
        os.close(gate)
    return result if is_first else prepare()


def _in_turn_without_locks(name: str, prepare: Callable[[], Any]) -> Any:
    """As `in_turn`, with sockets that have no file.

    Only one process can listen at a name, and the name is free when that process ends.
    """
    try:
        while not (gate := _listen(f"{name}.gate")):
            _await_release(f"{name}.gate")
    except OSError as error:
        print(
            f"cannot take turns: {error}; nodes of this host may prepare their data at the same time", file=sys.stderr
        )
        return prepare()
    with gate:
        if prepared := _listen(f"{name}.prepared"):
            try:
                return prepare()
            except BaseException:
                prepared.close()
                raise
    return prepare()


def _listen(address: str) -> socket.socket | None:
    """A socket that listens at `address`; None if another one does."""
    own = socket.socket(socket.AF_UNIX)
    try:
        own.bind(address)
    except OSError as error:
        own.close()
        if error.errno != errno.EADDRINUSE:
            raise
        return None
    own.listen(1000)
    _sockets.append(own)
    return own


def _await_release(address: str) -> None:
    """Waits until the socket at `address` is closed. It accepts no connection, so the kernel then resets this one."""
    with socket.socket(socket.AF_UNIX) as waiting:
        try:
            waiting.connect(address)
            if not is_same_user(waiting):
                raise PermissionError(f"another user listens at @{address[1:]}")
            waiting.recv(1)
        except ConnectionError:
            time.sleep(0.05)
