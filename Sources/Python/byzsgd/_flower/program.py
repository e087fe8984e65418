"""Starts an app for a node."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator
from typing import Any

from .._node.bridge import Bridge
from .._versions import check_version
from .project import Project


def serve(bridge: Bridge, path: str, arguments: list[str], workspace: dict[str, Any]) -> None:
    """Runs the app whose `pyproject.toml` is at `path`."""
    import flwr

    check_version(flwr)
    from .site import Site

    project = Project(path, arguments)
    # Libraries of the app may read them.
    del sys.argv[1:]
    # Only a worker's own process has results, and others would print those of invented replies.
    with printing_to(workspace.get("log") if "output" in workspace else os.devnull):
        site = Site(bridge, project)
        site.run(workspace["workers"])
        site.end()


@contextlib.contextmanager
def printing_to(path: str | None) -> Iterator[None]:
    """Appends all output to a file; with None, it stays where it is."""
    if path is None:
        yield
        return
    previous = os.dup(2)
    with open(path, "ab") as file:
        redirect(file.fileno())
    try:
        yield
    finally:
        redirect(previous)
        os.close(previous)


def redirect(descriptor: int) -> None:
    for stream in sys.stdout, sys.stderr:
        stream.flush()
    os.dup2(descriptor, 1)
    os.dup2(descriptor, 2)
