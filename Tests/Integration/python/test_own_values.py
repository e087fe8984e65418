"""A site neither loses values of its own unnoticed, nor takes them for those of the run."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd._join.adapters import Fit


def weighted(before_join=1.0, after_join=None, persistent=True):
    """A script with class weights in a buffer. The last two elements of its vector are these."""

    def program():
        model = nn.Linear(1, 2)
        model.register_buffer("weights", torch.tensor([1.0, before_join]), persistent=persistent)
        run = byzsgd.join(model)
        if after_join:
            model.weights[1] = after_join
        for _ in run.epochs(run.steps):
            run.step()

    return program


@pytest.mark.parametrize("options", [{"before_join": 9.0}, {"after_join": 9.0}])
def test_class_weights_are_not_replaced(options):
    with Node(weighted(**options)) as node, pytest.raises(Failed, match="own values in the buffers weights"):
        node.gradient(np.ones(node.length))


@pytest.mark.parametrize("options", [{}, {"before_join": 9.0, "persistent": False}])
def test_common_and_unsent_class_weights_are_accepted(options):
    with Node(weighted(**options)) as node:
        node.gradient(np.ones(node.length))


def with_head(outputs=1):
    def program():
        model = nn.Linear(1, outputs)
        model.bias.data.zero_()
        run = byzsgd.join(model, local="bias")
        print(f"bias {model.bias[0]:g}")
        for _ in run.epochs(run.steps):
            model.bias.data += 1
            run.step()

    return program


def printed_at(steps, program, state):
    with Node(program, state=str(state)) as node:
        for step in steps:
            node.gradient(np.zeros(node.length), step)
        return node.printed()


def test_local_layers_start_anew_only_without_any_state(tmp_path):
    assert "bias 0" in printed_at([5, 6], with_head(), tmp_path)
    with pytest.raises(Failed, match="no local tensor bias of this shape"):
        printed_at([7], with_head(outputs=2), tmp_path)
    for path in tmp_path.glob("state-*"):
        path.write_text("damaged")
    with pytest.raises(Failed, match="To train the local layers anew"):
        printed_at([7], with_head(), tmp_path)


def test_local_layers_survive_a_rollback_behind_all_states(tmp_path):
    printed_at([5, 6], with_head(), tmp_path)
    # The last state has a step with which the script has caught up, and step 5.
    assert "bias 2" in printed_at([2], with_head(), tmp_path)


def test_a_framework_ends_with_the_global_model():
    def program():
        model = nn.Linear(1, 1, bias=False)
        run = byzsgd.join(model)
        fit = Fit(run.loop, count=1, accumulate=1)
        fit.begin([], [])
        run.step()
        model.weight.data.fill_(-1)
        fit.end()
        print(f"weight {model.weight.item():g}")

    with Node(program, steps=1) as node:
        node.gradient(np.zeros(1))
        node.finish(np.array([7]))
        assert "weight 7" in node.printed()


def test_an_unusable_example_counts_as_wrong():
    inputs = torch.ones(20, 1)
    inputs[3] = torch.nan
    examples = inputs, torch.zeros(20, dtype=int)

    def program():
        byzsgd.train(lambda: nn.Linear(1, 2), functional.cross_entropy, lambda _: examples, validate=lambda _: examples)

    with Node(program) as node:
        node.gradient_facts["validates"] = True
        node.begin_gradient(np.array([1, 0, 0, 0]))
        validation = node.answer()["validation"]
    assert validation["accuracy"] == pytest.approx(0.95)
    assert validation["sample"]["skipped"] == 1


def test_only_a_new_run_must_say_whether_a_matrix_is_a_sequence():
    def program():
        run = byzsgd.join(nn.Linear(2, 1))
        run.worker.share(np.zeros((8, 2)))
        while run.step():
            pass

    with Node(program, workers=2) as node:
        node.gradient(np.zeros(3), step=5)
    with Node(program, workers=2) as node:
        node.gradient_facts["precedes_resumption"] = True
        node.gradient(np.zeros(3))
    with Node(program, workers=2) as node, pytest.raises(Failed, match="contiguous=False"):
        node.gradient(np.zeros(3))
