"""Stores a sample of all that a release writes, and what that release reads from it.

    python3 Tests/Integration/stored/make.py NAME EXECUTABLE

writes samples/NAME.tar.xz. Run it with a Python that has PyTorch and Opacus.
"""

import os
import shutil
import sys
import tempfile
from pathlib import Path

from archive import SAMPLES, pack, secret_of
from user import User

NODES = [f"{role}-{index}" for role in ("server", "worker") for index in range(4)]
COUNTED = "servers: {count: 4, byzantine: 1}\nworkers: {count: 4, byzantine: 1}\n"
SITE_RUN = "hospital/runs/study"
LOGISTIC = "model: {analytic: logistic, dimension: 3}\n"

MEAN = """
import byzsgd
import numpy as np

for task in byzsgd.tasks({"mean": np.zeros(2)}):
    distance = task.parameters["mean"] - [1, -1]
    if task.gradient:
        task.gradient["mean"] = distance + task.random.normal(0, 0.2, 2)
    task.answer((distance**2).sum())
"""

CLASSIFIER = """
import byzsgd
import torch

def network():
    return torch.nn.Linear(2, 2)

def points(seed):
    features = torch.randn(150, 2, generator=torch.Generator().manual_seed(seed))
    return features, (features.sum(1) > 0).long()

if __name__ == "__main__":
    byzsgd.train(
        network, torch.nn.CrossEntropyLoss(), data=lambda _: points(1), test=lambda _: points(2),
        optimizer=lambda weights: torch.optim.Adam(weights, 0.1))
"""


class Maker(User):
    """Has a method for each of `KINDS`. What the release has read is in the directory `expected`."""

    KINDS = (
        "launched",
        "simulated",
        "interrupted",
        "by_hand",
        "site",
        "interrupted_site",
        "optimizer",
        "private",
        "sweep",
    )
    FAULTS = "worker-0: 'pause:step=2,ms=20', worker-1: 'slow:step=2,for_ms=30', server-1: 'drop:step=1,for_ms=20'"

    def __init__(self, home, program, name):
        super().__init__(home, program)
        self.name = name
        (home / "expected").mkdir(parents=True)

    def listed_nodes(self, fields=""):
        socket = f"ipc://@byzsgd-sample-{self.name}-{self.home.name}"
        servers = [f"{{id: {node}, address: '{socket}-{node}'{fields}}}" for node in NODES[:4]]
        workers = [f"{{id: {node}{fields}}}" for node in NODES[4:]]
        groups = {"servers": servers, "workers": workers}
        return "".join(
            f"{role}:\n  byzantine: 1\n  nodes:\n" + "".join(f"    - {node}\n" for node in nodes)
            for role, nodes in groups.items()
        )

    def make_keys(self, directory="keys"):
        """Lets the release write the files of all keys, and replaces their secrets."""
        for node in NODES:
            self.run(f"keys --node {node} --keys fresh")
            content = (self.home / f"fresh/{node}.secret").read_bytes()
            key, _, marks = content.partition(b"\n")
            (self.home / directory).mkdir(0o700, parents=True, exist_ok=True)
            file = self.home / directory / f"{node}.secret"
            file.touch(0o600)
            file.write_bytes(key[:-40] + secret_of(node) + b"\n" + marks)
            if marks:
                shutil.move(self.home / f"fresh/{node}.signed", self.home / directory)
        shutil.rmtree(self.home / "fresh")

    def record(self, run="run", is_certified=False):
        shutil.rmtree(self.home / run / "keys", ignore_errors=True)
        self.write("expected/status.json", self.run(f"status {run} --json"))
        self.run(f"report {run} --format csv --output expected/curves.csv")
        self.run(f"export {run} expected/model.safetensors")
        if is_certified:
            self.write(
                "expected/verdict.json", self.run(f"verify expected/model.safetensors {run}/topology.yaml --json")
            )

    def pack_run(self):
        self.run("collect run --pack shared.tar")

    def launched(self):
        self.write("job.yaml", LOGISTIC + COUNTED + "training: {steps: 9}\nfaults: {worker-2: equivocation}\n")
        self.run("launch job.yaml --run-directory run")
        self.record(is_certified=True)
        self.run("export run expected/best.safetensors --best")
        self.pack_run()

    def simulated(self):
        training = "training: {steps: 9, precision: int4}\n"
        self.write("job.yaml", f"{LOGISTIC}{COUNTED}{training}faults: {{{self.FAULTS}}}\n")
        self.run("simulate job.yaml --run-directory run")
        self.record()

    def interrupt(self, launcher, run):
        """Stops the launcher once a server has saved a checkpoint beyond the first steps."""
        while not list((self.home / run).glob("nodes/server-0/checkpoint-[1-9][0-9].safetensors")):
            assert launcher.poll() is None, launcher.communicate()
            os.sched_yield()
        launcher.terminate()
        self.finish(launcher, status=130)

    def interrupted(self):
        self.make_keys()
        self.write("job.yaml", LOGISTIC + self.listed_nodes() + "training: {steps: 120}\ncheckpoint: {every: 5}\n")
        self.run("keys job.yaml")
        self.interrupt(self.start("launch job.yaml --run-directory run"), "run")
        self.record()

    def by_hand(self):
        self.make_keys()
        self.write("job.yaml", LOGISTIC + self.listed_nodes() + "run_id: by-hand\ntraining: {steps: 7}\n")
        self.run("keys job.yaml")
        self.run_nodes(NODES, "job.yaml --run-directory nodes")
        self.run("collect job.yaml nodes --trusted --run-directory run")
        self.record(is_certified=True)

    def write_draft(self, directory, steps):
        self.write(f"{directory}/code/mean.py", MEAN)
        self.write(f"{directory}/data/empty", "")
        settings = f"model: {{python: code/mean.py}}\ndata: {{path: data}}\ntraining: {{steps: {steps}}}\n"
        self.write(f"{directory}/job.yaml", settings + self.listed_nodes(", site: hospital"))

    def launch_site(self, steps):
        """Returns the launcher."""
        self.write_draft("proposer", steps)
        self.write("hospital/data/empty", "")
        self.make_keys("hospital/keys")
        self.run("propose proposer/job.yaml study.proposal")
        self.accept("study.proposal", "--site hospital --data data --adopt")
        self.run("propose proposer/job.yaml study.proposal --import hospital/hospital.pub")
        self.accept("study.proposal", "")
        return self.start("accept accepted.proposal --launch", at="hospital")

    def site(self):
        self.finish(self.launch_site(steps=5))
        self.record(SITE_RUN, is_certified=True)

    def interrupted_site(self):
        self.interrupt(self.launch_site(steps=120), SITE_RUN)
        self.record(SITE_RUN)

    def train_classifier(self, training):
        self.write("classifier.py", CLASSIFIER)
        nodes = "servers: {count: 1}\nworkers: {count: 1}\n"
        self.write(
            "job.yaml", f"model: {{python: classifier.py}}\n{nodes}training: {{steps: 3, batch: 15{training}}}\n"
        )
        self.run("launch job.yaml --run-directory run")
        self.record()

    def optimizer(self):
        self.train_classifier("")

    def private(self):
        self.environment["BYZSGD_LEDGER"] = "records"
        self.run("ledger records --limit 9 --examples 150")
        self.train_classifier(", privacy: {clip: 1, noise: 1.5}")
        self.write("expected/ledger.txt", self.run("ledger records"))

    def sweep(self):
        self.write("job.yaml", LOGISTIC + COUNTED + "training: {steps: 5}\n")
        self.write("grid.yaml", "topology: job.yaml\naxes: {faults.worker-1: [none, reversed]}\n")
        self.run("sweep grid.yaml --directory sweep")
        self.run("report sweep --format csv --output expected/curves.csv")


def main(maker, name, program):
    program = Path(program).resolve()
    os.environ["BYZSGD_PYTHON"] = sys.executable
    with tempfile.TemporaryDirectory() as temporary:
        top = Path(temporary).resolve()
        for kind in maker.KINDS:
            getattr(maker(top / kind, program, name), kind)()
        checkout = next(directory for directory in program.parents if (directory / "Package.swift").exists())
        pack(top, SAMPLES / f"{name}.tar.xz", [sys.prefix, checkout])


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Maker, *sys.argv[1:])
