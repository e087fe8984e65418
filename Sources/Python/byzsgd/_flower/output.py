"""Where an app prints, and how an error ends it."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from typing import NoReturn

import flwr

from .._errors import UnsupportedError
from .._node.bridge import Bridge, NodeGone
from .._versions import SUPPORTED

_NODE_OUTPUT = os.dup(2)


def print_to(path: str) -> None:
    """Appends all further output to a file, except for the traceback of a fatal error."""
    with open(path, "ab") as file:
        _redirect(file.fileno())


def _redirect(descriptor: int) -> None:
    for stream in sys.stdout, sys.stderr:
        # The app may have closed or replaced them.
        with contextlib.suppress(AttributeError, ValueError):
            stream.flush()
    os.dup2(descriptor, 1)
    os.dup2(descriptor, 2)


def end_with(error: BaseException) -> NoReturn:
    """Reports an error to the node, and ends the process at once, since the app might catch an exception."""
    try:
        _redirect(_NODE_OUTPUT)
        sys.stderr = sys.__stderr__
        if _is_missing_in_flower(error):
            error = UnsupportedError(
                f"the app was written for another version of Flower than {flwr.__version__}: {error}. Install its "
                f"version if that is within '{SUPPORTED['flwr'].requirement('flwr')}', or else update the app"
            )
        Bridge.open().fail(error)
    finally:
        os._exit(1)


def refuse(reason: str) -> NoReturn:
    end_with(UnsupportedError(reason))


@contextlib.contextmanager
def fatal_errors() -> Iterator[None]:
    """Passes any exception to `end_with`."""
    try:
        yield
    except NodeGone:
        os._exit(0)
    # Older versions of Flower do not derive their errors from Exception.
    except BaseException as error:
        end_with(error)


def _is_missing_in_flower(error: BaseException) -> bool:
    if isinstance(error, ImportError):
        return (error.name or "").startswith("flwr.")
    return isinstance(error, AttributeError) and str(error).startswith(("module 'flwr.", "module 'flwr'"))
