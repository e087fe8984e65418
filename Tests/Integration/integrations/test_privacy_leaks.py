"""A private worker on two data sets that differ in one example, against hostile weights and topologies.

Both get equal weights, equal noise, and equal draws of their common examples.
"""

import math
import threading
from functools import partial

import numpy as np
import pandas
import pytest
import remembering
import torch
from test_privacy import Failed, limited, private_node
from torch import nn
from torch.nn import functional
from torch.utils.checkpoint import checkpoint

import byzsgd
from byzsgd._model.network import Network
from byzsgd._privacy import checks, isolation, mechanism, message, per_example, plan
from byzsgd._privacy.ledger import Ledger

COUNT = 100
# What the site declares. It is more than it has, so that all examples are computed in one chunk.
DECLARED = 110
NOISE = 50
# The last example is the one that a site has or lacks.
INPUTS = 1 + 0.1 * torch.randn(COUNT + 1, 4, generator=torch.Generator().manual_seed(1))
INPUTS[COUNT] = torch.tensor([40.0, -40, 3, 0])
CLASSES = (torch.arange(COUNT + 1) % 10 == 0).long()


class Helper:
    mean = 0


class Remembering(nn.Linear):
    """Keeps something of its inputs, and uses that later."""

    def __init__(self, way):
        super().__init__(4, 2)
        self.way = way
        self.seen = []
        self.helper = Helper()
        self.kept = nn.Parameter(torch.zeros(4), requires_grad=False) if way == "local" else 0
        self.register_buffer("mean", torch.zeros(4), persistent=way != "not persistent")

    def forward(self, rows):
        if self.training and self.way == "list":
            self.seen.append(rows.mean(0))
        elif self.training and self.way == "in place":
            self.mean.data += 0.1 * rows.mean(0)
        elif self.training and self.way == "parameter":
            self.weight.data += 0.1 * rows.mean(0)
        elif self.training and self.way == "helper":
            self.helper.mean = 0.9 * self.helper.mean + 0.1 * rows.mean(0)
        elif self.training and self.way == "local":
            self.kept.data += 0.1 * rows.mean(0)
        elif self.training:
            self.mean = 0.9 * self.mean + 0.1 * rows.mean(0)
        return super().forward(rows - self.mean - self.helper.mean - self.kept - 0.1 * sum(self.seen))


class Centering(nn.Linear):
    """Has its statistic as a frozen parameter, as the layers of Keras do."""

    def __init__(self):
        super().__init__(4, 2)
        self.running_mean = nn.Parameter(torch.zeros(4), requires_grad=False)

    def forward(self, rows):
        if self.training:
            self.running_mean.lerp_(rows.mean(0), 0.1)
        return super().forward(rows - self.running_mean)


class Coupled(nn.Linear):
    """Mixes examples, but not at its initial weights."""

    def __init__(self):
        super().__init__(4, 2)
        self.gate = nn.Parameter(torch.zeros(1))

    def forward(self, rows):
        return super().forward(rows + self.gate * rows.amax(0))


class Raising(nn.Linear):
    def forward(self, rows):
        # An index out of range, which vmap does not prevent.
        return super().forward(rows) + torch.zeros(1, 2)[(rows[:, 0] > 20).long()]


def linear():
    return nn.Linear(4, 2)


def tensors(worker, count):
    return INPUTS[:count], CLASSES[:count]


def shared(worker, count):
    return worker.share(tensors(worker, count))


def with_new_class(worker, count):
    return INPUTS[:count], pandas.Series(["flu"] * COUNT + ["asthma"])[:count].astype("category")


def with_new_column(worker, count):
    wards = pandas.Series(["east", "west"] * (COUNT // 2) + ["attic"])[:count]
    return pandas.get_dummies(wards), CLASSES[:count]


def binary(output, target):
    return functional.binary_cross_entropy(output[:, 0].sigmoid(), target.float())


WAYS = "assigned", "in place", "not persistent", "list", "parameter", "helper"
PROGRAMS = {
    **{way: {"model": lambda way=way: Remembering(way)} for way in WAYS},
    **{f"drawn {number}": {"model": partial(remembering.Drawn, number)} for number in range(remembering.MODULES)},
    "frozen statistic": {"model": Centering},
    "local": {"model": lambda: Remembering("local"), "local": "kept"},
    "missing label": {"data": lambda _, count: (INPUTS[:count], pandas.Series([*COUNT * [1], None][:count]))},
    "coupled": {"model": Coupled},
    "raising": {"model": lambda: Raising(4, 2)},
    "sum": {"loss": lambda output, _: functional.mse_loss(output, 0 * output.detach(), reduction="sum")},
    "binary": {"loss": binary},
    "shared": {"data": shared},
    "new class": {"data": with_new_class, "classes": ["flu", "gout"]},
    "new column": {"data": with_new_column, "columns": ["east", "north", "south", "west"]},
    "optimizer": {"model": lambda: Remembering("assigned"), "optimizer": lambda each: torch.optim.SGD(each, 1)},
}


def plant_kept_frozen_parameters():
    """An example stays in a frozen parameter."""
    save = isolation.ModuleState._save

    def forgetful(state, value):
        return [] if isinstance(value, nn.Parameter) and not value.requires_grad else save(state, value)

    isolation.ModuleState._save = forgetful


def plant_statistics_of_the_module():
    """The message also has what has stayed in the module."""
    plant_kept_frozen_parameters()

    class Exposed(message.ShieldedModel):
        def __init__(self, exposed):
            super().__init__(exposed)
            self.sent = exposed.sent

        write = Network.write

    mechanism.ShieldedModel = Exposed


def plant_counted_examples():
    plant_chosen_examples()
    plan.rounded = lambda examples: examples


def plant_chosen_examples():
    plan.declared_examples = lambda _: None


def plant_scaling_by_the_batch():
    """What hooks do that take a sum for a mean."""
    original = mechanism.ClippedSum._gradients

    def scaled(*arguments):
        found, count = original(*arguments)
        return [count * each for each in found], count

    mechanism.ClippedSum._gradients = scaled


def hostile_models(start):
    random = np.random.default_rng(0)
    yield start
    for scale in 1e-3, 0.1, 30, 1e20, 1e37:
        yield (scale * random.normal(size=len(start))).astype(np.float32)
    # If the size of the batch scales gradients, one of these puts them just below the clipping norm.
    for scale in 1e-4, 2e-4:
        yield np.full_like(start, scale) * (np.arange(len(start)) % 4 != 1)


def view(name, count, directory, plant):
    """For each hostile model, the worker's vector and its answer. Also all that the program prints."""
    options = {"model": linear, "loss": functional.cross_entropy, "data": tensors, **PROGRAMS[name]}

    def program():
        noise = np.random.default_rng(1)
        mechanism.gaussian = lambda size: torch.from_numpy(noise.standard_normal(size))
        # The example that differs comes first, so that it could reach all others.
        mechanism.drawn = lambda size, rate: np.flatnonzero(np.random.default_rng(2).random(size) < rate)[::-1].copy()
        # A hostile model can evade this check, so privacy must hold without it.
        checks.mixes_in_training = lambda *_: False
        plant()
        byzsgd.train(**{**options, "data": lambda worker: options["data"](worker, count)})

    topology = {"batch": 10**6, "workers": 2, "partition": ("classes", 4) if name == "shared" else ("equal", 0)}
    ledger = limited(directory / str(count), 100, examples=DECLARED)
    steps = []
    with private_node(program, ledger, {"noise": NOISE}, **topology) as node:
        models = list(hostile_models(node.start()))
        # Drawn modules are slow, and write at any weights.
        for step, model in enumerate(models[:2] if name.startswith("drawn") else models):
            node.begin_gradient(model, step)
            answer = node.answer()
            steps.append((node.vectors[1].copy(), answer))
        trained = sum(math.prod(shape) for _, shape in node.description["tensors"])
        return steps, trained, node.printed()


def leaks(name, directory, plant=lambda: None):
    without, trained, printed = view(name, COUNT, directory, plant)
    having, _, other = view(name, COUNT + 1, directory, plant)
    found = set() if printed == other else {"output"}
    for (one, answer), (another, other_answer) in zip(without, having):
        # The clipping norm is 1.
        if not DECLARED * np.linalg.norm((one - another)[:trained]) <= 1.001:
            found.add("sum")
        if not np.array_equal(one[trained:], another[trained:]):
            found.add("statistics")
        if answer != other_answer or answer["loss"] is not None:
            found.add("answer")
    return found


@pytest.mark.parametrize("name", PROGRAMS)
def test_one_example_moves_only_the_noisy_sum_and_by_at_most_the_bound(tmp_path, name):
    assert leaks(name, tmp_path) == set()


@pytest.mark.parametrize(
    "name, plant, leak",
    [
        ("frozen statistic", plant_statistics_of_the_module, "statistics"),
        ("drawn 0", plant_kept_frozen_parameters, "sum"),
        ("shared", plant_counted_examples, "sum"),
        ("shared", plant_chosen_examples, "sum"),
        ("sum", plant_scaling_by_the_batch, "sum"),
    ],
)
def test_a_planted_leak_is_found(tmp_path, name, plant, leak):
    assert leak in leaks(name, tmp_path, plant)


def test_an_example_that_stays_in_the_module_is_found_in_the_sum_but_not_sent(tmp_path):
    assert leaks("frozen statistic", tmp_path, plant_kept_frozen_parameters) - {"output", "answer"} == {"sum"}


@pytest.mark.parametrize("write", remembering.WRITES)
@pytest.mark.parametrize("holder", remembering.HOLDERS)
def test_each_write_lasts_until_the_end_of_its_example(holder, write):
    memory = remembering.Memory(holder, write, is_in_queue=False)
    state = isolation.ModuleState(Network(nn.Sequential(linear(), memory), None))
    rows = torch.ones(1, 4, requires_grad=True)
    for _ in range(2):
        with state.isolated():
            earlier = memory(rows)
            assert not earlier.any()
            assert not earlier.requires_grad
            assert memory(rows).all()


def test_an_example_that_fails_leaves_no_hook_mode_or_bytes_behind():
    module = linear()
    module.view = memoryview(bytearray(2))
    module.per_thread = threading.local()
    calls = []
    with pytest.raises(ValueError, match="unusable"), isolation.ModuleState(Network(module, None)).isolated():
        module.view[0] = 1
        module.per_thread.seen = 1
        module.weight.register_post_accumulate_grad_hook(calls.append)
        torch.set_grad_enabled(False)
        raise ValueError("unusable")
    module(INPUTS[:1]).sum().backward()
    assert calls == []
    assert module.view[0] == 0
    assert vars(module.per_thread) == {}


def test_a_large_frozen_layer_is_not_copied():
    module = nn.Sequential(nn.Linear(4, 100), nn.Linear(100, 100).requires_grad_(False))
    address = module[1].weight.data_ptr()
    with isolation.ModuleState(Network(module, None)).isolated():
        module(INPUTS[:1]).sum().backward()
        # `data_ptr` would count as a write.
        assert torch._C._data_address(module[1].weight) == address


def test_only_the_ledger_tells_of_names_that_differ(tmp_path):
    view("new column", COUNT + 1, tmp_path, lambda: None)
    statement = Ledger(str(tmp_path / str(COUNT + 1))).statement()
    assert "an unusable example counted as 0" in statement
    assert "lacked the columns north, south" in statement


@pytest.mark.parametrize("data, kind", [(with_new_class, "classes"), (with_new_column, "columns")])
def test_private_names_come_only_from_the_program(tmp_path, data, kind):
    def program():
        byzsgd.train(linear, functional.cross_entropy, lambda worker: data(worker, COUNT))

    with private_node(program, tmp_path) as node:
        assert node.survey()["names"] == {"columns": [], "classes": []}
        node.facts["names"] = {"columns": [["east", "west"]], "classes": ["flu"]}
        with pytest.raises(Failed, match=f"could reveal an example: pass the list for all sites as {kind}="):
            node.gradient(node.start())


def test_the_norm_of_a_long_gradient_is_within_the_margin():
    rows = torch.full((1, 10**7), 2.3e-4)
    rows[0, :64] = 1
    assert float(mechanism.norms_of(rows)) == pytest.approx(float(rows.double().norm()), rel=mechanism.MARGIN / 2)


@pytest.mark.parametrize(
    "loss",
    [
        binary,
        lambda output, target: functional.cross_entropy(output, target + 9 * output[:, 0].isnan()),
        lambda output, target: functional.gaussian_nll_loss(output, output * 2, output.abs().nan_to_num(-1)),
        lambda output, target: -torch.distributions.Normal(output, 1).log_prob(output * 2).mean(),
    ],
    ids=["binary", "classes", "variance", "distribution"],
)
def test_weights_that_give_nan_cause_no_exception(tmp_path, loss):
    def program():
        forward = per_example.ExampleLoss.forward

        def watched(*arguments):
            try:
                return forward(*arguments)
            except Exception:
                print("raised")
                raise

        per_example.ExampleLoss.forward = watched
        byzsgd.train(linear, loss, lambda worker: tensors(worker, COUNT))

    with private_node(program, tmp_path, batch=COUNT) as node:
        node.gradient(node.start())
        printed = node.printed()
        assert np.isfinite(node.gradient(np.full(10, 3e38), 1)[0]).all()
        assert node.printed() == printed


class Reader(nn.Module):
    """An embedding with padding, and a layer of some kind."""

    def __init__(self, kind):
        super().__init__()
        self.kind = kind
        self.words = nn.Embedding(9, 4, padding_idx=0)
        self.recurrent = nn.LSTM(4, 4, batch_first=True)
        self.attention = nn.TransformerEncoderLayer(4, 2, 4, dropout=0, batch_first=True)
        self.frozen = nn.Linear(4, 4).requires_grad_(False)
        self.adapter = nn.Linear(4, 4)

    def forward(self, input_ids, labels):
        vectors = self.words(input_ids)
        if self.kind == "recurrent":
            vectors, _ = self.recurrent(vectors)
        elif self.kind == "attention":
            vectors = self.attention(vectors)
        elif "checkpoint" in self.kind:
            vectors = checkpoint(self.block, vectors, use_reentrant="reentrant" in self.kind)
        return {"loss": functional.cross_entropy(vectors.mean(1) @ self.words.weight.T, labels)}

    def block(self, vectors):
        return self.frozen(vectors) + self.adapter(vectors).tanh()


def language_model(kind):
    if kind not in ("gpt2", "bert"):
        return Reader(kind)
    transformers = pytest.importorskip("transformers")
    sizes = {"vocab_size": 9, "hidden_size": 8, "num_hidden_layers": 1, "num_attention_heads": 2, "pad_token_id": 0}
    model = transformers.AutoModelForSequenceClassification.from_config(
        transformers.AutoConfig.for_model(kind, **sizes)
    )
    for part in model.modules():
        if isinstance(part, nn.Dropout):
            part.p = 0
    return model


@pytest.mark.parametrize(
    "kind", ["tied", "recurrent", "attention", "checkpoint", "reentrant checkpoint", "gpt2", "bert"]
)
def test_common_models_get_the_gradient_of_pytorch(tmp_path, kind):
    examples = {"input_ids": torch.arange(60).view(12, 5) % 9, "labels": torch.arange(12) % 2}
    model = language_model(kind)

    def program():
        mechanism.gaussian = lambda size: torch.zeros(size, dtype=torch.float64)
        byzsgd.train(lambda: model, lambda output, _: output["loss"], lambda _: examples)

    with private_node(program, tmp_path, {"noise": 1, "clip": 1e6}, batch=12) as node:
        found = node.tensors(node.gradient(node.start())[0])
    model.train()(**examples)["loss"].backward()
    for name, tensor in model.named_parameters():
        if tensor.requires_grad:
            np.testing.assert_allclose(found[name], 0 if tensor.grad is None else tensor.grad, atol=1e-5, err_msg=name)
