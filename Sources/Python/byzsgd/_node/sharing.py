"""Lets one process serve all workers of a host (`model.process: host`).

Each node still starts a process. The first one listens on a socket, and runs the program. Each later one passes it the
connection to its node, and then only waits. This module imports no other of the package, so that a waiting process
needs little memory.
"""

from __future__ import annotations

import errno
import hashlib
import os
import select
import socket
import struct
import sys
import time
from typing import NoReturn


def is_same_user(connection: socket.socket) -> bool:
    """Whether the peer has this process's user. All users can reach a socket that has no file."""
    _, user, _ = struct.unpack("iII", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return user == os.geteuid()


def restart() -> NoReturn:
    """Ends this process so that its node starts another one, without logging a failure."""
    os._exit(os.EX_TEMPFAIL)


def listen_or_hand_over(key: str) -> socket.socket | None:
    """Returns a listening socket if this is the first process with `key`, or None if it cannot share.

    In later processes, it never returns.
    """
    address = "\0byzsgd-" + hashlib.sha256(os.fsencode(f"{os.geteuid()} {key}")).hexdigest()
    for _ in range(100):
        own = socket.socket(socket.AF_UNIX)
        try:
            own.bind(address)
            own.listen(1000)
            return own
        except OSError as error:
            if error.errno != errno.EADDRINUSE:
                break
        with own:
            try:
                own.connect(address)
                if not is_same_user(own):
                    break
                socket.send_fds(own, [b"node"], [0, 1, 2])
            except ConnectionError:
                # The first process does not listen yet, or has just ended.
                time.sleep(0.05)
                continue
            poll = select.poll()
            for end in own, 0:
                poll.register(end, select.POLLRDHUP)
            poll.poll()
            restart()
    print("cannot reach the Python process of this host's other workers, so this worker has its own", file=sys.stderr)
    return None


def accept(listener: socket.socket) -> tuple[socket.socket, list[int]] | None:
    """The connection to a waiting process, and the descriptors of its node's socket, memory and log.

    None for any other peer.
    """
    waiting, _ = listener.accept()
    descriptors = socket.recv_fds(waiting, 4, 3)[1] if is_same_user(waiting) else []
    if len(descriptors) != 3:
        waiting.close()
        return None
    for each in descriptors:
        os.set_inheritable(each, False)
    return waiting, descriptors
