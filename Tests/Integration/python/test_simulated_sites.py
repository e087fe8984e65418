"""The nodes of a simulation may share a process, but not their errors or their states."""

import json
import pathlib
import subprocess

import pytest
import torch
from node import Failed
from test_advice import linear, sgd, training
from test_data import rows
from test_installed import COMMAND, as_a_user, output_of  # noqa: F401 (a fixture)

TOPOLOGY = """
model: {python: program.py}
training: {steps: 4, evaluate_every: 2, cooldown_steps: 0}
servers:
  byzantine: 1
  nodes:
    - {id: server-0, address: "ipc://server-0", data: empty}
    - {id: server-1, address: "ipc://server-1"}
    - {id: server-2, address: "ipc://server-2"}
    - {id: server-3, address: "ipc://server-3"}
    - {id: server-4, address: "ipc://server-4"}
workers:
  byzantine: 1
  nodes: [{id: worker-0}, {id: worker-1}, {id: worker-2}, {id: worker-3, arguments: [west]}, {id: worker-4}]
"""

# Each worker moves the model by the number of its steps so far.
COUNTING = """
import byzsgd, os, sys
{start}
count = 0
for task in byzsgd.tasks(dict(w=[0.0]), moves={moves}):
    {task}
    if task.gradient:
        count += 1
        task.gradient["w"] = -count
    task.answer(loss=1 if task.gradient else task.parameters["w"][0])
"""


def simulate(program):
    pathlib.Path("empty").mkdir()
    pathlib.Path("program.py").write_text(program)
    pathlib.Path("sites.yaml").write_text(TOPOLOGY)
    return json.loads(output_of(COMMAND, "simulate", "sites.yaml", "--json"))


@pytest.mark.parametrize(
    "start, task, lost",
    [
        ("", "assert task.server or task.worker.index != 0", "worker-0"),
        ("", "if task.gradient and task.worker.index == 1: os._exit(3)", "worker-1"),
        ("assert 'west' not in sys.argv", "", "worker-3"),
    ],
)
def test_an_error_ends_only_its_node(start, task, lost):
    assert simulate(COUNTING.format(start=start, task=task, moves=False))["lost"] == [lost]


def test_one_error_of_all_workers_is_shown_once():
    pathlib.Path("empty").mkdir()
    pathlib.Path("program.py").write_text(
        "import byzsgd, torch\nbyzsgd.train(lambda: torch.nn.Linear(1, 1), torch.nn.MSELoss(), lambda _: 1 / 0)"
    )
    pathlib.Path("sites.yaml").write_text(TOPOLOGY.replace(", arguments: [west]", ""))
    errors = subprocess.run([COMMAND, "simulate", "sites.yaml"], capture_output=True, text=True).stderr
    assert errors.count("Traceback") == errors.count(" ended at step 0: ") == 1, errors


def test_a_server_continues_without_its_evaluation():
    summary = simulate(
        COUNTING.format(start="", task="assert task.worker or os.listdir(task.server.path)", moves=False)
    )
    assert summary["lost"] == []
    assert "server-0: an evaluation FAILED" in str(summary["warnings"])


def test_each_worker_has_its_own_optimizer():
    assert simulate(COUNTING.format(start="", task="", moves=True))["loss"] == pytest.approx(1 + 2 + 3 + 4)


def test_the_other_workers_keep_their_optimizers_after_an_error():
    def second_change(has_error):
        def data(worker):
            return [rows()][worker.index]

        with training(data=data, optimizer=torch.optim.Adam) as node:
            node.gradient(node.start(), 0)
            if has_error:
                with pytest.raises(Failed, match="IndexError"):
                    node.gradient(node.start(), 0, worker=1)
            return node.gradient(node.start(), 1)[0].tolist()

    assert second_change(has_error=True) == second_change(has_error=False)


def test_shared_local_layers_are_refused():
    module = linear()
    with training(lambda: module, local="bias", optimizer=sgd) as node:
        node.gradient(node.start())
        node.begin_gradient(node.start(), worker=1)
        with pytest.raises(Failed, match="the same local layers"):
            node.answer()
