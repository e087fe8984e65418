"""In whole runs, sites adjust their labels only if these cause the skew, and the summary says what they have done."""

import pathlib

import pytest
from test_installed import COMMAND, as_a_user, output_of  # noqa: F401 (a fixture)
from torch import nn

import byzsgd

TOPOLOGY = """
model: {python: program.py}
training: {steps: 10, local_steps: 20, aggregation: average, balance: adjusted, cooldown_steps: 60}
servers: {count: 1}
workers: {count: 2, byzantine: 0}
"""

# With either cause, the true logit has the slope 1.
SITES = """
import byzsgd, torch
from torch import nn

def examples(index):
    torch.manual_seed(index)
    side = 1.2 if index else -1.2
    noise = torch.randn(4000)
    logits = side + noise * (CAUSE == "features")
    labels = (torch.rand(4000) < logits.sigmoid()).float()
    return (logits if CAUSE == "features" else labels - 0.5 + noise)[:, None], labels[:, None]
"""

TRAIN = """
byzsgd.train(
    lambda: nn.Linear(1, 1),
    nn.BCEWithLogitsLoss(),
    lambda worker: examples(worker.index),
    optimizer=lambda parameters: torch.optim.SGD(parameters, 0.3),
)
"""

SCRIPT = """
from torch.utils.data import DataLoader, TensorDataset

model = nn.Linear(1, 1)
optimizer = torch.optim.SGD(model.parameters(), 0.3)
run = byzsgd.join(model)
inputs, labels = examples(run.worker.index)
adjusted = run.adjust(labels, classes=2)
loader = run.loader(DataLoader(TensorDataset(inputs, labels), 32, sampler=adjusted))
for _ in run.epochs(1):
    for inputs, targets in loader:
        optimizer.zero_grad()
        nn.functional.binary_cross_entropy_with_logits(adjusted(model(inputs)), targets).backward()
        optimizer.step()
        run.step()
"""


@pytest.mark.parametrize("program", [TRAIN, SCRIPT], ids=["train", "script"])
@pytest.mark.parametrize(
    ("cause", "line"),
    [
        ("labels", "labels adjusted at worker-0, 1\n"),
        ("features", "labels not adjusted at worker-0, 1: the features explain the class frequencies\n"),
    ],
    ids=["labels", "features"],
)
def test_the_model_has_the_true_slope(program, cause, line):
    pathlib.Path("program.py").write_text(f"CAUSE = {cause!r}\n{SITES}{program}")
    pathlib.Path("sites.yaml").write_text(TOPOLOGY)
    assert line in output_of(COMMAND, "simulate", "sites.yaml", "--run-directory", "run")
    output_of(COMMAND, "export", "run", "model.safetensors")
    model = byzsgd.load(lambda: nn.Linear(1, 1), "model.safetensors")
    assert model.weight.item() == pytest.approx(1, abs=0.15)
