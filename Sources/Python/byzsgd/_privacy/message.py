"""What a private worker sends. It is made from two things only: noisy sums, and what the worker has received."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch

from .._model.network import Network
from .._node.arrays import Vector


class ShieldedModel(Network):
    """Copies of a module's trained and local tensors, which no example can reach: they belong to no layer.

    A private worker takes its steps with these, and saves these. They get their values from the servers, and their
    gradients from `Mechanism.differentiate`. Values flow from here to the module, and never back.

    Args:
        exposed: The network that computes on examples.
    """

    def __init__(self, exposed: Network) -> None:
        trained = {name: copy_of(tensor) for name, tensor in exposed.trained.items()}
        super().__init__(torch.nn.ParameterList(trained.values()), loss=None)
        self.trained = trained
        self._local = {name: copy_of(tensor) for name, tensor in exposed.local.items()}
        # By the module's own tensor.
        self.copies = {
            **{tensor: trained[name] for name, tensor in exposed.trained.items()},
            **{tensor: self._local[name] for name, tensor in exposed.local.items()},
        }

    @property
    def local(self) -> dict[str, torch.Tensor]:
        return self._local

    def load(self, vector: Vector) -> None:
        super().load(vector)
        trained = sum(array.size for array in list(vector.tensors.values())[: len(self.trained)])
        self._received_statistics = vector.flat[trained:].copy()

    def write(self, result: Vector, moved_from: Vector | None = None) -> None:
        """Makes the message: the copies' noisy gradient or their change, and then the statistics as they arrived."""
        super().write(result, moved_from)
        result.flat[len(result.flat) - len(self._received_statistics) :] = self._received_statistics

    def copy_to_module(self) -> None:
        """Gives the module the present values of the copies."""
        for tensor, copy in self.copies.items():
            tensor.detach().copy_(copy.detach())

    def make_optimizer(self, make: Callable[[list[torch.Tensor]], Any], copies: list[torch.Tensor]) -> Any:
        """The user's optimizer for `copies`, also if `make` takes parameters from a module in a global variable."""
        optimizer = make(copies)
        groups = getattr(optimizer, "param_groups", ())
        if not any(tensor in self.copies for group in groups for tensor in group["params"]):
            return optimizer
        # Such a function may also compare its argument with that module's parameters.
        optimizer = make([tensor for tensor in self.copies if tensor.requires_grad])
        for group in optimizer.param_groups:
            group["params"][:] = [self.copies.get(tensor, tensor) for tensor in group["params"]]
        for tensor in self.copies.keys() & optimizer.state.keys():
            optimizer.state[self.copies[tensor]] = optimizer.state.pop(tensor)
        return optimizer


def copy_of(tensor: torch.Tensor) -> torch.Tensor:
    copy = torch.nn.Parameter(tensor.detach().clone(), tensor.requires_grad)
    # Programs mark parameters for their optimizer, for example as exempt from weight decay.
    vars(copy).update(vars(tensor))
    return copy
