"""What a user passes to `byzsgd.train`."""

from __future__ import annotations

import inspect
from dataclasses import dataclass
from typing import Any

import torch
from torch.utils.data import default_collate

from .._data.names import Names
from .._errors import USE_JOIN, ProgramError
from .._model.calls import arity
from .._model.examples import Examples
from .._model.layout import as_module
from .._model.tensors import describe

FUNCTIONS = "data", "test", "optimizer", "scheduler", "collate", "validate", "backdoor", "public", "predict"
# The number of arguments that each function gets.
CALLS = {
    "model": (0, "model(): pass a function such as lambda: Net(10)"),
    "data": (1, "data(worker)"),
    "test": (1, "test(server)"),
    "validate": (1, "validate(worker)"),
    "public": (1, "public(path)"),
    "optimizer": (1, "optimizer(parameters)"),
    "collate": (1, "collate(examples)"),
    "predict": (2, "predict(output, target)"),
}


@dataclass
class Program:
    """The arguments of `byzsgd.train`."""

    model: Any
    loss: Any
    data: Any
    test: Any
    metrics: Any
    optimizer: Any
    scheduler: Any
    collate: Any
    validate: Any
    backdoor: Any
    local: Any
    names: Names
    public: Any
    predict: Any

    def check(self) -> None:
        if isinstance(self.model, torch.nn.Module) or not callable(self.model):
            require_module(self.model)
            raise ProgramError(
                "model= must be a function that returns the model, not the model: it is called with the run's seed"
            )
        for name in FUNCTIONS:
            if (value := getattr(self, name)) is not None and not callable(value):
                raise ProgramError(f"{name}= must be a function, not {describe(value)}")
        for name, (count, call) in CALLS.items():
            required, limit = arity(getattr(self, name))
            if not required <= count <= limit:
                raise ProgramError(f"{name}= has {required} required parameters, but ByzSGD calls it as {call}")
        if isinstance(self.loss, type):
            name = self.loss.__name__
            raise ProgramError(f"loss= must be an object, not the class {name}: write {name}()")
        if self.scheduler and not self.optimizer:
            raise ProgramError("scheduler= needs optimizer=")

    def check_use(self, examples: Examples) -> None:
        """Refuses arguments that would have no effect on a new run with these training examples."""
        if self.metrics and not (self.test or self.validate):
            raise ProgramError("metrics= needs test= or validate=, the examples on which they are measured")
        if examples.loader and examples.loader.collate_fn not in (default_collate, examples.collate):
            raise ProgramError(f"{examples.origin}: collate= would replace the collate_fn of its DataLoader; keep one")

    def make_model(self) -> torch.nn.Module:
        return require_module(self.model())

    def schedule(self, optimizer: torch.optim.Optimizer, steps: int) -> Any:
        """The scheduler for a run with so many steps of the optimizer."""
        parameters = inspect.signature(self.scheduler).parameters if inspect.isfunction(self.scheduler) else {}
        takes_steps = len([each for each in parameters.values() if each.default is each.empty]) == 2
        return self.scheduler(optimizer, *[steps] * takes_steps)


def require_module(model: Any) -> torch.nn.Module:
    """Returns the model if it is one module. Otherwise, the error says how else it can be trained."""
    if isinstance(model, torch.nn.Module):
        return model
    # This rejects what `byzsgd.join` would not take either.
    as_module(model)
    raise ProgramError(f"byzsgd.train takes one module, not {describe(model)}. For several, as in a GAN, {USE_JOIN}")
