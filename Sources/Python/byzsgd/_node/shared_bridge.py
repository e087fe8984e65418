"""The connections of a process that serves all workers of a host."""

from __future__ import annotations

import contextlib
import mmap
import os
import select
import socket
from typing import Any

from . import sharing
from .arrays import map_memory
from .bridge import Bridge, Connection, NodeGone

MAP_FIXED = 0x10
# At the end of a run, the process waits so long for a further request of another node.
LAST_WAIT_SECONDS = 2


class SharedBridge(Bridge):
    """Serves its own node, and in turns those whose processes connect to `listener`."""

    # Workers take turns after each gradient, so that they finish a step together.
    may_descend = False

    def __init__(self, listener: socket.socket) -> None:
        self._listener = listener
        self._queue = []
        # The own node's request with the final model. That node ends this process after the answer, so it comes last.
        self._last_request: dict[str, Any] | None = None
        super().__init__()
        self._own = self.node
        self._queue = [self.node]
        # By connection: the descriptor of the node's log, and the socket on which the node's process waits for the end
        # of this one.
        self._logs = {self.node: os.dup(2)}
        self._waiting: dict[Connection, socket.socket] = {}
        os.register_at_fork(after_in_child=self._close_in_child)

    def _close_in_child(self) -> None:
        for each in self._listener, *self._waiting.values():
            each.close()

    def receive(self) -> dict[str, Any]:
        if not self._queue:
            return super().receive()
        while True:
            timeout = LAST_WAIT_SECONDS if len(self._queue) > 1 else 0
            sockets = [self._listener, *(node.socket for node in self._queue)]
            ready = select.select(sockets, [], [], timeout if self._last_request else None)[0]
            if not ready and (last := self._last_request):
                self._last_request = None
                self.node = self._own
                return self._begin(last)
            if self._listener in ready:
                self._accept()
                continue
            # The node that was served longest ago comes first.
            self.node = next(node for node in self._queue if node.socket in ready)
            self._queue.remove(self.node)
            try:
                request = super().receive()
            except NodeGone:
                if self.node is self._own:
                    raise NodeGone from None
                self._close(self.node)
                continue
            self._queue.append(self.node)
            if "task" not in request:
                self.answer(self._description)
            elif request["task"] == "finish" and self.node is self._own:
                self._last_request = request
            else:
                return self._begin(request)

    def _begin(self, request: dict[str, Any]) -> dict[str, Any]:
        """Directs the output to the present node's log, and returns its request with more threads."""
        for output in 1, 2:
            os.dup2(self._logs[self.node], output)
        # The other workers do not use their cores meanwhile.
        return {**request, "threads": min(request.get("threads", 1) * len(self._queue), len(os.sched_getaffinity(0)))}

    def answer(self, answer: dict[str, Any]) -> None:
        # `receive` notices that the node has ended.
        with contextlib.suppress(ConnectionError):
            super().answer(answer)

    def fail(self, error: BaseException, continues: bool = False) -> None:
        """Only the node whose task has failed gets the error. The others restart the program, with their states."""
        super().fail(error)
        sharing.restart()

    def _accept(self) -> None:
        if accepted := sharing.accept(self._listener):
            waiting, (requests, memory, log) = accepted
            node = Connection(socket.socket(fileno=requests), memory)
            self._queue.append(node)
            self._logs[node] = log
            self._waiting[node] = waiting

    def _close(self, node: Connection) -> None:
        for each in node.socket, self._waiting.pop(node):
            each.close()
        # Empty pages replace the node's memory, since the program may still have views of it.
        for vector in node.vectors.values():
            map_memory(
                -1, vector.flat.nbytes, 0, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | MAP_FIXED, vector.flat.ctypes.data
            )
        os.close(node.memory)
        os.close(self._logs.pop(node))
