"""The data, the model and the options of the scripts beside this file, and how they report their result."""

import argparse
import json
import os
import signal

import torch
from torch import nn
from torch.utils.data import TensorDataset

EPOCHS = 6
BATCH = 16


def options(**choices):
    """Parses the command line. The first choice of each option is its default."""
    parser = argparse.ArgumentParser()
    parser.add_argument("--examples", type=int, default=320)
    parser.add_argument("--accumulate", type=int, default=1)
    parser.add_argument("--normalize", action="store_true")
    for name, values in choices.items():
        parser.add_argument(f"--{name}", choices=values, default=values[0])
    return parser.parse_args()


def examples(count, seed):
    random = torch.Generator().manual_seed(seed)
    y = torch.randint(4, (count,), generator=random)
    return TensorDataset(torch.randn(count, 8, generator=random) + 2 * nn.functional.one_hot(y, 8), y)


VALID = examples(400, 1)


def network(arguments):
    torch.manual_seed(0)
    norm = nn.BatchNorm1d(32) if arguments.normalize else nn.Identity()
    return nn.Sequential(nn.Linear(8, 32, bias=False), norm, nn.ReLU(), nn.Dropout(0.1), nn.Linear(32, 4))


def evaluate(model):
    model.eval()
    x, y = VALID.tensors
    with torch.no_grad():
        output = model(x.to(next(model.parameters()).dtype)).float()
    return nn.functional.cross_entropy(output, y).item(), (output.argmax(1) == y).float().mean().item()


def report(run, model, loss):
    weights = [number for tensor in model.parameters() for number in tensor.detach().reshape(-1).tolist()]
    with open(run.file("result.json"), "w") as file:
        json.dump({"loss": loss, "weights": weights}, file)


batches = 0


def count_batch():
    """At the batch that HALT_AT names, tells the test through the pipe `halted`, and waits to be killed."""
    global batches
    batches += 1
    if str(batches) == os.environ.get("HALT_AT"):
        open("halted", "w").close()
        signal.pause()
