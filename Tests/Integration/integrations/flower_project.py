"""Runs commands on a copy of a Flower app."""

import json
import os
import re
import shutil
import socket
import subprocess
import sys
from pathlib import Path

import flwr
import numpy as np

sys.path.append(str(Path(__file__).parents[1] / "python"))
from proposals import exchange_keys  # noqa: E402

HERE = Path(__file__).parent
VERSION = tuple(map(int, flwr.__version__.split(".")[:2]))

TRUSTED = """
training: {aggregation: fedavg}
servers: {count: 1, byzantine: 0}
workers: {count: 3, byzantine: 0}
"""
# The field of a model with which workers get their partition even if they have data of their own.
PARTITIONED = ", node_config: {partition-id: '{index}', num-partitions: '{count}'}"


class Project:
    """A directory with a copy of the app in `app`, and with the topology `run.yaml`."""

    def __init__(self, path, app="flower_app"):
        self.path = path
        shutil.copytree(HERE / app, path / "app")

    def write(self, rest=TRUSTED, model="", **config):
        run_config = f", run_config: {json.dumps(config)}" if config else ""
        text = f"model: {{flower: app{run_config}{model}}}\n{rest}"
        (self.path / "run.yaml").write_text(text)

    def byzsgd(self, *arguments, status=0, errors=subprocess.PIPE):
        """Returns all that the command prints."""
        environment = {**os.environ, "XDG_STATE_HOME": str(self.path / ".state")}
        command = [sys.executable, "-m", "byzsgd", *map(str, arguments)]
        result = subprocess.run(
            command, cwd=self.path, env=environment, stdout=subprocess.PIPE, stderr=errors, text=True
        )
        result.stderr = result.stderr or ""
        logs = "".join(path.read_text()[-1500:] for path in self.path.glob("**/run/nodes/*/log.txt"))
        assert result.returncode == status, result.stdout[-3000:] + result.stderr[-3000:] + logs
        if arguments[0] == "manifests":
            return result.stderr + result.stdout
        # A summary wraps its sentences.
        return result.stderr + re.sub(r"\n {4}(?=\S)", " ", result.stdout)

    def edit(self, name, old, new):
        path = self.path / "app" / name
        assert old in path.read_text()
        path.write_text(path.read_text().replace(old, new))

    def fake_ssh(self):
        """A program that runs the command of ssh on this host."""
        ssh = self.path / "ssh"
        ssh.write_text(
            f'#!/bin/sh\nwhile [ "$1" != -- ]; do shift; done\n'
            f'export HOME="{self.path}/.host"\nmkdir -p "$HOME" && cd "$HOME" && exec sh -c "$3"\n'
        )
        ssh.chmod(0o700)
        return ssh

    def run(self, command, *options, directory="run", status=0):
        return self.byzsgd(command, "run.yaml", "--run-directory", directory, *options, status=status)

    def accept(self, *options):
        """Proposes `run.yaml`, and accepts it as the site alpha. Its run directory is `runs/run`."""
        (self.path / "data").mkdir()
        self.byzsgd("describe", "run.yaml", "--code", "app")
        proposal = self.path / "run.proposal"
        command = exchange_keys(lambda command: self.byzsgd(*command.split()), "run.yaml --code app", proposal, "alpha")
        return self.byzsgd(*command.split(), *options)

    def output(self, worker=0, directory="run"):
        return self.path / directory / f"nodes/worker-{worker}/output"

    def model(self, worker=0, directory="run"):
        return dict(np.load(self.output(worker, directory) / "final.npz"))

    def rounds(self, worker=0, directory="run"):
        """The rounds that `context.state` remembers at the end."""
        return json.loads((self.output(worker, directory) / "rounds.json").read_text())

    def summary(self):
        return json.loads((self.path / "run/summary.json").read_text())

    def model_of_flower(self, **config):
        directory = shutil.copytree(HERE / "flower_app", self.path / "alone")
        subprocess.run([sys.executable, HERE / "flower_alone.py", "3", json.dumps(config)], cwd=directory, check=True)
        return dict(np.load(directory / "final.npz"))


def free_port():
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return listener.getsockname()[1]
