"""All that a program trains is shared exactly, and an evaluation leaves no trace in it."""

import math

import numpy as np
import pytest
import torch
from node import Failed, Node, elsewhere
from test_advice import sgd, training
from test_data import rows
from test_join import COMMON, complete, said, say
from torch import nn
from torch.nn.functional import mse_loss
from torch.nn.utils import prune
from torch.utils.data import DataLoader, TensorDataset

import byzsgd
from byzsgd._worker import parts


class ScaledLoss(nn.Module):
    def __init__(self):
        super().__init__()
        self.scale = nn.Parameter(torch.ones(1))

    def forward(self, output, target):
        return mse_loss(self.scale * output, target)


def with_scaled_loss(joined, tells):
    """A script whose optimizer also trains its loss. It passes on only the optimizer, or only the loss."""

    def script():
        model = nn.Linear(4, 1)
        criterion = ScaledLoss()
        run = byzsgd.join(**joined(model, criterion))
        optimizer = sgd([*model.parameters(), *criterion.parameters()])
        for _ in run.epochs(run.steps, *[optimizer] * (tells == "optimizer")):
            optimizer.zero_grad()
            loss = criterion(model(torch.eye(4)), torch.ones(4, 1))
            loss.backward()
            optimizer.step()
            run.step(loss if tells == "loss" else None)

    return Node(script)


@pytest.mark.parametrize("tells", ["optimizer", "loss"])
def test_a_script_must_join_with_all_that_it_trains(tells):
    refusal = pytest.raises(Failed, match=r"\[float32\[1\]\], which are not part of the model")
    with with_scaled_loss(lambda model, _: {"model": model}, tells) as node, refusal:
        node.train(2)
    with with_scaled_loss(lambda *both: {"model": both}, tells) as node:
        assert complete(node)[-1] != 1
    with with_scaled_loss(lambda *both: {"model": both, "local": both[1]}, tells) as node:
        assert len(complete(node)) == 6


def test_a_teacher_need_not_join():
    def script():
        student = nn.Linear(4, 1)
        teacher = nn.Linear(4, 1)
        run = byzsgd.join(student)
        optimizer = sgd(student.parameters())
        for _ in run.epochs(run.steps, optimizer):
            optimizer.zero_grad()
            loss = mse_loss(student(torch.eye(4)), teacher(torch.eye(4)))
            loss.backward()
            optimizer.step()
            run.step(loss)
        say("loss", loss.item())

    with Node(script) as node:
        complete(node)
        assert said(node, "loss")[0][0] < 0.01


def test_train_refuses_a_loss_with_parameters_unless_they_are_frozen():
    with training(loss=ScaledLoss()) as node, pytest.raises(Failed, match=r"outside of the model.*requires_grad_"):
        node.train(1)
    with training(loss=ScaledLoss().requires_grad_(False)) as node:
        assert node.evaluate(node.train(60))["loss"] < 0.01


class MasterInState(torch.optim.Optimizer):
    """SGD on a 64-bit copy of the weights."""

    def __init__(self, parameters):
        super().__init__(parameters, {})

    def master(self, index, tensor):
        return self.state[tensor].setdefault("master", tensor.double())

    @torch.no_grad()
    def step(self):
        for index, tensor in enumerate(self.param_groups[0]["params"]):
            tensor.copy_(self.master(index, tensor).sub_(0.1 * tensor.grad))


class MasterInList(MasterInState):
    def __init__(self, parameters):
        super().__init__(parameters)
        self.masters = [tensor.detach().double() for tensor in parameters]

    def master(self, index, tensor):
        return self.masters[index]


@pytest.mark.parametrize("optimizer", [MasterInState, MasterInList])
def test_master_weights_follow_the_global_model(optimizer, tmp_path, monkeypatch):
    monkeypatch.setattr(parts, "SAVING_SHARE", math.inf)
    models = np.random.default_rng(0).normal(size=(6, 5))

    def changes(make):
        """The worker restarts after three steps, and the global model ignores what it sends."""
        found = []
        for steps in range(3), range(3, 6):
            with training(optimizer=make) as node:
                node.gradient_facts.update(state=str(tmp_path / make.__name__), saves_state=True)
                (tmp_path / make.__name__).mkdir(exist_ok=True)
                node.start()
                found += [node.gradient(models[step], step)[0] for step in steps]
        return found

    np.testing.assert_allclose(changes(optimizer), changes(sgd), atol=1e-5)


def test_a_schedule_free_optimizer_is_refused():
    refusal = pytest.raises(Failed, match="trains with other weights than its eval")
    with training(optimizer=lambda each: sgd([{"params": each, "train_mode": True}])) as node, refusal:
        node.train(1)


class Shifted(nn.Linear):
    def __init__(self, offset):
        super().__init__(4, 1)
        self.register_buffer("offset", offset)

    def forward(self, inputs):
        say("offset", self.offset.item())
        return super().forward(inputs.to(self.weight))


def test_a_wide_buffer_keeps_its_value():
    with training(lambda: Shifted(torch.tensor(1e9 + 0.5, dtype=torch.float64))) as node:
        node.evaluate(node.train(2))
        assert set(said(node, "offset")) == {(1e9 + 0.5,)}


def test_the_mean_of_counters_is_rounded():
    with training(lambda: Shifted(torch.tensor(0))) as node:
        node.start()
        assert node.gradient([*COMMON, 2.9999])[0][-1] == 3


def test_a_counter_that_does_not_fit_is_refused():
    with pytest.raises(Failed, match="offset has an integer that does not fit"):
        training(lambda: Shifted(torch.tensor(2**24 + 1)))


@pytest.mark.parametrize("backend", ["fbgemm", "qnnpack"])
def test_the_advice_for_observers_of_quantisation(backend):
    def model(is_calibrated):
        layers = nn.Sequential(nn.Linear(4, 3), nn.Linear(3, 1))
        layers.qconfig = torch.ao.quantization.get_default_qat_qconfig(backend)
        prepared = torch.ao.quantization.prepare_qat(layers)
        if is_calibrated:
            prepared(torch.randn(32, 4))
        return prepared

    with training(lambda: model(False)) as node, pytest.raises(Failed, match="first run the model on a batch"):
        node.train(2)

    def alone():
        torch.manual_seed(1)
        module = model(True)
        optimizer = sgd(module.parameters())
        for _ in range(20):
            optimizer.zero_grad()
            mse_loss(module(inputs), targets).backward()
            optimizer.step()
        return nn.utils.parameters_to_vector(module.parameters()).tolist()

    inputs, targets = map(torch.from_numpy, rows())
    whole = DataLoader(TensorDataset(inputs, targets), len(inputs))
    # With a scale for each channel, a further error advises this for the integers among the buffers.
    with training(lambda: model(True), data=lambda _: whole, local="*.zero_point") as node:
        assert node.train(20)[:19] == pytest.approx(elsewhere(alone), abs=1e-4)


def test_the_advice_for_pruning():
    def script(has_mask):
        model = nn.Linear(4, 1)
        if has_mask:
            prune.identity(model, "weight")
        run = byzsgd.join(model)
        for step in run.epochs(run.steps):
            if step == 2:
                prune.l1_unstructured(model, "weight", 3)
            run.step()
        say("kept", model.weight_mask.sum().item())

    with Node(lambda: script(False)) as node, pytest.raises(Failed, match="weight_mask.*call prune.identity"):
        node.train(3)
    with Node(lambda: script(True)) as node:
        node.finish(node.train(40))
        assert said(node, "kept") == [(1,)]


class Slope(nn.Linear):
    def forward(self, inputs):
        inputs = inputs.clone().requires_grad_()
        energy = super().forward(inputs).square().sum()
        return torch.autograd.grad(energy, inputs, create_graph=self.training)[0][:, :1]


def test_the_advice_for_a_model_that_needs_gradients(monkeypatch):
    with training(lambda: Slope(4, 1)) as node, pytest.raises(Failed, match=r"@torch.enable_grad\(\)"):
        node.evaluate(node.start())
    monkeypatch.setattr(Slope, "forward", torch.enable_grad()(Slope.forward))
    with training(lambda: Slope(4, 1)) as node:
        assert node.evaluate(0 * node.start())["loss"] > 0


def test_a_validation_leaves_no_trace():
    def script():
        model = nn.Sequential(nn.Linear(4, 1), nn.BatchNorm1d(1), nn.BatchNorm1d(1))
        model.calls = 0
        model.register_buffer("memory", torch.zeros(1), persistent=False)

        def validate():
            say("mode", model[1].training)
            model.train()(torch.eye(4)).sum().backward()
            model.calls += 1
            model.memory += 1
            for tensor in model.parameters():
                tensor.data += 1
            return 0

        run = byzsgd.join(model, validate=validate, local="2")
        while run.step():
            state = [tensor.sum().item() for tensor in (*model[2].state_dict().values(), model.memory)]
            say("state", model.calls, model[0].weight.grad, model.training, *state)

    with Node(script) as node:
        node.gradient_facts["validates"] = True
        start = node.start()
        for step in range(3):
            change, _ = node.gradient(start, step)
        assert said(node, "mode") == [(False,)] * 2
        assert said(node, "state") == [(0, None, True, 1, 0, 0, 1, 0, 0)] * 2
        assert not change[:7].any()
        assert np.array_equal(change[7:], start[7:])


class Merging(nn.Linear):
    """Adds an adapter to its frozen bias for an evaluation, and fills a cache when it first needs one."""

    def __init__(self):
        super().__init__(4, 1)
        nn.init.zeros_(self.bias.requires_grad_(False))
        self.rows = None
        self.register_buffer("cache", torch.zeros(0), persistent=False)

    def train(self, mode=True):
        self.bias.data += self.training - mode
        return super().train(mode)

    def forward(self, inputs):
        if self.rows != len(inputs):
            self.rows = len(inputs)
            self.cache = torch.ones(self.rows)
        return self.bias + self.cache.sum()


def test_evaluations_of_one_model_agree():
    def script():
        model = Merging()
        byzsgd.join(model, test=lambda: model(torch.eye(4)))

    with Node(script) as node:
        start = node.start()
        assert [node.evaluate(start)["loss"] for _ in range(3)] == [5] * 3


def test_a_test_that_uses_the_run_is_told_why_it_cannot():
    def script():
        run = byzsgd.join(nn.Linear(4, 1), test=lambda: run.file("best.pt"))

    with Node(script) as node, pytest.raises(Failed, match="cannot use the run that join returns"):
        node.evaluate(node.start())
