"""Combines all modules of modules.py, for whole runs.

With one server and one worker, the result must be that of PyTorch alone.

`python3 everything.py model.safetensors` checks the result of `byzsgd export` after 20 steps without momentum at the
learning rate 0.1.
"""

import sys

import torch
from modules import CASES, Case
from torch import nn

import byzsgd
from byzsgd._model.layout import plain

STEPS = 20
# Without the module that changes its parameters, which needs its own optimizer, and without the compiled one, which
# would compile the others.
PARTS = {
    name: case
    for name, case in CASES.items()
    if isinstance(case.examples, tuple) and name not in ("embedding with a largest norm", "compiled")
}


class Everything(nn.Module):
    """The output is the sum of all losses. The parts share no parameters, so each learns as if it were alone."""

    def __init__(self):
        super().__init__()
        self.parts = nn.ModuleDict({name: case.model() for name, case in PARTS.items()})

    def forward(self, **batch):
        total = 0
        for name, case in PARTS.items():
            *inputs, target = (batch[f"{name} {number}"] for number in range(len(case.examples)))
            total = total + case.loss(self.parts[name](*inputs), target)
        return total


EXAMPLES = {f"{name} {number}": part for name, case in PARTS.items() for number, part in enumerate(case.examples)}
EVERYTHING = Case(Everything, EXAMPLES, lambda output, batch: output)


def compare(path):
    trained = byzsgd.load(Everything, path)
    expected = EVERYTHING.alone(STEPS)
    there = dict((plain(name), tensor) for name, tensor in trained.state_dict().items())
    compared = 0
    for name, tensor in expected.state_dict().items():
        torch.testing.assert_close(
            there[plain(name)], tensor, rtol=1e-4, atol=1e-5, msg=lambda text, name=name: f"{name}: {text}"
        )
        compared += 1
    print(f"{compared} tensors of {len(PARTS)} modules are equal to those of PyTorch alone")


if __name__ == "__main__":
    if len(sys.argv) > 1:
        compare(sys.argv[1])
    else:
        byzsgd.train(
            Everything, EVERYTHING.loss, lambda worker: EVERYTHING.loader(), lambda server: EVERYTHING.loader()
        )
