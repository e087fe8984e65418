"""Starts an app for a node."""

from __future__ import annotations

import importlib.util
import os
import sys
from types import ModuleType
from typing import Any

from .._node.bridge import Bridge
from .._versions import check_version
from .settings import Settings


def serve(bridge: Bridge, directory: str, arguments: list[str], workspace: dict[str, Any]) -> None:
    """Runs the app in `directory`. `workspace` has the fields of `Workspace` in Swift."""
    check_version(import_flower())
    from . import grid, legacy, metrics, observation, output
    from .process import ClientProcess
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
        metrics.name_metrics(settings.metric_names)
        kind = ScriptPair if settings.client else SimulationScript if settings.server else Project
        app = kind(settings)
    grid.set_identity()
    client = ClientProcess(app.run_client, (settings.secret or bridge.seed, settings.random_stream))
    with output.fatal_errors():
        site = Site(bridge, app, client)
        observation.install(site)
        legacy.install(site)
        site.run(app.run_server)


def import_flower() -> ModuleType:
    """Leaves `flwr.simulation` empty, which would load TensorFlow and Ray if they are installed."""
    simulation = ModuleType("flwr.simulation")
    spec = importlib.util.find_spec("flwr")
    simulation.__path__ = [f"{path}/simulation" for path in spec and spec.submodule_search_locations or []]
    vars(simulation).update(app=simulation, start_simulation=None, run_simulation=None)
    sys.modules["flwr.simulation"] = simulation
    sys.modules["flwr.simulation.app"] = simulation
    import flwr

    flwr.simulation = simulation
    return flwr
