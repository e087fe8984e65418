"""What programs measure on their own data, and how a run names the site whose data differ."""

import json
import subprocess
import tarfile

import numpy as np
import pytest
import torch
from node import Node
from test_installed import COMMAND, as_a_user  # noqa: F401 (a fixture)
from torch import nn
from torch.utils.data import DataLoader, SubsetRandomSampler, TensorDataset

import byzsgd

INPUTS = torch.tensor([[1.0, 3], [-1, 3], [1, -3], [1, 3]])
LABELS = torch.tensor([0, 1, 1, 1])
CROSS_ENTROPY = nn.CrossEntropyLoss()
GUESSING = [[np.log(2)], [np.log(2)] * 3]


def measured(program, losses=True, **facts):
    """At a model of zeros."""
    with Node(program, batch=2) as node:
        node.gradient_facts.update(facts, data_check={"examples": 100, "losses": losses})
        node.begin_gradient(np.zeros(node.length))
        return node.answer().get("measured")


def training(data, loss=CROSS_ENTROPY, model=lambda: nn.Linear(2, 2)):
    return lambda: byzsgd.train(model, loss, lambda worker: data)


def assert_guessing(losses):
    assert [pytest.approx(each) for each in GUESSING] == losses


@pytest.mark.parametrize(
    "program",
    [
        training((INPUTS, LABELS)),
        training(list(zip(INPUTS, LABELS)), nn.CrossEntropyLoss(torch.tensor([1.0, 9]), label_smoothing=0.1)),
        training((INPUTS, LABELS.float()[:, None]), nn.BCEWithLogitsLoss(), lambda: nn.Linear(2, 1)),
        training(
            DataLoader(
                TensorDataset(torch.cat([INPUTS, 50 * INPUTS]), LABELS.repeat(2)),
                2,
                sampler=SubsetRandomSampler(range(4)),
            )
        ),
    ],
    ids=["columns", "weighted", "one logit", "subset"],
)
def test_a_classifier_has_squares_and_plain_losses(program):
    found = measured(program)
    assert found["squares"] == [1, 9]
    assert_guessing(found["losses"])


def test_a_regression_has_only_squares():
    assert measured(training((INPUTS, INPUTS), nn.MSELoss())) == {"squares": [1, 9], "losses": []}


def test_images_have_a_square_for_each_channel_and_tokens_have_none():
    images = INPUTS[:, :, None, None].expand(4, 2, 3, 3)
    found = measured(training((images, LABELS), model=lambda: nn.Sequential(nn.Flatten(), nn.Linear(18, 2))), False)
    assert found == {"squares": [1, 9], "losses": []}
    found = measured(training((INPUTS.long().abs(), LABELS), model=lambda: nn.EmbeddingBag(4, 2)))
    assert found["squares"] == []


def test_an_infinite_input_does_not_count():
    inputs = INPUTS.repeat(10, 1)
    inputs[5, 0] = torch.inf
    assert measured(training((inputs, LABELS.repeat(10))), losses=False)["squares"] == [1, 9]


def test_the_sample_ends_before_the_time_limit():
    assert sum(map(len, measured(training((INPUTS, LABELS)), limit_milliseconds=1e-9)["losses"])) == 2


def test_measuring_changes_no_gradient():
    def gradient(**facts):
        model = lambda: nn.Sequential(nn.BatchNorm1d(2), nn.Dropout(0.3), nn.Linear(2, 2))  # noqa: E731
        with Node(training((INPUTS, LABELS), model=model), batch=4) as node:
            node.gradient_facts.update(facts)
            return node.gradient(np.ones(node.length))[0]

    np.testing.assert_array_equal(gradient(), gradient(data_check={"examples": 100, "losses": True}))


def script(*arguments):
    def program():
        model = nn.Linear(2, 2)
        run = byzsgd.join(model)
        if arguments:
            run.compare(*arguments)
        for _ in run.epochs(run.steps):
            run.step()

    return program


def test_a_script_hands_over_its_data():
    found = measured(script((INPUTS, LABELS), CROSS_ENTROPY))
    assert found["squares"] == [1, 9]
    assert_guessing(found["losses"])
    assert measured(script(TensorDataset(INPUTS, LABELS))) == {"squares": [1, 9], "losses": []}
    assert measured(script()) is None


PROGRAM = """
import byzsgd, torch

def data(worker):
    inputs = torch.randn(200, 2) / 2
    return inputs * torch.tensor([1, 32 if worker.index == 1 else 1]), (inputs[:, 0] > 0).long()

byzsgd.train(lambda: torch.nn.Linear(2, 2), torch.nn.CrossEntropyLoss(), data, columns=["age", "marker"])
"""

TOPOLOGY = """
model: {python: program.py}
training: {steps: 6}
servers: {nodes: [{id: server-0, site: a}]}
workers: {nodes: [{id: worker-0, site: a}, {id: worker-1, site: b}, {id: worker-2, site: c}]}
"""


@pytest.mark.usefixtures("as_a_user")
def test_a_real_run_shows_its_finding_everywhere_but_in_archives(tmp_path):
    def output(command):
        result = subprocess.run([COMMAND, *command.split()], cwd=tmp_path, capture_output=True, text=True)
        assert result.returncode == 0, result.stderr
        return " ".join(result.stdout.split())

    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "topology.yaml").write_text(TOPOLOGY)
    sentence = "data of b (worker-1) differ: the input column 'marker' is"
    assert sentence in output("launch topology.yaml --no-sandbox --run-directory run")
    assert sentence in output("status run")
    assert [list(each) for each in json.loads(output("status run --json"))["findings"]] == [["oversized_inputs"]]
    output("report run --output report.html")
    assert "largest input" in (tmp_path / "report.html").read_text()
    output("collect run --pack archive.tar")
    assert (tmp_path / "run/nodes/server-0/data-reports.json").exists()
    with tarfile.open(tmp_path / "archive.tar") as archive:
        assert not [name for name in archive.getnames() if "data-reports" in name]
