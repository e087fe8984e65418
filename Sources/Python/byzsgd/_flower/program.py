"""Starts an app for a node."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Iterator

from .._errors import some, warn
from .._node.bridge import Bridge
from .._versions import check_version
from .project import Project
from .workspace import Workspace


def serve(bridge: Bridge, path: str, arguments: list[str]) -> None:
    """Runs the app whose `pyproject.toml` is at `path`. `FlowerSite` in Swift explains the fields of `bridge.app`."""
    import flwr

    check_version(flwr)
    from .site import Site

    project = Project(path, arguments)
    # Libraries of the app may read them.
    del sys.argv[1:]
    output = bridge.app.get("output")
    workspace = Workspace(output, bridge.app["data"], project.directory, bridge.app["files"])
    # Child processes import from the app's directory, whose modules the user has read, and not from the working one.
    os.environ["PYTHONSAFEPATH"] = "1"
    os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [project.directory, os.environ.get("PYTHONPATH")]))
    # Only a worker's own process has results, and others would print those of invented replies.
    with printing_to(bridge.app.get("log") if output else os.devnull):
        site = Site(bridge, project, workspace)
        site.run(bridge.app["workers"])
        if changed := workspace.close():
            warn(
                f"{some(changed)} changed during the run, and is too large for a copy at each worker: if the app "
                "writes it, all workers of a host overwrite each other, so move it away before a run"
            )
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
