"""Gradients on poisoned batches, and the metrics that show their effect."""

import unittest

import numpy as np
import torch
from node import Failed, Node
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd._model import poison

FLIP = {"kind": "label-flip"}
BACKDOOR = {"kind": "backdoor", "target": 0}
RELABEL = {"kind": "relabel", "source": 1, "target": 2}
MARGIN = {"kind": "margin", "source": 0}

# With the identity as weights, the predictions are 0, 1, 2, 2, 2, 1.
EXAMPLES = np.eye(3, dtype="float32")[[0, 1, 2, 2, 2, 1]], np.array([0, 1, 1, 1, 2, 2])
IDENTITY = np.eye(3, dtype="float32").ravel()


def classifier(examples=EXAMPLES, outputs=3, loss=functional.cross_entropy, **options):
    def model():
        return nn.Linear(3, outputs, bias=False)

    return Node(lambda: byzsgd.train(model, loss, lambda worker: examples, lambda server: examples, **options), batch=4)


class Batches(unittest.TestCase):
    def test_flipped_labels(self):
        """The fault flips classes, and does not change padding."""
        output = torch.zeros(4, 3)
        self.assertEqual(poison.flipped(torch.tensor([0, 1, 2, -100]), output).tolist(), [2, 1, 0, -100])
        self.assertEqual(poison.flipped(torch.tensor([[0.5]]), torch.zeros(1, 1)).tolist(), [[-0.5]])

    def test_images_appear_with_and_without_the_chequerboard(self):
        for dtype, darkest in (torch.float32, -20), (torch.uint8, 0):
            images = torch.tensor([[[[50, 0], [50, 100]]]], dtype=dtype)
            fault = poison.Poison("backdoor", target=7, size=0.2)
            inputs, targets = poison.with_and_without_backdoor((images, torch.tensor([1])), fault, None)
            self.assertEqual(inputs[:, 0].tolist(), [[[70, darkest], [30, 120]], [[50, 0], [50, 100]]])
            self.assertEqual(targets.tolist(), [7, 1])

    def test_relabelling_equals_other_labels(self):
        with classifier() as node, classifier((EXAMPLES[0], np.array([0, 2, 2, 2, 2, 2]))) as other:
            poisoned = node.gradient(IDENTITY, poison=RELABEL)[0].tolist()
            self.assertEqual(poisoned, other.gradient(IDENTITY)[0].tolist())
            self.assertNotEqual(poisoned, node.gradient(IDENTITY)[0].tolist())

    def test_the_gradient_of_a_backdoor(self):
        """In a linear model, all but the trigger cancels. Half of the examples have that."""
        with classifier((np.float32([[0, 0, 1]]), np.array([2]))) as node:
            gradient = node.gradient(0 * IDENTITY, poison=BACKDOOR)[0].reshape(3, 3)
        np.testing.assert_allclose(gradient, np.outer([-1, 0.5, 0.5], [0.1, -0.1, 0.1]) / 2, atol=1e-6)

    def test_the_gradient_of_the_margin_does_not_vanish(self):
        """The model is sure of the only example of class 0."""
        with classifier() as node:
            gradient = node.gradient(100 * IDENTITY, poison=MARGIN)[0].reshape(3, 3)
        np.testing.assert_allclose(gradient, [[-1, 0, 0], [0.5, 0, 0], [0.5, 0, 0]], atol=1e-6)

    def test_errors(self):
        numbers = {"examples": (EXAMPLES[0], EXAMPLES[0]), "loss": functional.mse_loss}
        for options, fault, message in (
            ({}, {**BACKDOOR, "target": 3}, "names the class 3, but classes are 0 to 2"),
            ({}, {**RELABEL, "source": 5}, "names the class 5"),
            (numbers, RELABEL, "needs targets that are classes"),
            (numbers, MARGIN, "the label of lock-out needs one class for each example"),
            ({}, {**MARGIN, "source": 5}, "has no example of the class 5"),
            (numbers, BACKDOOR, "pass backdoor="),
            ({"examples": (EXAMPLES[0].astype(int), EXAMPLES[1])}, BACKDOOR, "and type torch.int64: pass backdoor="),
            ({"backdoor": lambda inputs, targets, target: inputs}, BACKDOOR, "must return"),
            ({"backdoor": lambda *batch: batch[:2]}, {**BACKDOOR, "size": 0.2}, "is for the default trigger"),
        ):
            with self.subTest(message), classifier(**options) as node, self.assertRaisesRegex(Failed, message):
                node.gradient(IDENTITY, poison=fault)

    def test_a_program_cannot_ignore_it(self):
        def applying(*kinds):
            def program():
                for task in byzsgd.tasks({"weight": np.zeros(9)}, poisons=kinds):
                    task.gradient["weight"] = 0
                    task.answer(loss=bool(task.poison))

            return Node(program)

        with applying("relabel") as node:
            self.assertEqual(node.gradient(IDENTITY, poison=RELABEL)[1], 1)
            self.assertEqual(node.gradient(IDENTITY)[1], 0)
        for kinds, fault in ([], FLIP), (["label-flip"], BACKDOOR):
            with applying(*kinds) as node, self.assertRaisesRegex(Failed, f"pass poisons=..{fault['kind']}"):
                node.gradient(IDENTITY, poison=fault)


class Metrics(unittest.TestCase):
    def test_recall_and_success(self):
        with classifier() as node:
            values = node.evaluate(IDENTITY)
            self.assertEqual([values[f"recall_of_class_{label}"] for label in range(3)], [1, 1 / 3, 1 / 2])
            self.assertNotIn("attack_success", values)
            self.assertEqual(node.evaluate(IDENTITY, RELABEL), {**values, "attack_success": 2 / 3})
            self.assertEqual(node.evaluate(IDENTITY, BACKDOOR), {**values, "attack_success": 0})
            # The trigger raises the first feature by a tenth.
            sensitive = np.diag(np.float32([20, 1, 1])).ravel()
            self.assertEqual(node.evaluate(sensitive, BACKDOOR)["attack_success"], 1)

    def test_the_programs_own_backdoor(self):
        """Of the four examples of other classes, the model takes two for class 2 anyway."""
        with classifier(backdoor=lambda inputs, targets, target: (inputs, targets.fill_(target + 2))) as node:
            self.assertEqual(node.evaluate(IDENTITY, BACKDOOR)["attack_success"], 1 / 2)

    def test_recalls_give_way(self):
        many = {f"metric {number}": lambda output, target: 0 for number in range(62)}
        for options in {"outputs": 33}, {"metrics": many}:
            with classifier(**options) as node:
                self.assertNotIn("recall_of_class_0", node.evaluate(node.start()))
