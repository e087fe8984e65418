"""Warnings that only a private worker's own site may see.

Servers can choose weights that cause them. So they must not reach the node's log, metrics or summary, which a launcher
on another host fetches.
"""

from __future__ import annotations

import contextlib
import os

from .._errors import log
from .._node.messages import GradientRequest

# It names the command if the operator reads this process's standard error. Under a launcher, that is the node's log.
TERMINAL_VARIABLE = "BYZSGD_TERMINAL"


def is_try(request: GradientRequest) -> bool:
    """Whether `byzsgd try` or the trial of `byzsgd accept` runs the program. No peer sees what happens then."""
    is_alone = "session" in request.privacy or request.privacy["is_trial"]
    return is_alone and os.environ.get(TERMINAL_VARIABLE) == "try"


def has_terminal(request: GradientRequest) -> bool:
    """Whether standard error goes to the operator, as in a simulation, and not to a file of the run."""
    return "session" in request.privacy or os.environ.get(TERMINAL_VARIABLE) == "node"


def warn_site(request: GradientRequest, message: str) -> None:
    """Prints a line, or leaves it in the state directory, from where a launcher on this host prints it."""
    if has_terminal(request):
        log(f"warning: worker-{request.worker.index}: {message}")
    elif request.state:

        def opener(name: str, flags: int) -> int:
            return os.open(name, flags | os.O_NOFOLLOW | os.O_NONBLOCK, 0o600)

        # An error would show in the exit status.
        with contextlib.suppress(OSError), open(f"{request.state}/warnings.txt", "a", opener=opener) as file:
            print(message, file=file)
