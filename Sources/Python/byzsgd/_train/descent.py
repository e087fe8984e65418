"""The local steps of a program without an optimizer of its own.

`LocalSteps` in the node defines them, and can take them itself. But then parameters and gradients are copied for each
step, and leave their device.
"""

from __future__ import annotations

import math
from collections.abc import Callable

import torch

from .._model.network import Network, views
from .._node.arrays import Vector
from .._node.messages import GradientRequest


class Descent:
    """Takes the local steps of a request with the network's own parameters, and sums their gradients."""

    def __init__(self, network: Network, request: GradientRequest) -> None:
        self.network = network
        self.request = request
        self.steps = request.local_steps
        self.used = 0
        self.parameters = list(network.trained.values())
        self.sums = [torch.zeros_like(tensor) for tensor in self.parameters]

    @staticmethod
    def suits(network: Network) -> bool:
        """Whether the parameters have the precision of the node's vectors, and one device."""
        trained = network.trained.values()
        return {tensor.dtype for tensor in trained} == {torch.float32} and len(
            {tensor.device for tensor in trained}
        ) == 1

    def step(self, differentiate: Callable[[], float]) -> float:
        """Takes a step with the gradient that `differentiate` stores, and returns the loss.

        Skips a gradient that is not finite, and returns NaN.
        """
        network = self.network
        previous = [tensor.clone() for tensor in network.running]
        if network.is_checked:
            # The result's memory is free until the last step.
            for view, tensor in zip(views(self.request.result), self.parameters):
                view.copy_(tensor.detach())
        loss = differentiate()
        if network.is_checked:
            network.check_parameters(self.request.result)
        with torch.no_grad():
            is_used = all(tensor.isfinite().all() for tensor in network.statistics.values()) and self.move()
        if not is_used:
            for tensor, kept in zip(network.running, previous):
                tensor.copy_(kept)
        return loss if is_used else math.nan

    def move(self) -> bool:
        """Decays, clips and uses the stored gradient. Returns whether it is finite."""
        settings = self.request.descent
        gradients = [
            torch.zeros_like(tensor) if tensor.grad is None else tensor.grad.to_dense() for tensor in self.parameters
        ]
        if settings["decay"]:
            # Not in place, since parameters can have the same gradient.
            gradients = torch._foreach_add(gradients, self.parameters, alpha=settings["decay"])
        length = norm(gradients)
        if not math.isfinite(length):
            return False
        limit = settings.get("clip") or math.inf
        scale = limit / length if length > limit else 1
        torch._foreach_add_(self.sums, gradients, alpha=scale / self.steps)
        torch._foreach_add_(self.parameters, gradients, alpha=-scale * settings["rate"])
        self.used += 1
        return True

    def write(self, result: Vector) -> None:
        """Writes the mean of the gradients and the statistics; NaN if no gradient was finite."""
        self.network.forget_gradients()
        self.network.write(result)
        for view, tensor in zip(views(result), self.sums):
            view.copy_(tensor)
        if not self.used:
            result.flat[:] = math.nan


def norm(tensors: list[torch.Tensor]) -> float:
    """The Euclidean norm of all elements. It is finite if they are."""
    length = math.hypot(*torch.stack(torch._foreach_norm(tensors)).tolist())
    # Squares can overflow in 32 bits.
    return length if math.isfinite(length) else math.hypot(*(float(tensor.cpu().double().norm()) for tensor in tensors))
