"""The optimizer of a program that calls `byzsgd.train`."""

from __future__ import annotations

import inspect
import math
from collections.abc import Callable, Iterable
from typing import Any

import torch

from .._errors import USE_JOIN, ProgramError, annotate
from .._model.tensors import all_finite, outline
from .._worker.runtime import Runtime
from .._worker.schedule import Schedule


class Optimizer:
    """Takes the worker's steps.

    make        a function that returns the optimizer for a list of parameters
    schedule    a function that returns the scheduler for the optimizer, which is stepped after each of the
                optimizer's steps; None for no scheduler
    runtime     the worker, which keeps both for a restart
    """

    def __init__(
        self, make: Callable[[list[torch.Tensor]], Any], schedule: Callable[[Any], Any] | None, runtime: Runtime
    ) -> None:
        local = [tensor for tensor in runtime.network.local.values() if tensor.requires_grad]
        self.parameters = [*runtime.network.trained.values(), *local]
        self.optimizer, scheduler = made(make, schedule, self.parameters)
        runtime.keep([self.optimizer] + [scheduler] * hasattr(scheduler, "state_dict"), position=0)
        # A scheduler that does not count its steps is advanced from its beginning after a restart.
        self.schedule = next(iter(runtime.schedules), scheduler and Schedule(scheduler, 0))

    def step(self, differentiate: Callable[[], float], number: int) -> float:
        """Takes step `number` of the run, from 0.

        `differentiate` stores the gradient in the parameters and returns the loss. Optimizers such as LBFGS call it
        several times.
        """
        if self.schedule:
            self.schedule.advance(number)
        if needs_closure(self.optimizer):
            return float(self.optimizer.step(differentiate))
        loss = differentiate()
        if not is_finite(loss, self.parameters):
            return math.nan
        take_step(self.optimizer, differentiate)
        return float(loss)


def made(
    make: Callable[[list[torch.Tensor]], Any], schedule: Callable[[Any], Any] | None, parameters: list[torch.Tensor]
) -> tuple[Any, Any]:
    try:
        optimizer = make(parameters)
    except Exception as error:
        annotate(
            error,
            f"ByzSGD called optimizer({outline(parameters)}) and expects a PyTorch optimizer. The argument is a list "
            "of the trained parameters in the order of model.parameters(), without names",
        )
        raise
    if not hasattr(optimizer, "param_groups"):
        raise ProgramError(
            f"optimizer= must return a PyTorch optimizer, not an object of type {type(optimizer).__name__}. For "
            f"several optimizers, {USE_JOIN}"
        )
    schedule = schedule(optimizer) if schedule else None
    if schedule is None and any("initial_lr" in group for group in optimizer.param_groups):
        raise ProgramError(
            "optimizer= makes a scheduler, which would begin anew after a restart: return it from scheduler= instead"
        )
    if schedule is not None and not hasattr(schedule, "step"):
        raise ProgramError(
            f"scheduler= must return a PyTorch scheduler, not an object of type {type(schedule).__name__}"
        )
    if "metrics" in (inspect.signature(schedule.step).parameters if schedule else ()):
        raise ProgramError(
            f"scheduler= returns a {type(schedule).__name__}, which needs metrics that workers do not have: use a "
            f"scheduler that depends on steps alone, or {USE_JOIN}"
        )
    return optimizer, schedule


def take_step(optimizer: torch.optim.Optimizer, differentiate: Callable[[], float]) -> None:
    """Takes a step with the current gradient.

    Some optimizers, such as SAM, need another gradient, and call `differentiate`.
    """
    try:
        optimizer.step()
    except Exception as error:
        if "closure" not in str(error).lower():
            raise
        optimizer.step(differentiate)


def needs_closure(optimizer: torch.optim.Optimizer) -> bool:
    """Whether the optimizer's step requires a closure, as in LBFGS, which computes all gradients."""
    closure = inspect.signature(optimizer.step).parameters.get("closure")
    return closure is not None and closure.default is closure.empty


def is_finite(loss: float, parameters: Iterable[torch.Tensor]) -> bool:
    gradients = [tensor.grad for tensor in parameters if tensor.grad is not None]
    return math.isfinite(loss) and all(
        all_finite(gradient.coalesce().values() if gradient.is_sparse else gradient) for gradient in gradients
    )
