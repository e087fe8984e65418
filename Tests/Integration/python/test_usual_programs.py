"""Programs as people write them give what they give alone, or an error that explains itself."""

import copy
import re

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.nn import functional

import byzsgd

RANDOM = np.random.default_rng(0)
X = RANDOM.normal(size=(400, 2))
TIMES = RANDOM.exponential(size=400)
EVENTS = (RANDOM.random(400) < 0.2).astype(float)
CLASSES = (X[:, 0] > 0).astype(int)


def linear():
    return nn.Linear(2, 1, bias=False)


def trained(examples, loss=functional.mse_loss, model=linear, **options):
    return Node(lambda: byzsgd.train(model, loss, lambda _: examples, lambda _: examples, **options), batch=64)


def cox(risk, times, events):
    at_risk = risk.T.expand(len(times), -1).masked_fill(times < times[:, None], -torch.inf)
    return ((at_risk.logsumexp(1) - risk[:, 0]) * events).sum() / events.sum()


@pytest.mark.parametrize("loss", [cox, lambda risk, targets: cox(risk, *targets)])
@pytest.mark.parametrize("examples", [(X, TIMES, EVENTS), (X, (TIMES, EVENTS)), list(zip(X, zip(TIMES, EVENTS)))])
def test_several_targets(examples, loss):
    expected = float(cox(*map(torch.tensor, (X.sum(1, keepdims=True), TIMES, EVENTS))))
    with trained(examples, loss, metrics={"again": loss}) as node:
        found = node.evaluate(np.ones(2))
        assert node.gradient(np.ones(2))[0].all()
    assert [found["loss"], found["again"]] == pytest.approx([expected, expected], rel=1e-4)


def test_less_work_is_a_smaller_batch():
    with trained((X, TIMES, EVENTS), lambda risk, times, _: (risk[:, 0] * times).mean()) as node:
        full, _ = node.gradient(np.ones(2))
        node.facts["batch"] = 2
        assert not np.array_equal(node.gradient(np.ones(2))[0], full)


@pytest.mark.parametrize("dtype", [torch.bfloat16, torch.float64])
def test_inputs_get_the_type_of_the_model(dtype):
    metrics = {"error": lambda output, target: abs(output.numpy() - target.numpy()).mean()}
    examples = X.astype("f"), X[:, :1].astype("f")
    with trained(examples, model=lambda: linear().to(dtype), metrics=metrics) as node:
        assert node.evaluate(node.train(40))["error"] < 0.02


def test_a_metric_that_fails_is_named_in_the_answer():
    metrics = {"broken": lambda output, target: 1 / 0, "undefined": lambda output, target: np.nan}
    with trained((X, X[:, :1]), metrics=metrics) as node:
        broken, undefined = node.ask(task="evaluate", parameters=0, **node.facts)["warnings"]
    assert "metric broken: ZeroDivisionError" in broken
    assert "metric 'undefined'" in undefined


def test_each_server_has_its_own_data():
    def test(server):
        return X, np.full((400, 1), float(server.path))

    with Node(lambda: byzsgd.train(linear, functional.l1_loss, test, test)) as node:
        for path in "1", "2", "1":
            node.facts["path"] = path
            assert node.evaluate(np.zeros(2))["loss"] == float(path)


def averaging(test):
    def script():
        model = linear()
        average = torch.optim.swa_utils.AveragedModel(model)
        byzsgd.join(model, test=lambda: test(model, average)(torch.ones(2)))

    return Node(script)


def test_a_server_gives_a_moving_average_the_global_model():
    with averaging(lambda model, average: average) as node:
        node.evaluate(node.start())
        assert [node.evaluate(np.array([1, each]))["loss"] for each in (2, 5)] == [3, 6]
        assert "servers test the global model" in node.printed()


def test_a_copy_of_the_current_model_needs_no_warning():
    with averaging(lambda model, average: copy.deepcopy(model)) as node:
        assert node.evaluate(np.array([1, 2]))["loss"] == 3
        assert not node.printed()


def test_an_average_that_is_swapped_in_is_refused():
    def swapped(model, average):
        model.load_state_dict(average.module.state_dict())
        return model

    with averaging(swapped) as node, pytest.raises(Failed, match="pass the function as validate="):
        node.evaluate(np.array([1, 2]))


@pytest.mark.parametrize(
    "examples, options, message",
    [
        ((X[:, :1], X), {}, "ByzSGD called model(float32[64, 1])"),
        ({"x": X, "y": CLASSES}, {}, "called model(**{'x': float32[64, 2], 'y': int64[64]})"),
        ((X, TIMES), {}, "output, float32[64, 1], and the target, float32[64], and expects"),
        ((X, TIMES, EVENTS), {}, "the target, (float32[64], float32[64]), and expects"),
        ((X, X), {"optimizer": lambda model: model.parameters()}, "called optimizer([float32[1, 2]])"),
        ((X, X), {"collate": torch.stack}, "a list of 64 examples such as (float64[2], float64[2])"),
        ((X, X), {"model": nn.Linear}, "model= has 2 required parameters, but ByzSGD calls it as model()"),
    ],
)
def test_an_error_says_what_the_program_was_called_with(examples, options, message):
    with pytest.raises(Failed, match=re.escape(message)), trained(examples, **options) as node:
        node.gradient(np.ones(2))
