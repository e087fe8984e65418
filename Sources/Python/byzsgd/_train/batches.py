"""The mini-batch of one local step."""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import torch

from .._errors import ProgramError
from .._model.examples import Examples
from .._model.network import Network
from .._node.messages import GradientRequest
from .._worker.runtime import Runtime
from .balance import RowsByClass
from .optimizer import is_finite
from .site_labels import SiteLabels

if TYPE_CHECKING:
    from .._privacy.mechanism import Mechanism

SEVERAL_GRADIENTS = (
    "training.privacy: the optimizer computes several gradients of one batch, and each would cost as much as a step: "
    "use one that needs no closure, such as AdamW"
)


class Batch:
    """A worker's mini-batch. In a reproducible run, seed, worker, step and draw determine all that it draws."""

    def __init__(
        self,
        runtime: Runtime,
        examples: Examples,
        request: GradientRequest,
        local_step: int,
        make: Callable[[], Network],
        classes: RowsByClass | None,
        labels: SiteLabels | None,
    ) -> None:
        self.network = runtime.network
        self.generators = runtime.generators
        self.examples = examples
        self.request = request
        self.make = make
        self.poison = request.poison
        self.adjust = labels.adjust if labels else None
        self.number = request.position + local_step
        rows = examples.order([request.site_seed(), 2, request.worker.index, request.draw], self.number)
        random = request.generator(local_step)
        self.seed = int(random.integers(2**63))
        if rows is not None and request.batch < request.full_batch:
            # A random part, since a DataLoader may have the same order in every epoch.
            rows = random.permutation(rows)[: max(2, len(rows) * request.batch // request.full_batch)]
        if request.batch > request.full_batch and rows is not None:
            # Only attackers have larger batches, and they need not follow the DataLoader.
            rows = random.integers(len(examples), size=len(rows) * request.batch // request.full_batch)
        count = request.batch if rows is None else len(rows)
        if classes:
            rows = classes.for_batch(self.poison, random, count, request.class_weights)
        elif labels and request.class_weights:
            rows = labels.draw(random, count, request.class_weights)
        self.rows = random.integers(len(examples), size=count) if rows is None else rows

    def drawing(self, function: Callable[..., float], *arguments: Any) -> float:
        """Calls a function with the batch's random numbers."""
        self.generators.begin_batch(self.seed)
        return function(*arguments)

    def differentiate(self) -> float:
        """Stores the gradient of the loss in the parameters, and returns the loss.

        Both are NaN if no example can be used.
        """
        count, loss = self.examples.compute(self.rows, self.gradient, self.is_usable, replaces=True)
        if count:
            return loss
        for tensor in self.network.trained.values():
            tensor.grad = torch.full_like(tensor, math.nan)
        return math.nan

    def screen(self) -> None:
        """As `Examples.screen`. The module's tensors are afterwards as before."""
        previous = [tensor.clone() for tensor in self.network.running]
        self.examples.screen(self.request.full_batch, self.gradient, self.is_usable)
        for tensor, kept in zip(self.network.running, previous):
            tensor.copy_(kept)
        self.network.load(self.request.parameters)

    def is_usable(self, loss: float) -> bool:
        return is_finite(loss, self.network.trained.values())

    def gradient(self, batch: Any) -> float:
        if self.network.needs_probe and self.request.draw == 0:
            self.network.begin_probe(batch, self.request.parameters, self.make)
            self.generators.begin_batch(self.seed)
        return self.network.differentiate(batch, self.poison, self.adjust)


class PrivateBatch:
    """Like `Batch`, but nothing determines what it draws, and its loss stays secret."""

    def __init__(self, runtime: Runtime, mechanism: Mechanism, request: GradientRequest, local_step: int) -> None:
        self.generators = runtime.generators
        self.mechanism = mechanism
        self.request = request
        self.number = request.position + local_step
        self.is_used = False

    def drawing(self, function: Callable[..., float], *arguments: Any) -> float:
        self.generators.begin_batch(0)
        return function(*arguments)

    def differentiate(self) -> float:
        """Stores a private gradient in the parameters, and returns 0."""
        if self.is_used:
            raise ProgramError(SEVERAL_GRADIENTS)
        self.is_used = True
        self.mechanism.differentiate(self.request, self.number)
        return 0.0
