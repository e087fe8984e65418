"""Sites agree on what their columns and classes mean."""

import numpy as np
import pandas
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.utils.data import ConcatDataset, DataLoader, Subset

import byzsgd

CLASSES = ["asthma", "flu", "gout"]
TABLE = pandas.DataFrame({"age": [1.0], "weight": [2.0], "smokes": [True]})


class Scans:
    """One example of the last class, in the manner of an ImageFolder."""

    def __init__(self, *classes):
        self.classes = list(classes)

    def __len__(self):
        return 1

    def __getitem__(self, index):
        return torch.tensor([1.0, 2, 1]), len(self.classes) - 1


class Relabelled(Subset):
    def __getitem__(self, index):
        return self.dataset[0][0], 2

    __getitems__ = None


def sites(*data, **options):
    def program():
        def own(worker):
            found = data[worker.index]
            return found(worker) if callable(found) else found

        byzsgd.train(lambda: nn.Linear(3, 3, False), nn.functional.cross_entropy, own, **options)

    return Node(program, workers=len(data))


def seen_example(node, worker):
    """The inputs and the class of a worker's only example, as its gradient shows them."""
    gradient = node.gradient(np.zeros(9), worker=worker)[0].reshape(3, 3)
    label = gradient[:, 0].argmin()
    return (-1.5 * gradient[label]).round(3).tolist(), label


def categorical(value, categories):
    return pandas.Series(pandas.Categorical([value], categories))


REORDERED = TABLE[["weight", "smokes", "age"]]
AGREEING = {
    "columns in another order": ([(TABLE, [2]), (REORDERED, [2])], {}),
    "a share": ([(TABLE, [2]), lambda worker: worker.share((REORDERED.iloc[[0, 0]], [2, 2]))], {}),
    "declared columns": ([(REORDERED, [2])], {"columns": TABLE.columns}),
    "categories": ([(TABLE, categorical("gout", ["gout"])), (TABLE, categorical("gout", CLASSES))], {}),
    "texts": ([(TABLE, pandas.Series(["gout"])), [(torch.tensor([1.0, 2, 1]), "gout")]], {"classes": CLASSES}),
    "a wrapper with the run's numbers": ([Relabelled(Scans("flu", "gout"), [0])], {"classes": CLASSES}),
    "several data sets": ([ConcatDataset([Scans("gout"), Scans("gout")])], {"classes": CLASSES}),
    "a data set that lacks a class": ([Subset(Scans("asthma", "gout"), [0])], {"classes": CLASSES}),
}


@pytest.mark.parametrize("name", AGREEING)
def test_all_sites_give_the_model_the_same_numbers(name):
    data, options = AGREEING[name]
    with sites(*data, **options) as node:
        node.survey()
        for worker in range(len(data)):
            assert seen_example(node, worker) == ([1, 2, 1], 2)


def test_a_site_may_lack_the_last_classes():
    with sites(Scans("asthma", "flu"), Scans(*CLASSES)) as node:
        assert node.survey()["names"]["classes"] == CLASSES
        assert seen_example(node, 0) == ([1, 2, 1], 1)


@pytest.mark.parametrize(
    "first, second, message",
    [
        ((TABLE, [2]), (TABLE.rename(columns={"age": "Age"}), [2]), "the run lacks 'Age'; this site lacks 'age'"),
        (Scans(*CLASSES), Scans("asthma", "gout"), "'gout' is number 1 here and 2 in the run"),
        ((TABLE, categorical("gout", CLASSES)), (TABLE, ["mumps"]), "has the class 'mumps'"),
        (
            (TABLE, categorical("gout", CLASSES)),
            (pandas.concat([TABLE, TABLE]), pandas.Series(["flu", None])),
            "no text as the class of its example 2",
        ),
        ((TABLE, [2]), (TABLE, ["flu"]), "the targets are texts: pass the list"),
        ((TABLE.to_numpy(float), [2]), (TABLE, [2]), "the topology has none to compare them with"),
    ],
)
def test_only_the_site_that_differs_ends(first, second, message):
    with sites(first, second) as node:
        node.survey()
        assert seen_example(node, 0) == ([1, 2, 1], 2)
        with pytest.raises(Failed, match=message):
            seen_example(node, 1)


def test_a_test_set_does_not_number_its_own_categories():
    with sites((TABLE, [2]), test=lambda _: (TABLE, categorical("gout", ["gout"]))) as node:
        node.survey()
        with pytest.raises(Failed, match="the targets are texts"):
            node.evaluate(np.zeros(9))


def test_declared_names_must_be_those_of_the_run():
    with sites((TABLE, [2]), classes=CLASSES) as node, pytest.raises(Failed, match="'asthma' is number 0 here and 2"):
        node.facts["names"] = {"columns": [], "classes": CLASSES[::-1]}
        seen_example(node, 0)


def test_a_numbering_by_first_appearance_is_refused():
    def numbered(function):
        labels = np.random.default_rng(0).integers(5, size=(4, 200))
        return sites(*[(np.zeros((200, 3)), function(each)) for each in labels])

    for harmless in np.array, lambda labels: np.append(np.sort(labels[2:]), [3, 0]), lambda labels: np.arange(200) % 5:
        with numbered(harmless) as node:
            node.survey()
    with numbered(lambda labels: pandas.factorize(labels)[0]) as node, pytest.raises(Failed, match="first appear"):
        node.survey()


def test_the_loader_of_a_script_is_compared():
    def script():
        run = byzsgd.join(nn.Linear(3, 3), classes=CLASSES)
        for _ in run.epochs(1):
            for _ in run.loader(DataLoader(Scans("flu"))):
                run.step()

    with Node(script) as node, pytest.raises(Failed, match="'flu' is number 0 here and 1 in the run"):
        node.survey()
        node.gradient(node.start())
