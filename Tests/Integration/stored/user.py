"""A user who works in one directory, and has an account of their own."""

import hashlib
import json
import os
import subprocess
from pathlib import Path


class User:
    def __init__(self, home, program):
        self.home = Path(home)
        self.program = program
        self.environment = {**os.environ, "XDG_STATE_HOME": str(home / "account")}

    def start(self, command, at="."):
        """Starts the program with the words of `command`, in the subdirectory `at`."""
        pipes = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
        arguments = [self.program, *command.split()]
        return subprocess.Popen(arguments, cwd=self.home / at, env=self.environment, text=True, **pipes)

    def finish(self, process, status=0):
        """Waits for that exit status, and returns the standard output."""
        try:
            output, errors = process.communicate(timeout=300)
        finally:
            process.kill()
        assert process.returncode == status, f"{process.args}: {output}{errors}"
        return output

    def run(self, command, at=".", status=0):
        return self.finish(self.start(command, at), status)

    def run_nodes(self, nodes, options):
        """Starts `nodes` without a launcher."""
        for process in [self.start(f"node {node} {options}") for node in nodes]:
            self.finish(process)

    def accept(self, proposal, options):
        """Accepts a proposal in the subdirectory `hospital`."""
        fingerprint = hashlib.sha256((self.home / proposal).read_bytes()).hexdigest()
        self.run(f"accept ../{proposal} --yes {fingerprint} --compared --no-trial {options}", at="hospital")

    def write(self, name, text):
        (self.home / name).parent.mkdir(parents=True, exist_ok=True)
        (self.home / name).write_text(text)

    def read(self, name):
        return (self.home / name).read_text()

    def json(self, name):
        return json.loads(self.read(name))
