"""The `Grid` through which a `ServerApp` believes to reach all sites."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterable
from types import SimpleNamespace
from typing import Any, NoReturn

from flwr.app import Message, RecordDict
from flwr.serverapp import Grid

from .._errors import UnsupportedError, warn

RUN_ID = 1
# Flower's server has this id.
SERVER_ID = 1
# Flower's strategies wait for at least so many nodes by default.
MIN_NODES = 2
MAX_NODES = 4096


def node_id(worker: int) -> int:
    """The id that Flower's messages have for the worker with this index."""
    return SERVER_ID + 1 + worker


class Abort(BaseException):
    """Carries an error, its cause, through a ServerApp that might catch it."""


class SiteGrid(Grid):
    """Has a node for each of the `workers`, and passes all messages to `exchange`, which returns the replies."""

    def __init__(self, workers: int, exchange: Callable[[list[Message]], list[Message]]) -> None:
        self._count = max(workers, MIN_NODES)
        self._exchange = exchange
        # When the app has asked for the nodes, since its last message.
        self._asked: list[float] = []
        # Newer versions refuse to make a message without these, and have no public way to set them.
        with contextlib.suppress(ImportError):
            from flwr.supercore.task_identity import TaskIdentity

            TaskIdentity.task_id = 1
            TaskIdentity.run_id = RUN_ID
            TaskIdentity.node_id = SERVER_ID

    def get_node_ids(self) -> list[int]:
        # A strategy with too few nodes asks again every second, for ever.
        self._asked.append(time.monotonic())
        if len(self._asked) > 2 and self._asked[-1] - self._asked[-2] > 0.05:
            if self._count >= MAX_NODES:
                raise Abort from UnsupportedError(f"the strategy waits for more than {MAX_NODES} nodes")
            self._count *= 2
            warn("the strategy waits for more nodes than the run has workers, so it is told that there are enough")
        return [node_id(index) for index in range(self._count)]

    def send_and_receive(self, messages: Iterable[Message], *, timeout: float | None = None) -> list[Message]:
        """Ignores `timeout`, since the servers decide how long a round waits."""
        listed = list(messages)
        self._asked = []
        try:
            return self._exchange(listed) if listed else []
        except Exception as error:
            raise Abort from error

    def create_message(
        self, content: RecordDict, message_type: str, dst_node_id: int, group_id: str, ttl: float | None = None
    ) -> Message:
        return Message(content, dst_node_id, message_type, ttl=ttl, group_id=group_id)

    def push_messages(self, messages: Iterable[Message]) -> NoReturn:
        raise Abort from UnsupportedError("the ServerApp pushes and pulls messages: use grid.send_and_receive instead")

    pull_messages = push_messages

    def set_run(self, run: Any) -> None:
        pass

    @property
    def run(self) -> Any:
        return SimpleNamespace(run_id=RUN_ID)
