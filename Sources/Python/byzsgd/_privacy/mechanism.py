"""Differentially private gradients (Abadi et al., CCS 2016). Opacus computes those of single examples."""

from __future__ import annotations

import hashlib
import math
import os
import warnings
from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from opacus import GradSampleModule
from torch import nn

from .._errors import ProgramError
from .._model.evaluation import CLASSES, Comparison
from .._model.examples import Examples, Rows
from .._model.generators import seeded
from .._model.network import Network
from .._model.tensors import each_tensor
from .._node.arrays import Vector
from .._node.messages import GradientRequest, Poison
from .._worker.runtime import Runtime
from .ledger import Account

GROUP_NORM = "torch.nn.GroupNorm"
REPLACEMENTS = {
    (nn.BatchNorm1d, nn.BatchNorm2d, nn.BatchNorm3d, nn.SyncBatchNorm): GROUP_NORM,
    nn.RNN: "opacus.layers.DPRNN",
    nn.GRU: "opacus.layers.DPGRU",
    nn.LSTM: "opacus.layers.DPLSTM",
    nn.MultiheadAttention: "opacus.layers.DPMultiheadAttention",
}

# The elements of all gradients that are computed at once. On a CPU, larger blocks would not be reused.
ELEMENTS = {"cpu": 6 << 20, "other": 1 << 28}
# The examples of `Mechanism.check`, and how many such batches it tries.
PROBED = 16
PROBES = 20


def uniform(count: int) -> NDArray[np.float64]:
    """Independent numbers between 0 and 1, exclusive, from the kernel's cryptographic generator."""
    return ((np.frombuffer(os.urandom(8 * count), np.uint64) >> np.uint64(12)) + 0.5) * 2.0**-52


def gaussian(count: int) -> torch.Tensor:
    """Independent standard normal numbers in 64 bits.

    Rounding their sum with a gradient to 32 bits hides which numbers a sampler cannot produce.
    """
    return torch.special.ndtri(torch.from_numpy(uniform(count)))


def drawn(count: int, rate: float) -> NDArray[Any]:
    """Each number below `count` with the probability `rate`. The gaps between them are geometric."""
    if rate >= 1:
        return np.arange(count)
    rows = np.array([-1])
    while rows[-1] < count:
        gaps = np.log(uniform(16 + int(1.2 * rate * count))) // math.log1p(-rate) + 1
        rows = np.append(rows, rows[-1] + gaps.astype(int).cumsum())
    return rows[(rows >= 0) & (rows < count)]


class Mechanism:
    """Computes the private gradients of a worker.

    One example more or less changes their sum by at most the norm `clip`, and changes nothing else that leaves.

    runtime   the worker, whose network has the request's model
    secret    a number that is the same after a restart, and different in each run
    """

    def __init__(self, runtime: Runtime, examples: Examples, request: GradientRequest, secret: int) -> None:
        self.network = runtime.network
        self.examples = examples
        self.batch = request.full_batch
        self.clip = request.privacy["settings"]["clip"]
        self.rate = min(1, self.batch / len(examples))
        # Local layers decide later gradients, so they are private, too.
        own = [tensor for tensor in self.network.local.values() if tensor.requires_grad]
        self.parameters = [*self.network.trained.values(), *own]
        self.reject_unfit(request)
        examples.are_private = True
        key = hashlib.sha256(repr(("ledger", secret, request.worker.index, request.draw)).encode()).hexdigest()[:16]
        name = f"worker-{request.worker.index}" + (f", batch {request.draw} of its attack" if request.draw else "")
        # A trial does not know how much of a resumed run is paid.
        position = request.steps if request.privacy["is_trial"] else request.position
        self.account = Account(request.privacy, key, name, self.rate, request.steps, position)
        elements = sum(tensor.numel() for tensor in self.parameters)
        self.size = max(1, ELEMENTS["cpu" if self.parameters[0].device.type == "cpu" else "other"] // elements)
        warnings.filterwarnings("ignore", message="Full backward hook is firing")
        # Whether the last loss has ignored targets. Its mean then divides by a number that all examples affect.
        self.ignores_targets = False
        # What the worker has spent on the run, if its node does not know yet.
        self.new_epsilon: float | None = None

    def reject_unfit(self, request: GradientRequest) -> None:
        if request.reproducible:
            raise ProgramError("training.privacy: servers could repeat what a worker draws; unset BYZSGD_REPRODUCIBLE")
        if self.examples.loader:
            raise ProgramError(
                f"training.privacy: {self.examples.origin} returned a DataLoader, but each example must be drawn on "
                "its own: return the data set, and set training.batch"
            )
        self.network.module.train()
        for name, part in self.network.module.named_modules():
            if getattr(part, "max_norm", None) is not None:
                raise ProgramError(
                    f"training.privacy: max_norm of {name or 'model'} would reveal which rows were used: leave it out"
                )
            replacement = next((new for old, new in REPLACEMENTS.items() if isinstance(part, old)), None)
            is_trained = any(tensor.requires_grad for tensor in part.parameters())
            if replacement and (is_trained or replacement == GROUP_NORM and part.training):
                raise ProgramError(
                    f"training.privacy: Opacus cannot handle the layer {name or 'model'} ({type(part).__name__}): "
                    f"replace it by {replacement}, or return opacus.validators.ModuleValidator.fix(model)"
                )

    def hook(self) -> None:
        """Lets the backward pass store the gradient of each example. After an error, it drops what the hooks kept."""
        # In a simulation, all batches of an attack have the same module.
        if hooks := self.network.hooks:
            hooks.remove_hooks()
        for part in self.network.parts:
            for name in "activations", "max_batch_len":
                vars(part).pop(name, None)
            # The hooks cannot follow such changes.
            if getattr(part, "inplace", False) is True:
                part.inplace = False
        for tensor in self.parameters:
            vars(tensor).pop("_current_grad_sample", None)
        self.network.hooks = GradSampleModule(self.network.module, strict=False)

    def gradients(self, batch: Any, count: int, poison: Poison | None) -> list[torch.Tensor]:
        """For each parameter, a row with the gradient of each of the `count` examples; None if it has no effect."""
        try:
            self.network.differentiate(batch, poison, self.inspect)
        except Exception:
            self.hook()
            raise
        found = [tensor.grad_sample for tensor in self.parameters]
        self.network.hooks.set_grad_sample_to_none()
        for tensor, rows in zip(self.parameters, found):
            if rows is not None and len(rows) != count:
                raise ProgramError(
                    f"training.privacy: the layer of {self.name_of(tensor)} gets {len(rows)} rows for {count} "
                    "examples: the first dimension of its input must be the batch"
                )
        return [rows if rows is None else rows.reshape(count, -1).float() for rows in found]

    def inspect(self, comparison: Comparison) -> None:
        self.ignores_targets = False
        for function, _, target, options, _ in comparison.calls:
            if function in CLASSES and options.get("reduction") == "mean" and not target.is_floating_point():
                if options.get("weight") is not None:
                    raise ProgramError(
                        "training.privacy: with weights of classes, PyTorch's mean lets each example scale the others: "
                        "compute the loss with reduction='none', then .mean()"
                    )
                self.ignores_targets |= bool((target == options["ignore_index"]).any())

    def name_of(self, tensor: torch.Tensor) -> str:
        named = *self.network.module.named_parameters(), *self.network.module.named_buffers()
        return next((name for name, each in named if each is tensor), "a buffer")

    def check(self, request: GradientRequest, vector: Vector, make: Callable[[], Network]) -> None:
        """Raises an error if Opacus misses a part of the gradient, or examples affect each other or the module.

        It uses the parameters in `vector`. `make` returns another network of the same program.
        """
        self.network.load(vector)
        count = max(2, min(PROBED, self.size))
        for attempt in range(PROBES):
            batch, _ = self.examples.at((uniform(count) * len(self.examples)).astype(int), replaces=True)
            if self.network.needs_probe:
                self.network.begin_probe(batch, vector, make)
            self.hook()
            try:
                if self.probe(batch, count, request.poison if request.privacy["is_trial"] else None):
                    break
            except ProgramError:
                raise
            except Exception:
                # One bad example must not end the node.
                if attempt == PROBES - 1:
                    raise
        else:
            raise ProgramError("training.privacy: most gradients are infinite or NaN: check the data and the model")
        self.network.end_probe(request, vector)
        # Padding to the longest example, or mixing them, would let one example change the gradients of others.
        if self.examples.collate or self.ignores_targets:
            self.size = 1

    def probe(self, batch: Any, count: int, poison: Poison | None) -> bool:
        """Checks the program with one batch. Returns False if its gradient is not finite."""
        state = self.state()
        if poison:
            self.gradients(batch, count, poison)
        found = seeded(0, self.gradients, batch, count, None)
        self.check_state(state)
        whole = [tensor.grad if tensor.grad is None else tensor.grad.to_dense().flatten() for tensor in self.parameters]
        if not math.isfinite(scale := norm(found)):
            return False
        # Far above rounding errors.
        tolerance = (1e-3 if all(tensor.element_size() >= 4 for tensor in self.parameters) else 0.05) * scale / count
        for tensor, rows, expected in zip(self.parameters, found, whole):
            if expected is not None and (expected - (0 if rows is None else rows.mean(0))).norm() > tolerance:
                raise ProgramError(
                    f"training.privacy: Opacus misses a part of the gradient of {self.name_of(tensor)}: use it only "
                    "by calling its layer, and for a penalty on it set training.weight_decay"
                )
        # The same shapes and random numbers, but half of the examples are copies of the first.
        half = count // 2
        ignores_targets = self.ignores_targets
        found = [rows if rows is None else rows[:half].clone() for rows in found]
        rows = [*range(half), *[0] * (count - half)]
        other = each_tensor(batch, lambda tensor: tensor[rows] if tensor.shape[:1] == (count,) else tensor)
        again = seeded(0, self.gradients, other, count, None)
        changes = [old - new[:half] for old, new in zip(found, again) if not (old is None or new is None)]
        self.ignores_targets |= ignores_targets
        if norm(changes) > tolerance and not self.ignores_targets:
            raise ProgramError(
                "training.privacy: the gradient of an example depends on the others in its batch, so clipping would "
                "not bound its effect. The model must treat examples separately, and the loss must be their plain "
                "mean"
            )
        return True

    def state(self) -> dict[torch.Tensor, torch.Tensor]:
        return {tensor: tensor.detach().clone() for tensor in (*self.network.running, *self.parameters)}

    def check_state(self, state: dict[torch.Tensor, torch.Tensor]) -> None:
        for tensor, previous in state.items():
            if not (torch.equal(tensor, previous) or torch.equal(tensor.nan_to_num(), previous.nan_to_num())):
                raise ProgramError(
                    f"training.privacy: training changes {self.name_of(tensor)}, which would leave the site without "
                    f"noise: use layers that change nothing, such as {GROUP_NORM}"
                )

    def differentiate(self, request: GradientRequest, position: int) -> None:
        """Pays for the gradient with this number in the run, and stores it in the parameters."""
        if request.poison and request.poison.kind == "backdoor" and self.account.ledger.limit:
            raise ProgramError("this site has a limit, and the fault backdoor lets examples affect each other")
        self.new_epsilon = self.account.pay(position) or self.new_epsilon
        state = self.state()
        rows = drawn(len(self.examples), self.rate)
        sums = [torch.zeros(tensor.numel(), device=tensor.device) for tensor in self.parameters]
        for start in range(0, len(rows), self.size):
            self.add(rows[start : start + self.size], sums, request.poison)
        self.check_state(state)
        for tensor, total in zip(self.parameters, sums):
            noisy = gaussian(len(total)).mul_(self.account.noise * self.clip).add_(total.cpu())
            # Never by the number drawn, which depends on the examples.
            tensor.grad = noisy.div_(self.rate * len(self.examples)).view(tensor.shape).to(tensor)

    def attempt(self, rows: Rows, poison: Poison | None) -> list[torch.Tensor] | None:
        """Like `gradients`, for the readable ones of these examples; None if the program fails."""
        try:
            batch, used = self.examples.at(rows, replaces=False)
            return self.gradients(batch, len(used), poison) if len(used) else []
        except Exception as error:
            # The disk has failed, or the program does not suit the attack.
            if isinstance(error, ProgramError) and (poison or error.__cause__):
                raise
            return None

    def add(self, rows: Rows, sums: list[torch.Tensor], poison: Poison | None) -> None:
        """Adds the clipped gradients of these examples. Those that fail or are not finite count as 0."""
        found = self.attempt(rows, poison)
        if len(rows) > 1 and (found is None or self.ignores_targets):
            for row in rows:
                self.add([row], sums, poison)
            return
        if found is None:
            # Many programs fail on a batch of one. One bad example would then erase all that came with it.
            found = [each if each is None else each[:1] for each in self.attempt([*rows, *rows], poison) or []]
        pairs = [(total, gradients) for total, gradients in zip(sums, found) if gradients is not None]
        norms = torch.stack([each.norm(dim=1) for _, each in pairs]).norm(dim=0) if pairs else torch.zeros(0)
        usable = norms.isfinite()
        self.account.unusable += len(rows) - int(usable.sum())
        # A product with 0 would keep NaN.
        kept = slice(None) if usable.all() else usable
        for total, gradients in pairs:
            total.addmv_(gradients[kept].T, self.factors(norms[kept]))

    def factors(self, norms: torch.Tensor) -> torch.Tensor:
        """What clips gradients with these norms. The margin covers the rounding errors of the norms."""
        return (self.clip * (1 - 1e-4) / norms).clamp(max=1)


def norm(tensors: list[torch.Tensor]) -> float:
    return math.hypot(*(float(tensor.norm()) for tensor in tensors if tensor is not None))
