"""Stores a sample of all that a release writes, and what that release reads from it.

    python3 Tests/Integration/stored/make.py NAME EXECUTABLE

writes samples/NAME.tar.xz. Run it with a Python that has PyTorch, Opacus and Flower.
"""

import json
import os
import shutil
import struct
import sys
import tempfile
from pathlib import Path

from archive import SAMPLES, pack, secret_of
from user import User

NODES = [f"{role}-{index}" for role in ("server", "worker") for index in range(4)]
SINGLE = "servers: {count: 1}\nworkers: {count: 1}\n"
COUNTED = "servers: {count: 4, byzantine: 1}\nworkers: {count: 4, byzantine: 1}\n"
SITE_RUN = "hospital/runs/study"
LOGISTIC = "model: {analytic: logistic, dimension: 3}\n"
ATTACK = "attack job.yaml --directory attack --attacks reversed --rules mda --seeds 1 --no-delays --json"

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

# Its tensor is just large enough to be quantized. The zeros keep the sample small.
PADDED = """
import byzsgd
import numpy as np

for task in byzsgd.tasks({"mean": np.zeros(1024)}):
    distance = task.parameters["mean"] - np.pad([1, -1], (0, 1022))
    if task.gradient:
        task.gradient["mean"] = distance
    task.answer((distance**2).sum())
"""

# Each step of its optimizer lowers the weight by 1/8, from 0.
DESCENT = """
import byzsgd
import torch

model = torch.nn.Linear(1, 1, bias=False)
torch.nn.init.zeros_(model.weight)
run = byzsgd.join(model)
loader = run.loader(torch.utils.data.DataLoader(torch.ones(12, 1), batch_size=1, shuffle=True))
optimizer = torch.optim.SGD(model.parameters(), 0.125)
for epoch in run.epochs(10, optimizer):
    for inputs in loader:
        loss = model(inputs).sum()
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        run.step(loss)
"""

# Has a frozen, a trained and a local layer. The inputs of worker-2 are in another unit.
FINE_TUNING = """
import byzsgd
import torch

def network():
    layers = torch.nn.Sequential(torch.nn.Linear(4, 4, bias=False), torch.nn.Linear(4, 2), torch.nn.Linear(2, 2))
    layers[0].requires_grad_(False).weight.copy_(torch.eye(4) + 0.25)
    return layers

def points(worker, count):
    rows = torch.arange(4.0 * count).reshape(count, 4).square().remainder(101) / 50 - 1
    features, labels = worker.share((rows, (rows[:, 0] > 0).long()))
    return features * (1000 if worker.index == 2 else 1), labels

if __name__ == "__main__":
    byzsgd.train(
        network, torch.nn.CrossEntropyLoss(), data=lambda worker: points(worker, 300),
        validate=lambda worker: points(worker, 60), optimizer=lambda weights: torch.optim.Adam(weights, 0.01),
        local="2", classes=["healthy", "ill"])
"""

# Each round adds to the model how many rounds the client remembers.
FLOWER_APP = """
import numpy as np
from flwr.app import ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client = ClientApp()
server = ServerApp()

@client.train()
def train(message, context):
    rounds = context.state.get("memory", {"rounds": 0})["rounds"] + 1
    context.state["memory"] = ConfigRecord({"rounds": rounds})
    arrays = ArrayRecord([array + rounds for array in message.content["arrays"].to_numpy_ndarrays()])
    return Message(RecordDict({"arrays": arrays, "metrics": MetricRecord({"num-examples": 1})}), reply_to=message)

@server.main()
def main(grid, context):
    strategy = FedAvg(fraction_evaluate=0, min_train_nodes=1, min_available_nodes=1)
    strategy.start(grid, ArrayRecord([np.zeros(1, np.float32)]), num_rounds=40)
"""


def fill_with_ones(model):
    content = model.read_bytes()
    start = 8 + int.from_bytes(content[:8], "little")
    header = json.loads(content[8:start])
    del header["__metadata__"]["crc32"]
    text = json.dumps(header).encode()
    model.write_bytes(len(text).to_bytes(8, "little") + text + struct.pack("<f", 1) * ((len(content) - start) // 4))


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
        "attack",
        "extended",
        "quantized",
        "large",
        "outer_rate",
        "fine_tuning_site",
        "flower",
        "unlimited",
        "authored",
    )
    FAULTS = "worker-0: 'pause:step=2,ms=20', worker-1: 'slow:step=2,for_ms=30', server-1: 'drop:step=1,for_ms=20'"

    def __init__(self, home, program, name):
        super().__init__(home, program)
        self.name = name
        (home / "expected").mkdir(parents=True)

    def halved_steps(self):
        """The field with which servers apply half of each step of the program's own optimizer."""
        has_own_field = "server_learning_rate" in self.run("check --schema markdown")
        return "server_learning_rate: 0.5" if has_own_field else "learning_rate: 0.5"

    def listed_nodes(self, fields="", counts=(4, 4)):
        socket = f"ipc://@byzsgd-sample-{self.name}-{self.home.name}"
        servers = [f"{{id: {node}, address: '{socket}-{node}'{fields}}}" for node in NODES[: counts[0]]]
        workers = [f"{{id: {node}{fields}}}" for node in NODES[4 : 4 + counts[1]]]
        groups = {"servers": servers, "workers": workers}
        return "".join(
            f"{role}:\n  byzantine: {len(nodes) // 4}\n  nodes:\n" + "".join(f"    - {node}\n" for node in nodes)
            for role, nodes in groups.items()
        )

    def make_keys(self, directory="keys", nodes=NODES):
        """Lets the release write the files of all keys, and replaces their secrets."""
        for node in nodes:
            self.run(f"keys --node {node} --keys fresh")
            file = self.home / f"fresh/{node}.secret"
            key, _, marks = file.read_bytes().partition(b"\n")
            file.write_bytes(key[:-40] + secret_of(node) + b"\n" + marks)
        (self.home / "fresh").rename(self.home / directory)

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
        self.write("job.yaml", f"{LOGISTIC}{COUNTED}training: {{steps: 9}}\nfaults: {{{self.FAULTS}}}\n")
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

    def launch_site(self, program, training, counts=(4, 4)):
        """Returns the launcher."""
        self.write("proposer/code/mean.py", program)
        self.write("proposer/data/empty", "")
        settings = f"model: {{python: code/mean.py}}\ndata: {{path: data}}\ntraining: {{{training}}}\n"
        self.write("proposer/job.yaml", settings + self.listed_nodes(", site: hospital", counts))
        self.write("hospital/data/empty", "")
        self.make_keys("hospital/keys", NODES[: counts[0]] + NODES[4 : 4 + counts[1]])
        self.run("propose proposer/job.yaml study.proposal")
        self.accept("study.proposal", "--site hospital --data data --adopt")
        self.run("propose proposer/job.yaml study.proposal --import hospital/hospital.pub")
        self.accept("study.proposal", "")
        return self.start("accept accepted.proposal --launch", at="hospital")

    def site(self):
        self.finish(self.launch_site(MEAN, "steps: 5"))
        self.record(SITE_RUN, is_certified=True)

    def interrupted_site(self):
        self.interrupt(self.launch_site(MEAN, "steps: 120"), SITE_RUN)
        self.record(SITE_RUN)

    def fine_tuning_site(self):
        training = f"steps: 60, batch: 10, {self.halved_steps()}"
        self.interrupt(self.launch_site(FINE_TUNING, training, counts=(1, 3)), SITE_RUN)
        self.record(SITE_RUN)

    def train_classifier(self, training):
        self.write("classifier.py", CLASSIFIER)
        self.write(
            "job.yaml", f"model: {{python: classifier.py}}\n{SINGLE}training: {{steps: 3, batch: 15{training}}}\n"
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

    def unlimited(self):
        """Has a ledger that nobody has made, and one that was made without a limit."""
        self.train_classifier(", privacy: {clip: 1, noise: 1.5}")
        self.write("expected/default.txt", self.run("ledger default"))
        self.run("ledger invented --limit none")
        self.environment["BYZSGD_LEDGER"] = "invented"
        self.run("simulate job.yaml --set training.steps=6 --run-directory trial")
        self.write("expected/invented.txt", self.run("ledger invented"))

    def sweep(self):
        self.write("job.yaml", LOGISTIC + COUNTED + "training: {steps: 5}\n")
        self.write("grid.yaml", "topology: job.yaml\naxes: {faults.worker-1: [none, reversed]}\n")
        self.run("sweep grid.yaml --directory sweep")
        self.run("report sweep --format csv --output expected/curves.csv")

    def attack(self):
        self.write("job.yaml", LOGISTIC + COUNTED + "training: {steps: 5}\n")
        self.write("expected/worst-case.json", self.run(ATTACK))

    def extended(self):
        """A run that was trained further, so that it keeps its earlier result and topology."""
        self.write("job.yaml", LOGISTIC + COUNTED + "training: {steps: 4}\n")
        self.run("launch job.yaml --run-directory run")
        self.run("export run expected/earlier.safetensors")
        self.run("resume run --set training.steps=7")
        self.record(is_certified=True)

    def quantized(self):
        self.write("padded.py", PADDED)
        self.write("job.yaml", f"model: {{python: padded.py}}\n{SINGLE}training: {{steps: 120, precision: int2}}\n")
        self.interrupt(self.start("launch job.yaml --run-directory run"), "run")
        self.record()

    def large(self):
        """Some defaults depend on the model's size. At this rate, nearly all numbers stay 1, so the files compress."""
        training = "training: {steps: 40, learning_rate: 7.0e-9, momentum: {at: none}, aggregation: average}\n"
        topology = "model: {analytic: quadratic, dimension: 1000000}\n" + training + self.listed_nodes(counts=(1, 1))
        self.write("job.yaml", topology)
        self.run("simulate job.yaml --set training.steps=1 --set training.learning_rate=1 --run-directory first")
        self.run("export first ones.safetensors")
        shutil.rmtree(self.home / "first")
        fill_with_ones(self.home / "ones.safetensors")
        self.write("job.yaml", topology + "initial_model: ones.safetensors\n")
        self.interrupt(self.start("launch job.yaml --run-directory run"), "run")
        self.record()

    def outer_rate(self):
        self.write("descent.py", DESCENT)
        training = f"training: {{steps: 120, cooldown_steps: 0, {self.halved_steps()}}}\n"
        self.write("job.yaml", "model: {python: descent.py}\n" + SINGLE + training)
        self.interrupt(self.start("launch job.yaml --run-directory run"), "run")
        self.record()

    def flower(self):
        self.write("app/counting.py", FLOWER_APP)
        components = 'serverapp = "counting:server"\nclientapp = "counting:client"\n'
        self.write("app/pyproject.toml", "[tool.flwr.app.components]\n" + components)
        self.write("job.yaml", "model: {flower: app}\n" + SINGLE + "training: {aggregation: fedavg}\n")
        self.interrupt(self.start("launch job.yaml --run-directory run"), "run")
        self.record()

    def authored(self):
        """The account's record that it has written a topology for other hosts, whose program needs no sandbox."""
        self.write("mean.py", "import os\nassert 'BYZSGD_IN_SANDBOX' not in os.environ\n" + MEAN)
        self.write("data/empty", "")
        self.run("init --host alpha --host beta --host gamma --model mean.py --data data --output job.yaml")


def main(maker, name, program):
    program = Path(program).resolve()
    os.environ["BYZSGD_PYTHON"] = sys.executable
    with tempfile.TemporaryDirectory() as temporary:
        top = Path(temporary).resolve()
        for kind in maker.KINDS:
            getattr(maker(top / kind, program, name), kind)()
        for cache in list(top.rglob("__pycache__")):
            shutil.rmtree(cache)
        pack(top, SAMPLES / f"{name}.tar.xz", [sys.prefix, program.parent])


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    main(Maker, *sys.argv[1:])
