"""Errors and guides give advice that works when it is followed."""

import json
import pathlib
import subprocess

import numpy as np
import pytest
import torch
from node import Failed, Node, elsewhere
from test_data import rows
from test_installed import COMMAND, as_a_user, output_of  # noqa: F401 (a fixture)
from test_join import complete
from torch import nn
from torch.nn.functional import mse_loss
from torch.optim.lr_scheduler import ReduceLROnPlateau
from torch.utils.data import DataLoader

import byzsgd


def linear():
    return nn.Linear(4, 1)


def sgd(parameters):
    return torch.optim.SGD(parameters, 0.1)


def training(model=linear, loss=mse_loss, data=lambda _: rows(), **options):
    return Node(lambda: byzsgd.train(model, loss, data, **{"test": data, **options}))


class Graphs:
    """A batch in one object, as libraries for graphs have it."""

    def __init__(self, examples):
        self.x, self.y = torch.utils.data.default_collate(examples)

    def to(self, device):
        return self


class GraphModel(nn.Linear):
    def forward(self, graphs):
        return super().forward(graphs.x)


def loader(collate):
    return lambda _: DataLoader(list(zip(*rows())), 10, collate_fn=collate)


def test_metrics_need_examples():
    with pytest.raises(Failed, match="metrics= needs test="), training(test=None, metrics={"error": mse_loss}) as node:
        node.train(1)


def test_a_loader_has_one_collate_function():
    with pytest.raises(Failed, match="collate= would replace"), training(data=loader(Graphs), collate=list) as node:
        node.train(1)


def test_a_loader_of_graphs():
    options = {"model": lambda: GraphModel(4, 1), "data": loader(Graphs)}
    with training(**options) as node, pytest.raises(Failed, match="and the target, Graphs, and expects"):
        node.train(1)
    with training(loss=lambda output, batch: mse_loss(output, batch.y), **options) as node:
        assert node.evaluate(node.train(60))["loss"] < 0.01


@pytest.mark.parametrize(
    "options, cause",
    [
        ({"model": lambda: [linear(), linear()]}, "takes one module"),
        ({"optimizer": lambda parameters: [sgd([each]) for each in parameters]}, "several optimizers"),
        ({"optimizer": sgd, "scheduler": ReduceLROnPlateau}, "needs metrics"),
        ({"loss": lambda output, target: (output.sum(), target.sum())}, "several losses"),
        ({"data": lambda _: iter([])}, "For a stream"),
        ({"data": loader(len)}, "the collate_fn of the DataLoader returns an object of type int"),
    ],
)
def test_what_train_cannot_serve_is_sent_to_join(options, cause):
    with pytest.raises(Failed, match=f"{cause}.*call byzsgd.join"), training(**options) as node:
        node.train(1)


@pytest.mark.parametrize("part", ["model", "loss"])
@pytest.mark.parametrize("error", [MemoryError(), RuntimeError("CUDA out of memory"), ZeroDivisionError()])
def test_an_error_gets_no_advice_for_another(part, error):
    def fail(*_):
        raise error

    model = linear()
    model.forward = fail
    options = {"model": lambda: model} if part == "model" else {"loss": fail}
    with pytest.raises(Failed) as caught, training(**options) as node:
        node.train(1)
    assert "byzsgd.join" not in str(caught.value)
    assert ("training.batch" in str(caught.value)) != isinstance(error, ZeroDivisionError)


def test_join_serves_all_of_that():
    def script():
        x, y = map(torch.tensor, rows())
        models = [linear(), linear()]
        run = byzsgd.join(models)
        optimizers = [sgd(model.parameters()) for model in models]
        plateau = ReduceLROnPlateau(optimizers[0])
        stream = iter(lambda: x, None)
        for _ in run.epochs(40, *optimizers, plateau):
            for model, optimizer in zip(models, optimizers):
                optimizer.zero_grad()
                loss = mse_loss(model(next(stream)), y)
                loss.backward()
                optimizer.step()
            plateau.step(loss.item())
            run.step()

    with Node(script) as node:
        assert complete(node) == pytest.approx(2 * [1, 1, 1, 1, 0], abs=0.1)


class Forest:
    def fit(self, inputs, targets):
        pass


@pytest.mark.parametrize(
    "start",
    [
        lambda: training(Forest),
        lambda: training(Forest()),
        lambda: training(nn.Identity),
        lambda: training(loss=lambda output, target: (output > target).float().mean()),
        lambda: Node(lambda: byzsgd.join(Forest())),
    ],
    ids=["class", "object", "no parameters", "constant loss", "join"],
)
def test_a_model_without_gradients_cannot_be_trained(start):
    with pytest.raises(Failed, match="cannot be trained with ByzSGD") as error, start() as node:
        node.train(1)
    assert "byzsgd.tasks" not in str(error.value)


def with_gaps(count):
    """600 examples, of which the last `count` have an empty cell."""
    x, y = (np.tile(part, (10, 1)) for part in rows())
    x[600 - count :, 1] = np.nan
    return x, y


@pytest.mark.parametrize("form", [tuple, lambda parts: list(zip(*parts))])
@pytest.mark.parametrize("function", ["data", "validate"])
def test_too_many_unusable_examples_end_a_worker_before_its_first_step(function, form):
    refusal = pytest.raises(Failed, match=f"{function}.worker.* more than 10%: repair or remove")
    with training(**{function: lambda _: form(with_gaps(90))}) as node, refusal:
        node.train(1)
    with training(**{function: lambda _: form(map(np.nan_to_num, with_gaps(90)))}) as node:
        assert np.isfinite(node.train(1)).all()


def test_unusable_examples_of_tests_and_validations_are_counted():
    with training(test=lambda _: with_gaps(30), validate=lambda _: with_gaps(20)) as node:
        node.gradient_facts["validates"] = True
        node.begin_gradient(node.start(), task="finish")
        (validation,) = node.answer()["warnings"]
        (test,) = node.ask(task="evaluate", parameters=0, **node.facts)["warnings"]
    assert validation.startswith("validate(worker) for worker-0: 20 of 600 examples cannot be used")
    assert test.startswith("test(server): 30 of 600 examples cannot be used")


# Minimises (w - target)^2 / 2. The servers report w as the loss.
PARABOLA = """
import byzsgd, numpy as np
for task in byzsgd.tasks({"w": [0.0]}):
    if task.gradient:
        task.gradient["w"] = task.parameters["w"] - float(open(f"{task.worker.path}/target").read())
    else:
        open(f"{task.server.path}/public").close()
    task.answer(loss=1 if task.gradient else task.parameters["w"][0])
"""


def write_parabola(worker_path, server_path):
    pathlib.Path("parabola.py").write_text(PARABOLA)
    for path in pathlib.Path(worker_path, "target"), pathlib.Path(server_path, "public"):
        path.parent.mkdir(exist_ok=True)
        path.write_text("1")


def error_of_try(*options):
    return subprocess.run([COMMAND, "try", "parabola.py", *options], capture_output=True, text=True).stderr


def test_the_learning_rate_of_the_guide_equals_sgd_with_momentum():
    def alone():
        weight = torch.zeros(1, requires_grad=True)
        optimizer = torch.optim.SGD([weight], lr=0.01, momentum=0.9)
        for _ in range(10):
            weight.grad = weight.detach() - 1
            optimizer.step()
        return weight.item()

    write_parabola(".", ".")
    settings = "steps=10", "learning_rate=0.1", "momentum=0.9", "cooldown_steps=0"
    fields = [f"--set=training.{each}" for each in settings]
    summary = json.loads(output_of(COMMAND, "try", "parabola.py", "--json", *fields))
    assert summary["loss"] == pytest.approx(elsewhere(alone), rel=1e-4)


def test_try_says_how_to_find_a_missing_file():
    write_parabola("north", ".")
    error = error_of_try()
    assert "set worker.path with --data" in error
    assert "Byzantine" not in error
    assert output_of(COMMAND, "try", "parabola.py", "--data=north").startswith("500 steps")


def test_try_has_an_option_for_the_data_of_the_server():
    write_parabola(".", "tests")
    assert "server.path with --test-data" in error_of_try()
    assert output_of(COMMAND, "try", "parabola.py", "--test-data=tests").startswith("500 steps")


def test_epochs_are_converted_to_steps():
    write_parabola(".", ".")
    advice = "set training.steps to epochs x examples of one worker / (batch x local_steps)"
    assert advice in error_of_try("--set=training.epochs=3")
    fields = f"--set=training.steps={3 * 320 // 32}", "--set=training.momentum=0.9"
    assert output_of(COMMAND, "try", "parabola.py", *fields).startswith("30 steps")
