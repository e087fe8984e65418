"""Computes the gradient of each example on its own (per-sample gradients).

The module and the loss never get two different examples in one batch. So no example can change the gradient of another,
whatever the layers, the loss's reduction and the weights are.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
from torch.overrides import TorchFunctionMode

from .._model.network import Network
from .._model.tensors import each_tensor
from .._node.messages import Poison
from .isolation import ModuleState
from .tolerant_losses import TolerantLosses


class NoNewData(TorchFunctionMode):
    """Refuses `tensor.data = value`. Under `torch.func.vmap`, that damages the tensor, and then crashes the process."""

    def __torch_function__(
        self, function: Callable[..., Any], types: Any, arguments: Any = (), options: dict[str, Any] | None = None
    ) -> Any:
        if function == torch.Tensor.data.__set__:
            raise RuntimeError("torch.func.vmap cannot assign to the data of a tensor")
        return function(*arguments, **(options or {}))


class ExampleLoss(torch.nn.Module):
    """The loss of one example, as a function of the parameters.

    Args:
        network: The user's module and loss.
        poison: How an attacker changes the targets.
        copies: How often the example is in the batch. Programs that call `squeeze` fail on a batch of one.
    """

    def __init__(self, network: Network, poison: Poison | None, copies: int) -> None:
        super().__init__()
        self.module = network.module
        self.network = network
        self.poison = poison
        self.copies = copies
        # Local layers decide later gradients, so they are private, too.
        self.private = {name: tensor for name, tensor in self.named_parameters() if tensor.requires_grad}

    def forward(self, batch: Any) -> torch.Tensor:
        with TolerantLosses():
            _, _, loss, _ = self.network.apply(batch, self.poison)
        return loss.reshape(())

    def gradient(self, batch: Any, state: ModuleState) -> list[torch.Tensor]:
        """Like `gradients`, for a batch with `copies` of one example. This works with any module."""
        with state.isolated():
            self.network.forget_gradients()
            self(batch).backward()
            found = [torch.zeros_like(each) if each.grad is None else each.grad for each in self.private.values()]
        return [each.to_dense()[None] for each in found]

    def gradients(self, batch: Any, state: ModuleState, randomness: str = "different") -> list[torch.Tensor]:
        """For each private parameter, the gradients of all examples of a batch, of shape (examples, ...).

        `torch.func.vmap` computes them together. It fails on modules that branch on values, or use checkpointing.
        """

        def loss(parameters: dict[str, torch.Tensor], example: Any) -> torch.Tensor:
            alone = each_tensor(example, lambda tensor: torch.stack([tensor] * self.copies))
            with NoNewData():
                return torch.func.functional_call(self, parameters, (alone,))

        with state.isolated(), torch.no_grad():
            parameters = {name: tensor.detach() for name, tensor in self.private.items()}
            found = torch.func.vmap(torch.func.grad(loss), (None, 0), randomness=randomness)(parameters, batch)
        return list(found.values())
