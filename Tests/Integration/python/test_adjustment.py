"""How programs count their classes, and apply the label adjustment that their node has computed."""

import numpy as np
import pytest
import torch
from node import Failed, Node
from torch import nn
from torch.utils.data import DataLoader, Dataset, Subset, TensorDataset, WeightedRandomSampler, default_collate

import byzsgd

# The input of an example says which one it is. Only the third has the class 1.
INPUTS = torch.eye(5)
LABELS = torch.tensor([0, 0, 1, 0, 0])
DATASET = TensorDataset(INPUTS, LABELS)
# Both classes are then drawn equally often, and a model of zeros gives class 0 the probability 3/4.
ADJUSTMENT = {"class_weights": [0.625, 2.5], "logit_offsets": [np.log(3), 0]}
# For each example, how often it is drawn, times that probability minus its label.
GRADIENT = np.array([1 / 8, 1 / 8, 1 / 2, 1 / 8, 1 / 8]) * [-1 / 4, -1 / 4, 3 / 4, -1 / 4, -1 / 4]
CROSS_ENTROPY = nn.CrossEntropyLoss()


def node_with(data, loss=CROSS_ENTROPY, logits=2, batch=100, **facts):
    node = Node(lambda: byzsgd.train(lambda: nn.Linear(5, logits, bias=False), loss, lambda worker: data), batch=batch)
    node.gradient_facts.update(facts, counts_classes=True)
    return node


def counts(node, step=0):
    node.begin_gradient(np.zeros(node.length), step)
    return node.answer().get("class_counts")


def obstacle(node, step=0):
    node.begin_gradient(np.zeros(node.length), step)
    return node.answer().get("label_obstacle")


def mean_gradient(node):
    """That of the weights of the first logit."""
    return np.mean([node.gradient(np.zeros(node.length), step)[0][:5] for step in range(30)], axis=0)


@pytest.mark.parametrize(
    "data",
    [(INPUTS, LABELS), list(zip(INPUTS, LABELS)), DataLoader(Subset(DATASET, [4, 3, 2, 1, 0] * 20), 100, shuffle=True)],
)
def test_examples_of_any_form_are_counted_and_adjusted(data):
    with node_with(data, **ADJUSTMENT) as node:
        np.testing.assert_allclose(mean_gradient(node), GRADIENT, atol=0.025)
        first, second = counts(node)
    assert first == 4 * second


def test_a_single_logit_gets_the_difference_of_the_offsets():
    with node_with((INPUTS, LABELS.float()[:, None]), nn.BCEWithLogitsLoss(), logits=1, **ADJUSTMENT) as node:
        np.testing.assert_allclose(mean_gradient(node), -GRADIENT, atol=0.025)
        assert counts(node) == [4, 1]


def test_the_model_decides_the_number_of_classes_and_ignored_labels_do_not_count():
    with node_with((INPUTS, LABELS), nn.CrossEntropyLoss(ignore_index=1), logits=3) as node:
        assert counts(node) == [4, 0, 0]


def test_counting_changes_no_batch():
    with node_with(list(zip(INPUTS, LABELS))) as counting, node_with(list(zip(INPUTS, LABELS))) as plain:
        plain.gradient_facts["counts_classes"] = False
        np.testing.assert_array_equal(mean_gradient(counting), mean_gradient(plain))


@pytest.mark.parametrize(
    ("data", "loss", "reason"),
    [
        (DATASET, nn.CrossEntropyLoss(torch.tensor([1.0, 4.0])), "loss"),
        (DATASET, nn.CrossEntropyLoss(label_smoothing=0.1), "loss"),
        (DATASET, nn.MultiMarginLoss(), "loss"),
        ((INPUTS, torch.full((5, 2), 0.5)), CROSS_ENTROPY, "targets"),
        ((INPUTS, torch.ones(5, 2)), nn.BCEWithLogitsLoss(), "targets"),
        (DataLoader(DATASET, 5, sampler=WeightedRandomSampler([1] * 5, 5)), CROSS_ENTROPY, "sampler"),
    ],
)
def test_other_losses_targets_and_samplers_are_left_alone(data, loss, reason):
    with node_with(data, loss) as node:
        assert [counts(node, step) for step in range(2)] == [None, None]
        assert obstacle(node, 2) == reason


@pytest.mark.parametrize(("last", "reason"), [(nn.Softmax(1), "softmax"), (nn.LogSoftmax(1), None)])
def test_a_model_that_returns_probabilities_is_left_alone(last, reason):
    with Node(
        lambda: byzsgd.train(lambda: nn.Sequential(nn.Linear(5, 2), last), CROSS_ENTROPY, lambda _: DATASET)
    ) as node:
        node.gradient_facts.update(counts_classes=True)
        assert obstacle(node) == reason
        assert counts(node, 1) == (None if reason else [4, 1])


@pytest.mark.parametrize(("classes", "rows"), [(2, 100), (1000, 4)])
def test_the_node_gets_a_limited_number_of_logits_without_offsets(classes, rows):
    with node_with(DATASET, logits=classes, logit_offsets=[1] * classes, needs_logits=True) as node:
        node.begin_gradient(np.zeros(node.length), 0)
        node.answer()
        node.begin_gradient(np.zeros(node.length), 1)
        assert node.answer()["logits"] == [[0] * classes] * rows


class Huge(Dataset):
    """Its first quarter has the class 1."""

    def __len__(self):
        return 4_000_000

    def __getitem__(self, row):
        return INPUTS[0], int(row < 1_000_000)


def test_a_large_data_set_is_counted_by_a_growing_sample():
    with node_with(Huge(), batch=500) as node:
        found = [counts(node, step) for step in range(3)]
    assert [sum(each) for each in found] == [500, 1000, 1500]
    assert found[-1][1] / 1500 == pytest.approx(0.25, abs=0.04)


def test_a_sample_claims_to_lack_a_class_only_once_it_is_complete():
    with node_with([(INPUTS[0], 0)] * 400, batch=300) as node:
        assert [counts(node, step) for step in range(2)] == [[300, 1], [400, 0]]


def test_counting_does_not_stack_examples_of_unequal_length():
    data = DataLoader([(torch.ones(1 + row, 5), row % 2) for row in range(5)], batch_size=1)
    model = lambda: nn.Sequential(nn.AdaptiveAvgPool2d((1, 5)), nn.Flatten(), nn.Linear(5, 2))  # noqa: E731
    with Node(lambda: byzsgd.train(model, CROSS_ENTROPY, lambda worker: data), batch=1) as node:
        node.gradient_facts.update(counts_classes=True)
        assert counts(node) == [3, 2]


def test_counting_ends_no_run_whose_batches_need_several_examples():
    def paired(examples):
        return default_collate([examples[1], examples[0], *examples[2:]])

    with node_with(DataLoader(DATASET, 5, collate_fn=paired)) as node:
        assert [counts(node, step) for step in range(2)] == [None, None]


def test_more_classes_than_servers_take_are_not_counted():
    with node_with(DATASET, logits=20_001) as node:
        assert counts(node) is None


def script(labels=LABELS, classes=2, samples=True, adjusts=True, last=lambda logits: logits):
    def program():
        model = nn.Linear(5, 2, bias=False)
        optimizer = torch.optim.SGD(model.parameters(), 1)
        run = byzsgd.join(model)
        adjusted = run.adjust(labels.repeat(20), classes)
        loader = run.loader(
            DataLoader(Subset(DATASET, list(range(5)) * 20), 100, sampler=adjusted if samples else None)
        )
        for _ in run.epochs(1):
            for inputs, targets in loader:
                optimizer.zero_grad()
                logits = last(model(inputs))
                nn.functional.cross_entropy(adjusted(logits) if adjusts else logits, targets).backward()
                optimizer.step()
                run.step()

    return program


def test_a_script_gets_the_same_adjustment():
    with Node(script()) as node:
        node.gradient_facts.update(ADJUSTMENT, counts_classes=True)
        np.testing.assert_allclose(mean_gradient(node), GRADIENT, atol=0.025)
        assert counts(node, 30) == [80, 20]


def test_a_script_that_passes_probabilities_is_left_alone():
    with Node(script(last=nn.Softmax(1))) as node:
        node.gradient_facts.update(counts_classes=True)
        assert counts(node) is None
        assert obstacle(node, 1) == "softmax"


def test_outside_of_a_run_the_sampler_only_shuffles():
    adjusted = byzsgd.join(nn.Linear(5, 2)).adjust([0, 1] * 20, classes=np.int64(2))
    assert sorted(adjusted) == list(range(40)) != list(adjusted)
    assert torch.equal(adjusted(INPUTS[:, :2]), INPUTS[:, :2])


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"labels": LABELS / 2}, "one class for each example"),
        ({"labels": 2 * LABELS}, "from 0 to 1, but one label is 2"),
        ({"labels": LABELS - 1}, "one label is -1"),
        ({"labels": np.array(list("aabaa"))}, "the labels are not numbers"),
        ({"labels": LABELS[:4]}, "80 labels, but the data set has 100 examples"),
        ({"classes": ["a", "b"]}, "the model's number of classes"),
        ({"samples": False}, "draw the examples with"),
        ({"adjusts": False}, "pass the logits"),
        ({"classes": 3}, "classes=3, but the logits are"),
    ],
)
def test_a_script_that_misuses_the_adjustment_is_rejected(options, message):
    with pytest.raises(Failed, match=message), Node(script(**options)) as node:
        node.gradient(np.zeros(10))
