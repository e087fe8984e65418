"""Metrics are those of the whole test set, for any order and batch size."""

import typing
import unittest

import numpy as np
import pytest
import torch
from node import Node, elsewhere
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd._model import evaluation

COUNT = 251


def auc(output, target):
    score = output[:, 1] - output[:, 0]
    return (score[target == 1][:, None] > score[target == 0][None]).float().mean()


class Right:
    """A metric with the interface of torchmetrics."""

    def reset(self):
        self.sums = torch.zeros(2)

    def update(self, output, target):
        self.sums += torch.tensor([(output.argmax(1) == target).sum(), len(target)])

    def compute(self):
        return self.sums[0] / self.sums[1]


def sorted_classes(shuffled=False):
    """10 % of the examples are of the second class, and come last."""
    classes = np.repeat([0, 1], [COUNT - COUNT // 10, COUNT // 10])
    x = (np.random.default_rng(1).normal(size=(COUNT, 4)) + classes[:, None]).astype("float32")
    order = np.random.default_rng(2).permutation(COUNT) if shuffled else np.arange(COUNT)
    return x[order], classes[order]


def measured(model, loss, test, batch=8, metrics=None, **options):
    with Node(
        lambda: byzsgd.train(model, loss, lambda worker: test, lambda server: test, metrics=metrics, **options),
        batch=batch,
    ) as node:
        values = node.evaluate(node.start())
        return values, node.printed()


def alone(model, loss, test, seed=1):
    """The metrics for all examples together: the loss, the accuracy, and the area under the curve."""

    def computed():
        torch.manual_seed(seed)
        module = model().eval()
        with torch.no_grad():
            output = module(torch.as_tensor(test[0]))
            target = torch.as_tensor(test[1])
            value = float(loss(output, target))
            return (
                (value, float((output.argmax(1) == target).double().mean()), float(auc(output, target)))
                if model is linear
                else value
            )

    return elsewhere(computed)


def linear():
    return nn.Linear(4, 2)


def dice(output, target):
    """A ratio over all examples, not a mean."""
    found = output.softmax(1)[:, 1]
    return 1 - 2 * (found * target).sum() / (found.sum() + target.sum())


def weighted(output, target):
    return functional.cross_entropy(output, target, weight=torch.tensor([1.0, 9.0]))


class Whole(unittest.TestCase):
    def test_in_any_order_and_division(self):
        for loss in (
            functional.cross_entropy,
            weighted,
            dice,
            nn.CrossEntropyLoss(torch.tensor([1.0, 9.0]), label_smoothing=0.1),
        ):
            value, right, area = alone(linear, loss, sorted_classes())
            for shuffled in (False, True):
                for batch in (1, 8, 1000):
                    values, printed = measured(
                        linear, loss, sorted_classes(shuffled), batch, {"auc": auc, "right": Right()}
                    )
                    with self.subTest((loss, shuffled, batch)):
                        self.assertEqual(printed, "")
                        self.assertAlmostEqual(values["loss"], value, 5)
                        self.assertAlmostEqual(values["auc"], area, 5)
                        self.assertAlmostEqual(values["right"], right, 6)
                        self.assertAlmostEqual(values["accuracy"], None if loss is dice else right, 6)

    def test_a_metric_that_fails(self):
        """It is omitted, and the others are returned."""

        def wrong(output, target):
            raise ValueError("too many classes")

        class Wrong(Right):
            def update(self, output, target):
                raise ValueError("too many classes")

        values, printed = measured(
            linear, functional.cross_entropy, sorted_classes(), metrics={"a": wrong, "b": Wrong(), "c": Right()}
        )
        self.assertEqual(set(values), {"loss", "accuracy", "c", "recall_of_class_0", "recall_of_class_1"})
        self.assertIn("omitting the metric a: ValueError: too many classes", printed)

    def test_a_module_that_squeezes(self):
        """No batch has a single example, for any number of examples."""

        class Squeezing(nn.Linear):
            def forward(self, x):
                return super().forward(x).squeeze()

        x = np.random.default_rng(1).normal(size=(COUNT, 4)).astype("float32")
        test = x, x.sum(1)
        for count in (2, 3, 16, 17, 33, COUNT):
            part = test[0][:count], test[1][:count]
            values, _ = measured(lambda: Squeezing(4, 1), functional.mse_loss, part)
            self.assertAlmostEqual(values["loss"], alone(lambda: Squeezing(4, 1), functional.mse_loss, part), 4)

    def test_texts(self):
        """Sequences, with padding, and with the classes in the last dimension. The loss shows what is compared."""
        words = np.random.default_rng(1).integers(10, size=(50, 10))

        def model():
            layers = nn.Sequential(nn.Embedding(10, 10), nn.Linear(10, 10, bias=False))
            with torch.no_grad():
                layers[0].weight.copy_(torch.eye(10))
                layers[1].weight.copy_(torch.eye(10).roll(1, 0))
            return layers

        def by_letter(output, target):
            return functional.cross_entropy(output.flatten(0, 1), target.flatten())

        following = (words + 1) % 10
        self.assertEqual(measured(model, by_letter, (words, following))[0]["accuracy"], 1)
        padded = np.where(np.arange(10) < np.arange(50)[:, None] % 10 + 1, following, -100)
        padded[:5, 0] = (following[:5, 0] + 1) % 10
        values, _ = measured(model, by_letter, (words, padded))
        self.assertAlmostEqual(values["accuracy"], 1 - 5 / (padded >= 0).sum(), 9)
        self.assertAlmostEqual(values["loss"], alone(model, by_letter, (words, padded)), 5)

        # Integer targets could also be counts, so only the program can say what another loss predicts.
        def unclear(output, target):
            return -output.log_softmax(-1).gather(-1, target[..., None]).mean()

        self.assertIsNone(measured(model, unclear, (words[:, :9], following[:, :9]))[0]["accuracy"])

    def test_more_than_fits(self):
        """Metrics that need all outputs are omitted with a reason, and the others remain exact."""
        limit = evaluation.MAX_STORED
        evaluation.MAX_STORED = 1000
        try:
            values, printed = measured(linear, weighted, sorted_classes(), metrics={"auc": auc, "right": Right()})
        finally:
            evaluation.MAX_STORED = limit
        value, right, area = alone(linear, weighted, sorted_classes())
        self.assertAlmostEqual(values["loss"], value, 5)
        self.assertAlmostEqual(values["right"], right, 6)
        self.assertNotIn("auc", values)
        self.assertIn("reset, update and compute", printed)

    def test_outputs_of_all_kinds(self):
        """For outputs that cannot be joined, the loss is the mean over batches."""

        class Named(typing.NamedTuple):
            score: torch.Tensor

        x = np.ones((20, 4), "float32")
        y = np.arange(20, dtype="float32")
        kinds = {
            "tuple": lambda out: (out, out),
            "named": Named,
            "dictionary": lambda out: {"score": out},
            "list": lambda out: [out, out],
            "distribution": lambda out: torch.distributions.Normal(out, 1.0),
        }

        def loss(output, target):
            if isinstance(output, torch.distributions.Normal):
                output = output.mean
            while not isinstance(output, torch.Tensor):
                output = output["score"] if isinstance(output, dict) else output[0]
            return (output[:, 0] - target).abs().mean()

        for name, kind in kinds.items():

            class Model(nn.Linear):
                def forward(self, x):
                    return kind(0 * super().forward(x))

            with self.subTest(name):
                values, printed = measured(lambda: Model(4, 1), loss, (x, y), batch=5)
                self.assertAlmostEqual(values["loss"], 9.5, 5)
                self.assertEqual("mean over batches" in printed, name in ("list", "distribution"))


def measured_as(layout, score, count=16, steps=4):
    """The result for `count` sequences in batches of 4, if the model returns `layout` of its input.

    The metric and the loss are `score(output, target)`. Each step of an input holds its target.
    """

    class Model(nn.Linear):
        def forward(self, x):
            return layout(x + 0 * self.bias)

    target = torch.arange(count * steps).float().reshape(count, steps)
    test = target, target
    return measured(lambda: Model(1, 1), score, test, batch=2, metrics={"score": score})


def distance(output, target):
    assert output.shape == target.shape
    return (output - target).abs().mean()


LAYOUTS = {
    "time first": (lambda x: x.T, lambda output, target: distance(output.T, target)),
    "layers first": (lambda x: torch.stack([x, x]), lambda output, target: distance(output[1], target)),
    "a tuple of both": (lambda x: (x, x.T), lambda output, target: distance(output[0], output[1].T)),
    "a dictionary": (lambda x: {"steps": x.T}, lambda output, target: distance(output["steps"].T, target)),
    "flattened": (torch.flatten, lambda output, target: distance(output, target.flatten())),
    "with a constant": (lambda x: (x, torch.ones(4)), lambda output, target: output[1].sum() - 4 + 0 * output[0].sum()),
}
UNCLEAR_LAYOUTS = {
    "flattened by time": (lambda x: x.T.flatten(), lambda output, target: distance(output, target.T.flatten())),
    "pairs": (lambda x: x[:, :1] - x[:, 0], lambda output, target: distance(output, target[:, :1] - target[:, 0])),
    "square, of a fixed size": (lambda x: x.T.reshape(4, 4), lambda output, target: distance(output.T, target)),
}


@pytest.mark.parametrize("name", LAYOUTS)
def test_batches_are_joined_along_their_examples(name):
    values, printed = measured_as(*LAYOUTS[name])
    assert (values["score"], values["loss"], printed) == (0, 0, "")


@pytest.mark.parametrize("name", UNCLEAR_LAYOUTS)
def test_an_unclear_layout_is_named(name):
    values, printed = measured_as(*UNCLEAR_LAYOUTS[name])
    assert values["loss"] == 0 and "score" not in values
    assert "omitting the metric score" in printed and "unclear where each example is" in printed


def test_a_single_batch_needs_no_layout():
    assert measured_as(*UNCLEAR_LAYOUTS["pairs"], count=4)[0]["score"] == 0


def test_a_model_that_takes_only_one_batch_size():
    values, _ = measured_as(lambda x: x.reshape(4, 3).T, lambda output, target: distance(output.T, target), steps=3)
    assert values["score"] == 0
