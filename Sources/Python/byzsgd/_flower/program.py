"""Starts an app for a node."""

from __future__ import annotations

import os
import sys
from typing import Any

from .._node.bridge import Bridge
from .._versions import check_version
from .settings import Settings


def serve(bridge: Bridge, directory: str, arguments: list[str], workspace: dict[str, Any]) -> None:
    """Runs the app in `directory`. `workspace` has the fields of `Workspace` in Swift."""
    import flwr

    check_version(flwr)
    from . import legacy, observation, output
    from .project import Project
    from .scripts import ScriptPair, SimulationScript
    from .site import Site

    settings = Settings(directory, arguments, workspace)
    # Libraries of the app may read them.
    del sys.argv[1:]
    # A plot's window would block the app.
    os.environ.setdefault("MPLBACKEND", "agg")
    # Only a worker's own process has results, and others would print those of invented replies.
    if log := workspace.get("log") if "output" in workspace else os.devnull:
        output.print_to(log)
    with output.fatal_errors():
        kind = ScriptPair if settings.client else SimulationScript if settings.server else Project
        app = kind(settings)
        site = Site(bridge, app)
        observation.install(site)
        legacy.install(site)
        site.run(app.run_server)
