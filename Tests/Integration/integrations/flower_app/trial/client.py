import importlib
import json
import os
import random
import signal
from pathlib import Path

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp

from trial import data

KILLED = 0
SLOW = 1
# This worker lets the slow one continue after this round.
WAKING = 2
WAKING_ROUND = 8


def noise_mod(message, context, call_next):
    """Records what a mod would draw. As some apps do, it imports PyTorch only now."""
    if context.run_config["quirk"] == "noise":
        import torch

        drawn = {"python": random.random(), "numpy": np.random.normal(), "torch": torch.randn(()).item()}
        with open("noise.jsonl", "a") as file:
            print(json.dumps(drawn), file=file)
    return call_next(message, context)


app = ClientApp(mods=[noise_mod])


def library(context):
    return importlib.import_module(f"trial.with_{context.run_config['library']}")


def examples(context):
    if context.run_config["quirk"] == "sizes":
        return [240, 70, 2, 0][context.node_config["partition-id"]]
    is_empty = context.run_config["quirk"] == "empty site" and context.node_config["partition-id"] == 0
    return 0 if is_empty else data.EXAMPLES


def model_in(message):
    return {name: array.numpy() for name, array in message.content["arrays"].items()}


def trained_rounds(context):
    return list(context.state.get("history", {}).get("rounds", []))


def disturb(context):
    """In its second round, one worker is killed with its node, and another one waits."""
    index = context.node_config["partition-id"]
    if len(trained_rounds(context)) != 1 or os.path.exists("disturbed"):
        return
    Path("disturbed").touch()
    if index == KILLED:
        # The parent is the process of the app's server, and its parent the node.
        node = Path(f"/proc/{os.getppid()}/stat").read_text().split()[3]
        os.kill(int(node), signal.SIGKILL)
        signal.pause()
    if index == SLOW:
        with open(context.run_config["fifo"], "rb", buffering=0) as fifo:
            fifo.read(1)


@app.train()
def train(message, context):
    config = message.content["config"]
    quirk = context.run_config["quirk"]
    if quirk == "disturbed":
        disturb(context)
    context.state["history"] = ConfigRecord({"rounds": [*trained_rounds(context), config["server-round"]]})
    common = model_in(message)
    model = library(context).train(dict(common), *data.share(context.node_config), config["rate"])
    pull = config.get("proximal-mu", 0)
    model = {name: array - pull * (array - common[name]) if pull else array for name, array in model.items()}
    if quirk == "growing":
        model["weight"] = np.append(model["weight"], 0)
    if quirk == "files":
        Path("seen.json").write_text(json.dumps([context.node_config, context.run_config]))
        Path("results/read.txt").write_text(Path("words.txt").read_text() + Path("own.txt").read_text())
    arrays = ArrayRecord({name: Array(np.asarray(array)) for name, array in model.items()})
    metrics = MetricRecord({"num-examples": examples(context), "own": 1})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)


@app.evaluate()
def evaluate(message, context):
    if context.run_config["quirk"] == "no evaluation":
        raise KeyError("no test data")
    is_waking = context.node_config["partition-id"] == WAKING and context.run_config["quirk"] == "disturbed"
    if is_waking and message.content["config"]["server-round"] >= WAKING_ROUND:
        Path(context.run_config["fifo"]).write_text("x")
    Path("rounds.json").write_text(json.dumps(trained_rounds(context)))
    metrics = library(context).metrics(model_in(message), *data.share(context.node_config))
    metrics = MetricRecord({**metrics, "num-examples": examples(context), "own": 1})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)
