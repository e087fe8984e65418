"""Finds out before the first step whether a program can learn privately, and how its gradients are best computed.

Privacy does not rest on these checks. They use the initial model, and the majority of several examples decides each.
Only in `byzsgd try`, which no peer sees, can a single example decide.
"""

from __future__ import annotations

import contextlib
import math
from collections import Counter
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch import nn

from .._errors import ProgramError, some, warn
from .._model.batch_losses import EXHAUSTIVE, HALF_TOLERANCE, THOROUGH, TOLERANCE, needs_whole_batch
from .._model.evaluation import CLASSES
from .._model.examples import Examples, Rows
from .._model.generators import seed_all, seeded, snapshot
from .._model.network import Network
from .._model.tensors import is_half, rows_of
from .._node.messages import GradientRequest, Poison
from .isolation import ModuleState
from .per_example import ExampleLoss
from .site import is_try
from .tolerant_losses import TolerantLosses

BATCH_NORMS = nn.BatchNorm1d, nn.BatchNorm2d, nn.BatchNorm3d, nn.SyncBatchNorm
# So many examples must pass a check. It fails if fewer do among `MAX_TRIED`.
MIN_PASSED = 2
MAX_TRIED = 32
# The majority of so many draws decides a vote. No example is in two of them.
DRAWS = 5
# The different examples in a draw. With many, a few bad ones would spoil all draws.
DRAW_SIZE = 4


def reject_unfit(network: Network, examples: Examples, request: GradientRequest) -> None:
    """Raises an error if the program would not learn what it learns without privacy."""
    if request.reproducible:
        raise ProgramError("training.privacy: servers could repeat what a worker draws; unset BYZSGD_REPRODUCIBLE")
    if torch.__version__ < "2.6":
        raise ProgramError(f"training.privacy: PyTorch {torch.__version__} is too old: pip install 'torch>=2.6'")
    if examples.loader:
        raise ProgramError(
            f"training.privacy: {examples.origin} returned a DataLoader, but each example must be drawn on its own: "
            "return the data set, and set training.batch"
        )
    network.begin_training()
    for name, part in network.module.named_modules():
        if getattr(part, "max_norm", None) is not None:
            raise ProgramError(
                f"training.privacy: max_norm of {name or 'model'} would reveal which rows were used: leave it out"
            )
        if isinstance(part, BATCH_NORMS) and part.training:
            raise ProgramError(
                f"training.privacy: examples are computed one by one, so there is no batch for the layer "
                f"{name or 'model'} ({type(part).__name__}): replace it by torch.nn.GroupNorm or torch.nn.LayerNorm"
            )
    with ModuleState(network).isolated():
        is_coupled = needs_whole_batch(network, examples, EXHAUSTIVE if is_try(request) else THOROUGH)
    if is_coupled:
        raise ProgramError(
            "training.privacy: the loss of an example depends on the others in its batch, but examples are computed "
            "one by one. The model must treat examples separately, and the loss must be their plain mean. With a "
            "mask, write ((losses * mask).sum(1) / mask.sum(1).clamp(min=1)).mean(). In place of a Cox loss, use "
            "the likelihood of each example, as in a discrete-time survival model"
        )
    if mixes_in_training(network, examples):
        raise ProgramError(
            "training.privacy: examples are computed one by one, but in training mode a layer of the model combines "
            "those of a batch, as batch_norm does: replace it by torch.nn.GroupNorm or torch.nn.LayerNorm"
        )


def mixes_in_training(network: Network, examples: Examples) -> bool:
    """Whether the examples of a batch affect each other in training mode, although they do not in evaluation mode.

    Dropout makes a batch differ from its halves. But with the same random numbers, separate examples still give
    loss(a, b) + loss(c, d) = loss(a, d) + loss(c, b), where each letter is a pair of examples.
    """
    state = ModuleState(network)
    tolerance = HALF_TOLERANCE if any(map(is_half, network.module.parameters())) else TOLERANCE
    combinations = [0, 1, 2, 3], [4, 5, 6, 7], [0, 1, 6, 7], [4, 5, 2, 3]
    size = 8

    def loss_and_next_draw(batch: Any, set_mode: Callable[[], object]) -> tuple[float, float]:
        with state.isolated(), torch.no_grad():
            set_mode()
            return float(network.apply(batch)[2]), float(torch.rand(()))

    def mixes(batch: Any, set_mode: Callable[[], object]) -> bool:
        parts = [rows_of(batch, size, positions) for positions in combinations]
        losses, next_draws = zip(*(seeded(0, loss_and_next_draw, part, set_mode) for part in [*parts, parts[0]]))
        # RReLU draws by its inputs, and a layer may have a generator of its own.
        is_repeatable = len(set(next_draws)) == 1 and losses[0] == losses[4]
        return is_repeatable and abs(sum(losses[:2]) - sum(losses[2:4])) > tolerance * max(map(abs, losses))

    votes = 0
    for rows in np.resize(np.random.default_rng().permutation(len(examples)), (DRAWS, size)):
        # The training reports errors, or skips such examples.
        with contextlib.suppress(Exception):
            batch, _ = examples.at(rows, replaces=True)
            votes += mixes(batch, network.begin_training) and not mixes(batch, network.module.eval)
    network.begin_training()
    return votes > DRAWS / 2


def example_loss(network: Network, examples: Examples, poison: Poison | None) -> ExampleLoss:
    """The loss with the fewest copies of an example that the program accepts. Raises the program's error otherwise."""
    state = ModuleState(network)
    for copies in 1, 2:
        loss = ExampleLoss(network, poison, copies)

        def has_gradient(row: int) -> bool:
            batch, used = examples.at([row] * copies, replaces=False)
            if not len(used) or not math.isfinite(norm(loss.gradient(batch, state))):
                return False
            check_class_weights(network, batch, state)
            return True

        error = failure(has_gradient, examples)
        if error is None:
            warn_of_discarded_changes(loss, examples, state)
            return loss
    assert error
    raise error


def warn_of_discarded_changes(loss: ExampleLoss, examples: Examples, state: ModuleState) -> None:
    """Names what most examples change in the module. That has an effect in ordinary training, and none here."""
    network = loss.network

    def held() -> dict[str, str]:
        named = *network.module.named_buffers(), *network.module.named_parameters()
        return {**network.other_state(), **{name: repr(tensor.detach().sum().item()) for name, tensor in named}}

    before = held()
    votes: Counter[str] = Counter()
    for rows in draws(examples):
        with contextlib.suppress(Exception), state.isolated():
            loss(examples.at([rows[0]] * loss.copies, replaces=False)[0])
            votes.update(name for name, value in held().items() if value != before.get(name))
    if changed := sorted(name for name, count in votes.items() if count > DRAWS / 2):
        warn(f"training.privacy: the model changes {some(changed)} without a gradient; such changes are discarded")


def check_class_weights(network: Network, batch: Any, state: ModuleState) -> None:
    with state.isolated(), TolerantLosses():
        _, _, _, comparison = network.apply(batch)
    for call in comparison.calls:
        is_mean = call.function in CLASSES and call.options.get("reduction") == "mean"
        if is_mean and call.options.get("weight") is not None and call.target.dim() < call.output.dim():
            raise ProgramError(
                "training.privacy: with weights of classes, PyTorch's mean of one example cancels its weight: compute "
                "the loss with reduction='none', then .mean()"
            )


def can_vectorize(loss: ExampleLoss, examples: Examples) -> bool:
    """Whether `loss.gradients` works, and agrees with `loss.gradient`."""
    state = ModuleState(loss.network)
    tolerance = 0.05 if any(map(is_half, loss.parameters())) else 1e-3

    def agrees(row: int) -> bool:
        batch, _ = examples.at([row], replaces=False)
        seed_all(0)
        before = snapshot()
        found = loss.gradients(batch, state, "same")
        # A whole chunk would share what the model draws from Python or NumPy.
        if snapshot()[:2] != before[:2]:
            return False
        expected = seeded(0, loss.gradient, rows_of(batch, 1, [0] * loss.copies), state)
        return norm([one - other for one, other in zip(found, expected)]) <= tolerance * norm(expected)

    return failure(agrees, examples) is None


def draws(examples: Examples) -> list[Rows]:
    """The rows of each of the `DRAWS`."""
    size = max(1, min(DRAW_SIZE, len(examples) // DRAWS))
    return list(np.resize(np.random.default_rng().permutation(len(examples)), (DRAWS, size)))


def mostly_works(compute: Callable[[Rows], object], examples: Examples) -> bool:
    """Whether `compute` raises no exception for the majority of the `DRAWS`."""
    passed = 0
    for tried, rows in enumerate(draws(examples), 1):
        with contextlib.suppress(Exception):
            compute(rows)
            passed += 1
        if max(passed, tried - passed) > DRAWS / 2:
            break
    return passed > DRAWS / 2


def obstacle_to_chunks(network: Network, examples: Examples) -> str:
    """Why examples cannot be computed together, and what helps. It quotes no exception, which may show an example."""
    if examples.collate:
        return "collate= may pad or mix them. If you can, pad all examples to one length, and leave it out"
    for name, part in network.module.named_modules():
        # On a CPU, vmap handles an LSTM.
        if isinstance(part, (nn.GRU, nn.RNN)):
            kind = part.mode.partition("_")[0]
            return f"torch.func.vmap fails on the model. Replace its layer {name} ({kind}) by opacus.layers.DP{kind}"
    return (
        "they have different shapes, two do not fit into memory, or torch.func.vmap fails on the model. It does so if "
        "a layer branches on values, writes to itself, uses checkpointing, or draws other than by dropout, "
        "torch.rand_like or torch.randn_like"
    )


def failure(passes: Callable[[int], bool], examples: Examples) -> Exception | None:
    """Why drawn examples do not pass a check; None if enough of them do."""
    errors: list[Exception] = []
    passed = 0
    for row in np.resize(np.random.default_rng().permutation(len(examples)), MAX_TRIED):
        try:
            passed += passes(int(row))
        except Exception as error:
            errors.append(error.with_traceback(None) if errors else error)
        if passed == MIN_PASSED:
            return None
    if len(errors) > MAX_TRIED / 2:
        return errors[0]
    return ProgramError(
        "training.privacy: most examples have a gradient that is infinite or NaN, a target that the model has no "
        "output for, or a class or column that is not declared: check the data and the model"
    )


def norm(tensors: list[torch.Tensor]) -> float:
    return math.hypot(*(float(tensor.norm()) for tensor in tensors))
