"""The node's requests, with their models as an app's arrays."""

from __future__ import annotations

import math
import time
from typing import NoReturn

from .._errors import ProgramError
from .._node.bridge import Bridge
from .._node.messages import GradientRequest
from .arrays import Arrays, Layout


class Node:
    """Describes the `initial` model to the node, and waits for a worker's request. At a server, that never comes.

    Attributes:
        request: The request that is to be answered.
        model: The global model in it.
    """

    def __init__(self, bridge: Bridge, layout: Layout, initial: Arrays) -> None:
        self.bridge = bridge
        self.layout = layout
        self._requests = bridge.requests(layout.description(initial))
        self.advance()

    def advance(self) -> None:
        """Waits for the next request."""
        request = next(self._requests)
        assert isinstance(request, GradientRequest)
        if request.poison:
            raise ProgramError(f"the fault {request.poison.kind} needs the examples, which only the app knows")
        self.request = request
        self._received = time.monotonic()
        self.model = self.layout.read(request.parameters)

    @property
    def used_time_share(self) -> float:
        """The share of the request's time limit that has passed."""
        return 1000 * (time.monotonic() - self._received) / (self.request.limit_milliseconds or math.inf)

    def serve_without_app(self) -> NoReturn:
        """Goes on to tell the initial model, until the node ends this process."""
        self.advance()
        raise AssertionError("a worker's rounds need a new process")
