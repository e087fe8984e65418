"""The roles of a module's tensors in a run, the check at every exchange, and `load`."""

import json
import tempfile
import types
import unittest
from unittest import mock

import torch
from node import elsewhere
from torch import nn
from torch.nn import functional

import byzsgd
from byzsgd import ProgramError
from byzsgd._model import frozen, safetensors
from byzsgd._model.exported import ExportedFile
from byzsgd._model.network import Network
from byzsgd._node.arrays import Vector
from byzsgd._node.messages import FileRequest
from byzsgd._worker.model_files import additions


def test_projections_see_each_part_of_a_tensor_but_no_rounding():
    tensor = torch.randn(300, 1001, generator=torch.Generator().manual_seed(1))
    own = torch.tensor(frozen.projections(tensor))

    def difference(other):
        return (torch.tensor(frozen.projections(other)) - own).norm() / own.norm()

    assert difference(tensor.bfloat16()) < 0.005
    assert difference(tensor[[1, 0, *range(2, 300)]]) > 0.02
    assert difference(torch.cat([tensor[:-1], -tensor[-1:]])) > 0.02


def test_projections_are_those_of_stored_topologies():
    numbers = frozen.projections(torch.tensor([1.0, -2.0, torch.inf]))
    assert [round(number) for number in numbers] == [5774, 2186, -3437, -8671, -824]


class Model(nn.Module):
    def __init__(self):
        super().__init__()
        self.body = nn.Linear(4, 8).requires_grad_(False)
        self.norm = nn.BatchNorm1d(8)
        self.head = nn.Linear(8, 1)
        self.criterion = nn.BCEWithLogitsLoss(pos_weight=torch.rand(1))
        self.register_buffer("mask", torch.full((3,), -torch.inf))

    def forward(self, x):
        return self.head(self.norm(self.body(x)))


def task_of(network):
    """A task with the initial parameters."""
    arrays = {name: array for part in network.start() for name, array in part.items()}
    shapes = {name: array.shape for name, array in arrays.items()}
    size = sum(array.nbytes for array in arrays.values())
    task = types.SimpleNamespace(parameters=Vector(bytearray(size), shapes), result=Vector(bytearray(size), shapes))
    for name, array in arrays.items():
        task.parameters.tensors[name][...] = array
    return task


def exchange(network, task):
    network.write(task.result, moved_from=task.parameters)
    network.check(task)
    network.load(task.parameters)


class Selectors(unittest.TestCase):
    def test_default_roles(self):
        self.assertEqual(
            byzsgd.roles(Model()),
            {
                **dict.fromkeys(["mask", "body.weight", "body.bias"], "frozen"),
                **dict.fromkeys(["norm.weight", "norm.bias", "head.weight", "head.bias"], "trained"),
                **dict.fromkeys(["norm.running_mean", "norm.running_var"], "statistic"),
                "norm.num_batches_tracked": "counter",
                "criterion.pos_weight": "local",
            },
        )

    def test_forms(self):
        model = Model()
        norm = [f"norm.{name}" for name in model.norm.state_dict()]
        for local in "norm.*", "norm", nn.BatchNorm1d, model.norm, [model.norm.parameters(), *model.norm.buffers()]:
            network = Network(model, None, local=local, trained_later="body.w*")
            self.assertEqual(list(network.local), [*norm, "criterion.pos_weight"])
            trained, others = network.start()
            self.assertEqual(list(trained), ["body.weight", "head.weight", "head.bias"])
            # Nodes compare the names, and so agree on what is local.
            self.assertEqual(list(others), ["frozen:mask", "frozen:body.bias", *(f"local:{name}" for name in norm)])

    def test_selectors_that_select_nothing(self):
        for options, problem in [
            ({"local": ["norm", "haed.*"]}, 'local= has "haed.*", which selects no tensor.*the nearest is head.*'),
            ({"local": nn.BatchNorm2d}, "the nearest is BatchNorm1d"),
            ({"local": Model().head}, "pass a part of this model"),
            ({"trained_later": "norm.running_var"}, "trained_later= has"),
            ({"local": 3}, "local= takes names"),
            ({"local": "*"}, "nothing to train together"),
        ]:
            with self.subTest(problem), self.assertRaisesRegex(ProgramError, problem):
                Network(Model(), None, **options)


class Exchanges(unittest.TestCase):
    def after(self, change, **options):
        """Changes a model before its sixth exchange."""
        model = Model()
        network = Network(model, None, **options)
        task = task_of(network)
        for _ in range(5):
            exchange(network, task)
        with torch.no_grad():
            change(model)
        for _ in range(2):
            exchange(network, task)
        return model, network, task

    def test_errors(self):
        for change, problem in [
            (lambda model: model.requires_grad_(), r"body.weight, body.bias did not .* trained_later=\['body.\*'\]"),
            (lambda model: model.body.bias.requires_grad_(), r"trained_later=\['body.bias'\]"),
            (lambda model: model.body.weight[0, 1].add_(1e-3), r"changes body.weight .* local=\['body.weight'\]"),
            (lambda model: model.body.weight.data.add_(1), "changes body.weight"),
            (lambda model: model.mask.zero_(), "changes mask"),
            (lambda model: setattr(model, "body", nn.Linear(4, 8).requires_grad_(False)), "changes body.weight"),
            (lambda model: setattr(model, "head", nn.Linear(8, 1)), "no longer has the tensors head.weight, head.bias"),
            (lambda model: setattr(model, "norm", nn.Identity()), "no longer has the tensors norm.weight"),
            (lambda model: setattr(model, "adapter", nn.Linear(8, 1)), r"new tensors adapter.weight.*'adapter.\*'"),
            (lambda model: model.register_buffer("mean", torch.zeros(1)), "new tensors mean"),
            (lambda model: setattr(model.norm, "running_var", torch.ones(9)), "shape of norm.running_var"),
            (lambda model: setattr(model.head.bias, "data", torch.ones(2)), "shape of head.bias"),
        ]:
            with self.subTest(problem), self.assertRaisesRegex(ProgramError, problem):
                self.after(change)

    def test_what_is_allowed(self):
        for number, change in enumerate(
            [
                lambda model: model.double(),
                lambda model: model.bfloat16(),
                lambda model: model.head.requires_grad_(False),
                lambda model: model.load_state_dict(model.state_dict()),
                lambda model: setattr(model, "norm", nn.DataParallel(model.norm)),
                lambda model: nn.SyncBatchNorm.convert_sync_batchnorm(model).double(),
                lambda model: setattr(model, "criterion", nn.CrossEntropyLoss(torch.ones(3))),
                lambda model: setattr(model, "second", nn.CrossEntropyLoss(torch.ones(3))),
                lambda model: model.register_buffer("cache", torch.zeros(1), persistent=False),
            ]
        ):
            with self.subTest(number):
                model, network, task = self.after(change)
                task.parameters.tensors["norm.running_var"][...] = 7
                network.load(task.parameters)
                self.assertEqual(getattr(model.norm, "module", model.norm).running_var[0], 7)

    def test_layers_that_are_trained_later_or_local(self):
        def change(model):
            model.body.requires_grad_().bias.sub_(1)
            model.head = nn.Linear(8, 5)
            model.criterion.pos_weight.fill_(59)

        model, network, task = self.after(change, trained_later="body", local="head")
        self.assertIs(network.local["head.bias"], model.head.bias)
        self.assertEqual(model.criterion.pos_weight, 59)
        with torch.no_grad():
            model.body.bias.sub_(1)
        exchange(network, task)
        self.assertAlmostEqual(task.result.tensors["body.bias"][0], 1, 5)

    def test_an_exchange_does_not_read_frozen_tensors(self):
        _, network, task = self.after(lambda model: None)
        with mock.patch.object(frozen, "checksum", self.fail), mock.patch.object(frozen, "samples", self.fail):
            exchange(network, task)

    def test_local_layers_may_change_the_output(self):
        self.assertEqual(elsewhere(self.train_local_normalisation), 1)

    @staticmethod
    def train_local_normalisation():
        network = Network(Model(), functional.mse_loss, local="norm")
        batch = (torch.randn(9, 4), torch.ones(9, 1))
        task = task_of(network)
        network.begin_probe(batch, task.parameters, None)
        network.differentiate(batch, None)
        exchange(network, task)
        return int(network.module.norm.num_batches_tracked)


class Loading(unittest.TestCase):
    def load(self, module, source, omitted=(), **options):
        """Loads a file like that of `byzsgd export` for the module `source`."""
        arrays = {name: array for part in Network(source, None, **options).start() for name, array in part.items()}
        samples = {name: json.dumps(arrays.pop(name).tolist()) for name in list(arrays) if ":" in name}
        with tempfile.NamedTemporaryFile() as file:
            tensors = {name: torch.tensor(array) for name, array in arrays.items() if not name.startswith(omitted)}
            lists = {"common": json.dumps(list(tensors)), "added": "[]", "columns": "[]", "classes": "[]"}
            safetensors.write(file, tensors, {"export_version": "2", "seed": "1", **lists, **samples})
            file.flush()
            return byzsgd.load(module, file.name)

    def setUp(self):
        self.source = Model()
        self.own = Model()
        self.own.body = self.source.body

    def test_local_tensors_stay(self):
        self.source.norm.running_var.fill_(7)
        self.own.head = nn.Linear(8, 5)
        expected = [tensor.tolist() for tensor in (self.own.head.bias, self.own.criterion.pos_weight)]
        self.load(self.own, self.source, local="head")
        self.assertEqual([tensor.tolist() for tensor in (self.own.head.bias, self.own.criterion.pos_weight)], expected)
        self.assertEqual(self.own.norm.running_var[0], 7)

    def test_missing_tensors(self):
        for omitted in "head", "norm.running_var":
            with self.assertRaisesRegex(ProgramError, f"lacks the tensors {omitted}"):
                self.load(self.own, self.source, omitted)
        self.assertFalse(torch.equal(self.own.head.weight, self.source.head.weight))
        self.own.extra = nn.Linear(1, 1).requires_grad_(False)
        self.assertRaisesRegex(ProgramError, "lacks the tensors extra.weight", self.load, self.own, self.source)
        self.assertRaisesRegex(ProgramError, "extra.weight, which the module lacks", self.load, self.source, self.own)


class AddedTensors(unittest.TestCase):
    """A model with a frozen layer, a layer that is used twice, and a local one."""

    def module(self):
        twice = nn.Linear(4, 4)
        return nn.Sequential(nn.Linear(4, 4).requires_grad_(False), twice, twice, nn.Linear(4, 1))

    def setUp(self):
        self.network = Network(self.module(), None, local="3.*")
        self.vector = task_of(self.network).parameters
        self.added = additions(self.network, FileRequest("add", "", self.vector))

    def values_with(self, forged):
        tensors = {**self.network.trained, **self.added, **forged}
        samples = {name: each.samples for name, each in self.network.layout.fingerprints.items()}
        return ExportedFile("file", 1, tensors, samples, set()).values_for(self.network.layout)

    def test_local_tensors_need_a_request(self):
        self.assertEqual(list(self.added), ["0.bias", "0.weight", "2.bias", "2.weight"])

    def test_forged_tensors(self):
        self.assertEqual(len(self.values_with({})), 4)
        self.assertRaisesRegex(ProgramError, "tied to it", self.values_with, {"2.bias": torch.ones(4)})
        self.assertRaisesRegex(ProgramError, "not the one that the run", self.values_with, {"0.bias": torch.ones(4)})
        self.assertRaisesRegex(ProgramError, r"'\\x1b', which the module", self.values_with, {"\x1b": torch.ones(4)})

    def test_only_a_worker_with_such_layers_needs_the_initial_model(self):
        Network(nn.Linear(1, 1), None, initial_model="absent")
        with self.assertRaisesRegex(ProgramError, "cannot read absent: .* workers need it, too"):
            Network(self.module(), None, initial_model="absent")
