"""A socket with a JSON object on each line. This module imports no other of the package."""

from __future__ import annotations

import io
import json
import os
import socket
from typing import Any

# The fields of a request that can be files, in the order in which their descriptors precede it.
FILE_FIELDS = "parameters", "result"
ATTACHED = "attached"


class Channel:
    """One end of such a socket. A vector on the disk travels as a descriptor, and is an open file in the message."""

    def __init__(self, connection: socket.socket) -> None:
        self.socket = connection
        self._received = b""

    def fileno(self) -> int:
        return self.socket.fileno()

    def send(self, message: dict[str, Any]) -> None:
        attached = [name for name in FILE_FIELDS if isinstance(message.get(name), io.FileIO)]
        for name in attached:
            socket.send_fds(self.socket, [b" "], [message[name].fileno()])
        self.socket.sendall(json.dumps({**message, **dict.fromkeys(attached, ATTACHED)}).encode() + b"\n")

    def receive(self) -> dict[str, Any] | None:
        """The next object; None if the peer has ended."""
        files = []
        while b"\n" not in self._received:
            try:
                data, descriptors, _, _ = socket.recv_fds(self.socket, 1 << 16, 1)
            except ConnectionError:
                return None
            if not data:
                return None
            self._received += data
            for descriptor in descriptors:
                os.set_inheritable(descriptor, False)
                files.append(io.FileIO(descriptor, "r+"))
        line, _, self._received = self._received.partition(b"\n")
        message = json.loads(line)
        return {**message, **dict(zip([name for name in FILE_FIELDS if message.get(name) == ATTACHED], files))}
