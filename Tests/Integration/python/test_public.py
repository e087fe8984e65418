"""Batches of workers that add public examples to their own."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.utils.data import DataLoader, TensorDataset, default_collate

import byzsgd

# The input of an example says which one it is. The site has three of the class 0, and one of each class is public.
INPUTS = torch.eye(5)
OWN = INPUTS[:3], torch.tensor([0, 0, 0])
PUBLIC = INPUTS[3:], torch.tensor([0, 1])


def first_score(output, target):
    """The gradient of this loss says how often each example is drawn."""
    return output[:, 0].mean()


def node_with(data=lambda worker: OWN, public=lambda path: PUBLIC, loss=first_score, facts=None, **options):
    node = Node(
        lambda: byzsgd.train(lambda: nn.Linear(5, 2, bias=False), loss, data, public=public), batch=200, **options
    )
    node.gradient_facts.update(facts or {"public_path": __file__}, balances_classes=True)
    return node


def mean_gradient(node, **options):
    """That of the weights of the first score."""
    return np.mean([node.gradient(np.zeros(10), step, **options)[0][:5] for step in range(20)], axis=0)


@pytest.mark.parametrize(
    "own",
    [
        OWN,
        (OWN[0].double().numpy(), [0, 0, 0]),
        [(row, 0) for row in OWN[0]],
        DataLoader(TensorDataset(*OWN), batch_size=3, shuffle=True),
        DataLoader(TensorDataset(*OWN), 3, collate_fn=lambda batch: default_collate(batch[::-1])),
    ],
)
def test_they_join_examples_of_any_form(own):
    with node_with(lambda worker: own) as node:
        tolerance = 0.12 if isinstance(own, DataLoader) else 0.03
        np.testing.assert_allclose(mean_gradient(node), [0.125, 0.125, 0.125, 0.125, 0.5], atol=tolerance)


def test_they_are_counted_apart_and_drawn_as_the_node_says():
    many = INPUTS[[0] * 80], torch.zeros(80, dtype=torch.long)
    facts = {"public_path": __file__, "counts_classes": True}
    with node_with(lambda worker: many, loss=nn.CrossEntropyLoss(), facts=facts) as node:
        node.begin_gradient(np.zeros(10))
        answer = node.answer()
        # The classes have 81 examples and 1, and are drawn as 3 to 1. Plain balancing would give 1/4.
        node.gradient_facts.update(class_weights=[1, 27], logit_offsets=[np.log(3), 0])
        gradient = mean_gradient(node)
    assert (answer["class_counts"], answer["public_counts"]) == ([80, 0], [1, 1])
    np.testing.assert_allclose([gradient[:4].sum(), gradient[4]], [-3 / 16, 3 / 16], atol=0.02)


def test_a_number_gives_all_workers_the_same_ones():
    def data(worker):
        return worker.share((INPUTS, torch.tensor([0, 0, 1, 1, 1])))

    with node_with(data, public=None, facts={"public_count": 2}, workers=5) as node:
        drawn = [set(np.flatnonzero(mean_gradient(node, worker=worker))) for worker in range(5)]
    first, second = sorted(set.intersection(*drawn))
    assert first < 2 <= second
    assert sorted(map(len, drawn)) == [2, 2, 3, 3, 3]


def test_an_attacker_spares_them():
    with node_with() as node:
        gradient = mean_gradient(node, poison={"kind": "public-gap", "source": 0})
    np.testing.assert_allclose(gradient, [-1 / 6, -1 / 6, -1 / 6, 1 / 3 - 1 / 6, 0], atol=0.03)


def test_a_missing_class_causes_a_warning_and_they_do_not_count_as_the_sites():
    with node_with(public=lambda path: (INPUTS[4:], [1])) as node:
        node.begin_gradient(np.zeros(10))
        answer = node.answer()
    assert "only 1 of the model's 2 classes" in answer["warnings"][0]
    assert answer["training_examples"] == 3


def test_unscaled_ones_cause_a_warning():
    with node_with(public=lambda path: (255 * PUBLIC[0], PUBLIC[1])) as node:
        node.begin_gradient(np.zeros(10))
        assert "values up to 255" in node.answer()["warnings"][0]


def split_after_sharing(worker):
    return tuple(part[:2] for part in worker.share(OWN))


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"public": None}, "pass public="),
        ({"facts": {"public_count": 3}, "data": split_after_sharing}, "hold out validation data before"),
        ({"facts": {"public_path": "/nowhere"}}, "/nowhere is not a file"),
        ({"facts": {"public_count": 2}}, "does not call worker.share"),
        ({"facts": {"public_count": 4}, "data": lambda worker: worker.share(OWN)}, "training examples, 3"),
        ({"public": lambda path: (PUBLIC[0] / 0, PUBLIC[1])}, "example 0 cannot be read, or is infinite"),
        ({"public": lambda path: (PUBLIC[0][:, :4], PUBLIC[1])}, "must have the form of those of data"),
        ({"public": lambda path: (PUBLIC[0].byte(), PUBLIC[1])}, "must have the form of those of data"),
        ({"public": lambda path: (PUBLIC[0], [0, 2]), "loss": nn.CrossEntropyLoss()}, "has the class 2"),
    ],
)
def test_wrong_ones_are_rejected(options, message):
    with node_with(**options) as node, pytest.raises(Failed, match=message):
        node.gradient(np.zeros(10))
