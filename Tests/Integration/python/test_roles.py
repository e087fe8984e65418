"""The roles of tensors in `aggregate`, `attack` and the adapters."""

import unittest

import numpy as np
import torch
from torch import nn

import byzsgd
from byzsgd._client.federated import Rounds

RULES = "mda", "guarded-mda", "multi-krum", "geometric-median", {"rule": "median", "before": ["nnm"]}


def model():
    torch.manual_seed(0)
    return nn.Sequential(nn.Linear(30, 4), nn.BatchNorm1d(4), nn.Linear(4, 2))


def states():
    """The models of five sites after 50 to 200 steps. The first has not changed the parameters."""
    found = []
    random = torch.Generator().manual_seed(1)
    for steps in 125, 50, 100, 150, 200:
        state = model().state_dict()
        state["0.weight"] += bool(found) * torch.randn(4, 30, generator=random)
        state["1.num_batches_tracked"] += steps
        found.append(state)
    return found


def combined(models, rule, roles=None, last=None):
    """The result of a round of Flower or FLARE, which uses all models."""
    rounds = Rounds(rule, 1, (), np.asarray, unittest.TestCase().fail, roles)
    return rounds.combine(last or model().state_dict(), {n: (each, False) for n, each in enumerate(models)}, 0)


def aggregated(models, rule, roles=None):
    return byzsgd.aggregate(models, rule, 1, roles=roles)


class Roles(unittest.TestCase):
    def test_an_attacker_cannot_make_a_variance_negative(self):
        models = states()
        models[0]["1.running_var"][0] -= 7
        for rule in RULES:
            for function in combined, aggregated:
                with self.subTest(rule=rule, function=function.__name__):
                    self.assertEqual(function(models, rule)["1.running_var"].tolist(), [1] * 4)

    def test_counters_do_not_hide_an_attacker(self):
        models = states()
        models[0]["2.bias"][0] += 110
        # Some systems send all arrays as floats.
        floats = [{name: tensor.float() for name, tensor in each.items()} for each in models]
        for each in models, floats:
            for result in aggregated(each, "mda"), combined(each, "mda"):
                self.assertLess(result["2.bias"][0], 1)
                self.assertEqual(result["1.num_batches_tracked"], 125)

    def test_no_attacker_decides_the_form(self):
        expected = aggregated(states(), "median")
        for change in (
            lambda state: {name: tensor.half() for name, tensor in state.items()},
            lambda state: {name: tensor.long() for name, tensor in state.items()},
            lambda state: {name: tensor.numpy() for name, tensor in reversed(state.items())},
        ):
            first, *others = states()
            result = aggregated([change(first), *others], "mda")
            self.assertEqual(
                [(name, tensor.dtype) for name, tensor in result.items()],
                [(name, tensor.dtype) for name, tensor in expected.items()],
            )
        self.assertEqual(expected["1.num_batches_tracked"].dtype, torch.int64)
        with self.assertRaisesRegex(ValueError, "vector 0 differs from vector 1: in layer '2.bias' the shape is .3,."):
            aggregated([{**first, "2.bias": torch.zeros(3)}, *others], "mda")

    def test_lists(self):
        models = states()
        models[0]["1.running_var"][0] -= 7
        lists = [list(each.values()) for each in models]
        with self.assertWarnsRegex(UserWarning, "no names.*roles=module"):
            aggregated(lists, "mda")
        for roles in model(), byzsgd.roles(model()), list(byzsgd.roles(model()).values()):
            for layer, expected in zip(aggregated(lists, "mda", roles), aggregated(models, "mda").values()):
                self.assertTrue(torch.equal(layer, expected))
        for roles, problem in [
            (["trained"], "roles has 1 entries, but the model has 9 arrays"),
            (["weight"], "a role is one of: trained, statistic"),
            ("trained", "roles must be a PyTorch module"),
        ]:
            self.assertRaisesRegex(ValueError, problem, aggregated, lists, "mda", roles)
        self.assertRaisesRegex(ValueError, "no entry for the array '0.weight'", aggregated, models, "mda", model()[0])

    def test_frozen_and_local_layers(self):
        module = model()
        models = states()
        module[1].requires_grad_(False)
        roles = byzsgd.roles(module, local="2")
        models[0]["1.weight"] += 1
        models[1]["2.bias"] = torch.zeros(7)
        del models[2]["2.weight"]
        result = aggregated(models, "mda", roles)
        self.assertEqual((list(result), result["1.weight"].tolist()), (list(roles)[:-2], [1] * 4))
        result = combined(models, "mda", roles)
        for name in "1.weight", "2.weight", "2.bias":
            np.testing.assert_array_equal(result[name], module.state_dict()[name])

    def test_an_attack_changes_only_what_is_trained(self):
        forged = byzsgd.attack("sign-flip", states())
        self.assertEqual((forged["1.weight"][0], forged["1.running_var"][0]), (-1, 1))
