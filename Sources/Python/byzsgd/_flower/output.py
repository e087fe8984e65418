"""Where an app prints, and how an error ends it."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Iterator
from typing import NoReturn

import flwr

from .._errors import ProgramError, UnsupportedError, annotate
from .._node.bridge import Bridge, NodeGone
from .._versions import SUPPORTED

_NODE_OUTPUT = os.dup(2)

# Gets a fatal error in the client's process, which has no connection to the node.
report: Callable[[BaseException], None] | None = None


class ClientError(ProgramError):
    """The app's code has failed in the client's process."""

    def __init__(self, message: str, traceback: str, is_os_error: bool = False) -> None:
        super().__init__(message)
        self.traceback = traceback
        self.is_os_error = is_os_error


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
        if isinstance(error, ClientError):
            print(error.traceback, end="", file=sys.stderr, flush=True)
        (report or Bridge.open().fail)(with_known_cause(error))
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


def with_known_cause(error: BaseException) -> BaseException:
    if _is_missing_in_flower(error):
        return UnsupportedError(
            f"the app was written for another version of Flower than {flwr.__version__}: {error}. Install its "
            f"version if that is within '{SUPPORTED['flwr'].requirement('flwr')}', or else update the app"
        )
    text = str(error).replace(os.getcwd(), "")
    if isinstance(error, OSError) and ("../" in text or f"{os.path.dirname(os.getcwd())}/" in text):
        annotate(
            error,
            "The app runs in a copy of its directory, so it does not reach what is beside the original. Name its data "
            "in data.path or with --data, and read them from the working directory, where their entries appear",
        )
    return error


def _is_missing_in_flower(error: BaseException) -> bool:
    if isinstance(error, ImportError):
        return (error.name or "").startswith("flwr.")
    return isinstance(error, AttributeError) and str(error).startswith(("module 'flwr.", "module 'flwr'"))
