"""What a worker reports of its validation data, for `byzsgd evaluate`."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd._node.sample import validation

# With the identity as its weights, a model predicts the classes of PREDICTIONS.
PREDICTIONS = [0, 0, 0, 1, 1, 0, 0, 0]
TARGETS = [0, 0, 0, 0, 1, 1, 2, 2]
INPUTS = np.eye(3, dtype="f")[PREDICTIONS]
LOSSES = np.log(2 + np.e) - np.equal(PREDICTIONS, TARGETS)
IDENTITY = np.eye(3).ravel()


def validated(program, parameters=IDENTITY):
    with Node(program) as node:
        node.gradient(node.start())
        node.gradient_facts["validates"] = True
        node.begin_gradient(parameters, 1)
        return node.answer()["validation"]


def trained(loss, targets, outputs=3, **options):
    def data(_):
        return INPUTS, targets

    return lambda: byzsgd.train(lambda: nn.Linear(3, outputs, bias=False), loss, data, validate=data, **options)


def script(measure):
    def program():
        model = nn.Linear(3, 3, bias=False)
        run = byzsgd.join(model, validate=lambda: measure(model(torch.tensor(INPUTS)), torch.tensor(TARGETS)))
        print("saving to", run.file("best.pt"))
        while run.step():
            pass
        print("after the loop")

    return program


def with_tasks():
    for task in byzsgd.tasks({"weight": np.eye(3)}):
        task.validated(LOSSES.mean(), predictions=PREDICTIONS, targets=TARGETS, losses=LOSSES)
        task.gradient["weight"] = 0
        task.answer(1)


PROGRAMS = {
    "train": trained(functional.cross_entropy, np.array(TARGETS)),
    "join": script(nn.CrossEntropyLoss()),
    "join with its own loss": script(
        lambda output, y: {"loss": LOSSES.mean(), "predictions": output.argmax(1), "targets": y, "losses": LOSSES}
    ),
    "tasks": with_tasks,
}


@pytest.mark.parametrize("kind", PROGRAMS)
def test_each_kind_of_program_reports_counts_recalls_and_the_error_of_the_loss(kind):
    result = validated(PROGRAMS[kind])
    assert result["accuracy"] == 0.5
    assert result["metrics"] == {"recall_of_class_0": 0.75, "recall_of_class_1": 0.5, "recall_of_class_2": 0}
    assert result["sample"]["examples"] == 8
    assert result["sample"]["classes"] == [4, 2, 2]
    assert result["sample"]["error"] == pytest.approx(LOSSES.std(ddof=1) / np.sqrt(8))


def test_a_regression_has_no_accuracy():
    result = validated(trained(functional.mse_loss, np.float32(TARGETS)[:, None], outputs=1), [1, 0, 0])
    assert result["accuracy"] is None


def own_loss(output, target):
    return (output.sum(1) - target.float().sum(-1)).square().mean()


def test_a_program_says_what_another_loss_predicts():
    assert validated(trained(own_loss, np.array(TARGETS)))["accuracy"] is None
    result = validated(trained(own_loss, np.array(TARGETS), predict=lambda output, target: (output.argmax(1), target)))
    assert result["accuracy"] == 0.5
    assert result["metrics"] == {"recall_of_class_0": 0.75, "recall_of_class_1": 0.5, "recall_of_class_2": 0}
    with pytest.raises(Failed, match=r"predict= returns \(float32\[8, 3\], int64\[8\]\)"):
        validated(trained(own_loss, np.array(TARGETS), predict=lambda *both: both))


def test_a_single_logit_has_two_classes():
    targets = np.float32(TARGETS).clip(0, 1)[:, None]
    result = validated(trained(nn.BCEWithLogitsLoss(), targets, outputs=1), [-1, 1, 1])
    assert result["metrics"] == {"recall_of_class_0": 0.75, "recall_of_class_1": 0.25}


def test_a_loss_that_the_script_does_not_report_is_not_counted():
    assert "sample" not in validated(script(lambda output, y: functional.cross_entropy(output, y) + 5))


def test_the_tokens_of_a_text_are_one_example():
    result = validation([[0, 0, 1], [0, 0, 0]], [[0, 0, 1], [0, 1, -100]], loss=1)
    assert result["sample"] == {"examples": 2, "classes": [2, 2]}
    assert result["accuracy"] == 0.8


def test_predictions_that_do_not_fit_their_targets_are_omitted():
    result = validated(script(lambda output, y: {"loss": 1, "predictions": output, "targets": y}))
    assert result == {"loss": 1, "has_loss": True, "accuracy": None, "metrics": {}}


def test_a_script_that_trains_alone_replaces_no_file_of_the_joint_run():
    with Node(PROGRAMS["join"], steps=1) as node:
        node.gradient_facts["stays_at_site"] = True
        node.gradient(node.start())
        node.finish(IDENTITY)
        assert "saving to best-worker-0-alone.pt" in node.printed()
        assert "after the loop" not in node.printed()


@pytest.mark.parametrize("loss, has_loss", [(np.nan, True), (torch.tensor(np.inf), True), (None, False), ([], False)])
def test_a_loss_that_is_not_finite_differs_from_a_missing_one(loss, has_loss, monkeypatch):
    # Later tests fork this process, and would inherit the warning.
    monkeypatch.setattr("byzsgd._errors.warnings", [])
    measured = validation(loss=loss, predictions=PREDICTIONS, targets=TARGETS)
    assert measured["loss"] is None
    assert measured["has_loss"] == has_loss


def test_examples_without_a_finite_loss_are_counted():
    assert validation(loss=np.nan, losses=[1, np.inf, np.nan])["sample"] == {"examples": 3, "overflows": 2}


@pytest.mark.parametrize("smoothing", [0, 0.2])
def test_servers_measure_the_accuracy_of_a_single_logit(smoothing):
    def data(_):
        return INPUTS, np.clip(TARGETS, 0, 1)

    def loss(output, target):
        return functional.binary_cross_entropy_with_logits(output[:, 0], target * (1 - smoothing) + smoothing / 2)

    with Node(lambda: byzsgd.train(lambda: nn.Linear(3, 1, bias=False), loss, data, data)) as node:
        node.start()
        assert node.evaluate([1, 1, 1])["recall_of_class_1"] == 1
        assert node.evaluate([-1, 1, 1])["accuracy"] == 0.5


def test_a_model_of_fractions_has_no_accuracy():
    def data(_):
        return INPUTS, torch.linspace(0, 0.1, len(INPUTS))[:, None]

    with Node(lambda: byzsgd.train(lambda: nn.Linear(3, 1, bias=False), nn.BCEWithLogitsLoss(), data, data)) as node:
        node.start()
        assert node.evaluate([-1, -1, -1]).get("accuracy") is None


# Whether the first example has the last label is unknown.
LABELS = torch.eye(3)[TARGETS]
LABELS[0, 2] = -1


def masked(output, target):
    return functional.binary_cross_entropy_with_logits(output, target, reduction="none")[target >= 0].mean()


def selected(output, target):
    return functional.binary_cross_entropy_with_logits(output[target >= 0], target[target >= 0])


def weighted(output, target):
    return functional.binary_cross_entropy(output.sigmoid(), target.clamp(min=0), weight=(target >= 0).float())


WITH_LABELS = {
    "train, masked": trained(masked, LABELS),
    "train, selected": trained(selected, LABELS),
    "train, weighted": trained(weighted, LABELS),
    "train, declared": trained(own_loss, LABELS, predict=lambda output, target: (output > 0, target)),
    "join, masked": script(lambda output, _: masked(output, LABELS)),
    "join, selected": script(lambda output, _: selected(output, LABELS)),
    "join, weighted": script(lambda output, _: weighted(output, LABELS)),
    "join, reported": script(lambda output, _: {"loss": 1, "predictions": output > 0, "targets": LABELS}),
}


@pytest.mark.parametrize("kind", WITH_LABELS)
def test_each_label_is_counted_where_it_is_known(kind):
    if kind == "join, selected" and torch.__version__.startswith("1."):
        pytest.skip("this PyTorch does not show an observer how a tensor is indexed")
    assert validated(WITH_LABELS[kind])["sample"]["labels"] == [
        {"examples": [4, 4], "right": [1, 3]},
        {"examples": [6, 2], "right": [5, 1]},
        {"examples": [5, 2], "right": [5, 0]},
    ]


def test_many_classes_are_counted_unless_they_are_tokens():
    sample = validation([0, 0, 99, 0], [99, 99, 99, 0], loss=1)["sample"]
    assert sample["classes"] == [1, *[0] * 98, 3]
    assert sample["recognised"] == [1, *[0] * 98, 1]
    assert validation([[0, 0], [0, 0]], [[99, 99], [99, 0]], loss=1)["sample"] == {"examples": 2}


@pytest.mark.parametrize("uses_copy", [False, True])
def test_a_script_validates_a_given_model_and_ends_before_it_saves(uses_copy):
    def program():
        model = nn.Linear(3, 3, bias=False)
        measured = nn.Linear(3, 3, bias=False) if uses_copy else model
        run = byzsgd.join(model, validate=lambda: functional.cross_entropy(measured(inputs), torch.tensor(TARGETS)))
        inputs = torch.tensor(INPUTS)
        for _ in run.epochs(1):
            nn.init.zeros_(model.weight)
            run.step()
        print("after the loop")

    with Node(program, steps=1) as node:
        node.start()
        node.gradient_facts["stays_at_site"] = True
        node.begin_gradient(IDENTITY, 1, task="finish")
        result = node.answer()["validation"]
        node.wait_for_end()
        assert result["loss"] == pytest.approx(LOSSES.mean())
        assert result["sample"]["classes"] == [4, 2, 2]
        assert "after the loop" not in node.printed()
