"""Finds out before the first step whether a program can learn privately, and how its gradients are best computed.

Privacy does not rest on these checks. They use the initial model, and the majority of several examples decides each.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from torch import nn

from .._errors import ProgramError, some, warn
from .._model.batch_losses import needs_whole_batch
from .._model.evaluation import CLASSES
from .._model.examples import Examples
from .._model.generators import preserved, seeded
from .._model.network import Network
from .._model.tensors import is_half, rows_of
from .._node.messages import GradientRequest, Poison
from .isolation import ModuleState, TolerantLosses
from .per_example import ExampleLoss

BATCH_NORMS = nn.BatchNorm1d, nn.BatchNorm2d, nn.BatchNorm3d, nn.SyncBatchNorm
# So many examples must pass a check. It fails if fewer do among `MAX_TRIED`.
MIN_PASSED = 2
MAX_TRIED = 32


def reject_unfit(network: Network, examples: Examples, request: GradientRequest) -> None:
    """Raises an error if the program would not learn what it learns without privacy."""
    if request.reproducible:
        raise ProgramError("training.privacy: servers could repeat what a worker draws; unset BYZSGD_REPRODUCIBLE")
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
    state = ModuleState(network)
    is_coupled = needs_whole_batch(network, examples, np.random.default_rng(), batch=32)
    state.restore()
    if is_coupled:
        raise ProgramError(
            "training.privacy: the loss of an example depends on the others in its batch, but examples are computed "
            "one by one. The model must treat examples separately, and the loss must be their plain mean. With a "
            "mask, write ((losses * mask).sum(1) / mask.sum(1).clamp(min=1)).mean()"
        )


def example_loss(network: Network, examples: Examples, poison: Poison | None) -> ExampleLoss:
    """The loss with the fewest copies of an example that the program accepts. Raises the program's error otherwise."""
    state = ModuleState(network)
    for copies in 1, 2:
        loss = ExampleLoss(network, poison, copies)

        def has_gradient(row: int) -> bool:
            batch, used = examples.at([row] * copies, replaces=False)
            if not len(used) or not math.isfinite(norm(loss.gradient(batch, state))):
                return False
            check_effects(network, batch, state)
            return True

        error = failure(has_gradient, examples)
        if error is None:
            return loss
    assert error
    raise error


def check_effects(network: Network, batch: Any, state: ModuleState) -> None:
    """Looks for what has an effect in ordinary training, and none on single examples whose traces are removed."""

    def held() -> dict[str, str]:
        named = *network.module.named_buffers(), *network.trained.items(), *network.local.items()
        return {**network.other_state(), **{name: repr(tensor.detach().sum().item()) for name, tensor in named}}

    before = held()
    try:
        with TolerantLosses():
            _, _, _, comparison = network.apply(batch)
        changed = [name for name, value in held().items() if value != before.get(name)]
    finally:
        state.restore()
    if changed:
        warn(f"training.privacy: the model changes {some(changed)} without a gradient; such changes are discarded")
    for call in comparison.calls:
        is_mean = call.function in CLASSES and call.options.get("reduction") == "mean"
        if is_mean and call.options.get("weight") is not None and call.target.dim() < call.output.dim():
            raise ProgramError(
                "training.privacy: with weights of classes, PyTorch's mean of one example cancels its weight: compute "
                "the loss with reduction='none', then .mean()"
            )


def can_vectorize(loss: ExampleLoss, examples: Examples) -> bool:
    """Whether `loss.gradients` works, and agrees with `loss.gradient`."""
    # A function that pads or mixes examples must get only one.
    if examples.collate:
        return False
    state = ModuleState(loss.network)
    tolerance = 0.05 if any(map(is_half, loss.parameters())) else 1e-3

    def agrees(row: int) -> bool:
        batch, _ = examples.at([row], replaces=False)
        found = seeded(0, loss.gradients, batch, state, "same")
        expected = seeded(0, loss.gradient, rows_of(batch, 1, [0] * loss.copies), state)
        return norm([one - other for one, other in zip(found, expected)]) <= tolerance * norm(expected)

    with preserved():
        return failure(agrees, examples) is None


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
