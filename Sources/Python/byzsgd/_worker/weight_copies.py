"""The copies of the weights that some optimizers keep, such as master weights, or the slow weights of Lookahead.

Such an optimizer would overwrite each global model with the worker's own. So its copies move with the weights.
"""

from __future__ import annotations

from collections import defaultdict
from typing import Any

import torch

from .._model.tensors import tensors_in

# The maximum distance of a copy from the weights, as a share of their norm. Moments of gradients are farther away.
MAX_DISTANCE = 0.5

# A parameter, and a tensor of the same shape that the optimizer has for it.
Pair = tuple[torch.Tensor, torch.Tensor]


class WeightCopies:
    """Those of one optimizer."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer = optimizer
        # The names of the states that are copies.
        self.names: set[str] = set()

    def find(self) -> None:
        """Notes which states are near the weights now. Those of PyTorch's own optimizers never replace them."""
        if type(self._optimizer).__module__.startswith("torch.optim."):
            return
        for name, pairs in self._states().items():
            distance = sum(squared_norm(state.to(tensor) - tensor) for tensor, state in pairs)
            if distance < MAX_DISTANCE**2 * sum(squared_norm(tensor) for tensor, _ in pairs):
                self.names.add(name)

    def pairs(self) -> list[Pair]:
        """Each copy once, after its parameter."""
        states = self._states() if self.names else {}
        return list({id(pair[1]): pair for name in self.names for pair in states.get(name, ())}.values())

    def _states(self) -> dict[str, list[Pair]]:
        """By their keys in `state`, or by the attributes that list them in the order of the parameters."""
        optimizer = self._optimizer
        parameters = [tensor for group in optimizer.param_groups for tensor in group["params"]]
        named = [
            (key, tensor, value) for tensor in parameters for key, value in optimizer.state.get(tensor, {}).items()
        ]
        for attribute, value in vars(optimizer).items():
            if isinstance(value, list):
                named += [(f".{attribute}", *pair) for pair in zip(parameters, tensors_in(value))]
        own = {tensor.data_ptr() for tensor in parameters}
        states = defaultdict(list)
        for name, tensor, value in named:
            is_dense = torch.is_tensor(value) and value.is_floating_point() and not value.is_sparse
            if is_dense and value.shape == tensor.shape and value.data_ptr() not in own:
                states[name].append((tensor, value))
        return states


def squared_norm(tensor: torch.Tensor) -> float:
    return float(tensor.detach().float().norm()) ** 2
