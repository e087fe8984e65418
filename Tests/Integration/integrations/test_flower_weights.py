"""Sites that trust each other get the model of Flower's FedAvg, although a server lies."""

import contextlib
import os
import subprocess
import sys

import numpy as np
import pytest
from flower_project import Project, free_port

NODES = """
servers: {count: 5, byzantine: 1}
workers: {count: 4, byzantine: 0}
quorum: {start_grace_ms: 120000}
faults: {server-4: reversed}
"""


@pytest.fixture(scope="module")
def model_of_flower(tmp_path_factory):
    """That of Flower's own server and four clients, which talk over gRPC."""
    app = Project(tmp_path_factory.mktemp("flower"), "flower_sizes").path / "app"
    address = f"127.0.0.1:{free_port()}"
    environment = {"PATH": os.environ["PATH"], "HOME": str(app), "FLWR_TELEMETRY_ENABLED": "0"}
    with contextlib.ExitStack() as stack:

        def start(*arguments, **options):
            process = subprocess.Popen([sys.executable, *arguments], cwd=app, env=environment, **options)
            stack.enter_context(process)
            stack.callback(process.kill)
            return process

        server = start("server.py", address, stderr=subprocess.PIPE, text=True)
        assert any("[ROUND 1]" in line for line in server.stderr)
        for site in range(4):
            start("client.py", address, f"{site}")
        _, log = server.communicate(timeout=300)
    assert log.count("received 4 results and 0 failures") == 3
    return np.load(app / "final.npy")


@pytest.mark.parametrize("kind, command", [("messages", "simulate"), ("legacy", "simulate"), ("scripts", "launch")])
def test_unequal_sites_get_the_model_of_flower(tmp_path, model_of_flower, kind, command):
    project = Project(tmp_path, "flower_sizes")
    project.edit("pyproject.toml", "messages", kind)
    project.write(NODES, model=', server: server.py none, client: "client.py none {index}"' * (kind == "scripts"))
    printed = project.run(command)
    for worker in range(4):
        np.testing.assert_allclose(np.load(project.output(worker) / "final.npy"), model_of_flower, rtol=0, atol=1e-5)
    assert "any site with a worker controls the model" in printed
    assert "is 0, so it sends no change" in printed
    assert "identical updates" not in printed


def test_weights_are_not_rounded(tmp_path, model_of_flower):
    project = Project(tmp_path, "flower_sizes")
    project.write(NODES)
    project.run("launch", "--set", "training.precision=int8")
    model = np.load(project.output() / "final.npy")
    np.testing.assert_allclose(model[:2], model_of_flower[:2], rtol=0, atol=0.01)
    np.testing.assert_allclose(model[2:], model_of_flower[2:], rtol=0, atol=1e-5)
