"""Lets one process of each host prepare data first, such as a download."""

from __future__ import annotations

import fcntl
import hashlib
import os
import sys
import tempfile
from collections.abc import Callable
from typing import Any

_held: list[int] = []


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
    except OSError as error:
        print(
            f"cannot take turns: {error}; nodes of this host may prepare their data at the same time", file=sys.stderr
        )
        gate = None
    if gate is None:
        return prepare()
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
