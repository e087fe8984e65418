"""Differentially private gradients: DP-SGD (Abadi et al., "Deep Learning with Differential Privacy", CCS 2016).

Why one example more or less changes nothing but a noisy sum, and that by at most the norm `clip`:

1. The rate of sampling and the noise follow from a declared or a rounded number of examples (`plan.py`).
2. Each example's gradient is computed alone (`per_example.py`), and leaves no trace in the module (`isolation.py`).
3. Each gradient is clipped. One that fails or is not finite counts as 0, and never removes another (`ClippedSum`).
4. Only the noisy sum reaches the copies of the parameters, from which the worker makes its message (`message.py`).
"""

from __future__ import annotations

import math
import os
from collections import deque
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray

from .._errors import ProgramError, some, warn
from .._model.examples import Examples, Rows, nonfinite_rows
from .._model.generators import preserved
from .._model.network import Network
from .._model.poison import with_backdoor
from .._model.tensors import real, rows_of
from .._node.messages import GradientAnswer, GradientRequest, Poison
from . import checks
from .isolation import ModuleState
from .message import ShieldedModel
from .plan import NoisePlan
from .resuming import open_account
from .site import has_terminal, is_try, warn_site

# The elements of all gradients that are computed at once. On a CPU, larger chunks would not be reused.
ELEMENTS = {"cpu": 6 << 20, "other": 1 << 28}
# A sum of so many squares in 32 bits is wrong by less than the share 2^-14.
BLOCK = 1024
# Gradients are clipped to this share below `clip`, which covers that error.
MARGIN = 1e-4
# A site is warned if most examples of so many gradients in a row have counted as 0.
FAILURE_WINDOW = 10
# A site that tries its data alone computes at most this number of chunks in search of an unusable example.
MAX_SCREENED_CHUNKS = 256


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


def norms_of(rows: torch.Tensor) -> torch.Tensor:
    """The Euclidean norm of each row, in 64 bits. In 32 bits, that of a long row can be 0.4 % too small."""
    whole = rows.shape[1] // BLOCK * BLOCK
    blocks = rows[:, :whole].unflatten(1, (whole // BLOCK, BLOCK)).norm(dim=2)
    return torch.cat([blocks, rows[:, whole:].norm(dim=1, keepdim=True)], 1).cpu().double().norm(dim=1)


class ClippedSum:
    """Sums the clipped gradients of examples, in chunks.

    All chunks have the same size. Other sizes would round otherwise, which hostile weights could amplify. A dry run
    finds that size, so the network must have the initial model when this is made.

    Attributes:
        size: The number of examples in a chunk.
        obstacle: Why that is 1, although larger chunks would be faster; None otherwise.
    """

    def __init__(self, network: Network, examples: Examples, plan: NoisePlan, poison: Poison | None) -> None:
        self.examples = examples
        self.clip = plan.clip
        self.loss = checks.example_loss(network, examples, poison)
        self.parameters = list(self.loss.private.values())
        elements = sum(tensor.numel() for tensor in self.parameters)
        limit = min(512, ELEMENTS["cpu" if self.parameters[0].device.type == "cpu" else "other"] // elements)
        # About 97 % of the draws have at most so many examples.
        usual = plan.batch + 2 * math.sqrt(plan.batch * (1 - plan.rate))
        planned = math.ceil(usual / math.ceil(usual / max(1, limit)))
        # A function that pads or mixes examples must get only one.
        is_vectorized = planned > 1 and not examples.collate and checks.can_vectorize(self.loss, examples)
        self.size = planned if is_vectorized else 1
        # `example_loss` has already done a dry run with single examples.
        while self.size > 1 and not checks.mostly_works(self._dry_run, examples):
            self.size = math.ceil(self.size / 2)
        self.obstacle = checks.obstacle_to_chunks(network, examples) if self.size == 1 < planned else None

    def _dry_run(self, rows: Rows) -> None:
        """Computes a full chunk of these examples as in the run, and discards it."""
        found, count = self._gradients(np.resize(rows, self.size), ModuleState(self.loss.network))
        self._add_clipped(found, count, self._zeros())

    def _zeros(self) -> list[torch.Tensor]:
        return [torch.zeros(real(tensor).numel(), dtype=torch.float64) for tensor in self.parameters]

    def of(self, rows: NDArray[Any]) -> tuple[list[torch.Tensor], int]:
        """For each parameter, the flat sum over these examples in 64 bits; and how many of them were usable."""
        state = ModuleState(self.loss.network)
        sums = self._zeros()
        chunks = (rows[start : start + self.size] for start in range(0, len(rows), self.size))
        return sums, sum(self._add(chunk, sums, state) for chunk in chunks)

    def reject_unusable(self) -> None:
        """Raises an error that names an example which would count as 0. Never call it where a peer could notice."""
        examples = self.examples
        suspects = nonfinite_rows(examples.data, len(examples)) if examples.is_whole else {}
        rows = np.array([*suspects, *np.random.default_rng().permutation(len(examples))])
        for start in range(0, len(rows), self.size)[:MAX_SCREENED_CHUNKS]:
            chunk = rows[start : start + self.size]
            for row in chunk if self.of(chunk)[1] < len(chunk) else ():
                # This raises the error for an undeclared class.
                examples.at([row], replaces=False)
                if not self.of(np.array([row]))[1]:
                    raise ProgramError(
                        f"{examples.origin}: example {row}, counted from 0, would count as 0 in a private run. It "
                        "cannot be read, has a missing value or a target without an output, or the model fails on it: "
                        "repair or remove it"
                    )

    def _add(self, rows: NDArray[Any], sums: list[torch.Tensor], state: ModuleState) -> int:
        try:
            found, count = self._gradients(rows, state)
        except Exception as error:
            # No example can be read: the disk has failed.
            if isinstance(error, ProgramError) and error.__cause__:
                raise
            return sum(self._add(half, sums, state) for half in np.array_split(rows, 2)) if len(rows) > 1 else 0
        return self._add_clipped(found, count, sums)

    def _add_clipped(self, found: list[torch.Tensor], count: int, sums: list[torch.Tensor]) -> int:
        if not count:
            return 0
        gradients = [real(each).reshape(self.size, -1)[:count].float().contiguous() for each in found]
        norms = torch.stack([norms_of(each) for each in gradients]).norm(dim=0)
        unusable = (~norms.isfinite()).nonzero()[:, 0]
        factors = self.factors(norms).index_fill(0, unusable, 0)
        for total, each in zip(sums, gradients):
            # A product with 0 would keep NaN.
            each.index_fill_(0, unusable.to(each.device), 0)
            total += (factors.to(each) @ each).cpu()
        return count - len(unusable)

    def _gradients(self, rows: NDArray[Any], state: ModuleState) -> tuple[list[torch.Tensor], int]:
        """The gradients of a chunk, and how many of them belong to examples. The others only fill it."""
        batch, used = self.examples.at(rows.repeat(self.loss.copies) if self.size == 1 else rows, replaces=False)
        if not len(used):
            return [], 0
        poison = self.loss.poison
        # Examples are computed one by one, so half of them get a backdoor, and all keep the program's loss.
        if poison and poison.kind == "backdoor" and (self.size > 1 or rows[0] % 2):
            share = 0.5 if self.size > 1 else 1
            batch = with_backdoor(batch, poison, self.loss.network.backdoor, share)
        if self.size == 1:
            return self.loss.gradient(batch, state), 1
        filled = rows_of(batch, len(used), [index % len(used) for index in range(self.size)])
        return self.loss.gradients(filled, state), len(used)

    def factors(self, norms: torch.Tensor) -> torch.Tensor:
        """What clips gradients with these norms."""
        return (self.clip * (1 - MARGIN) / norms).clamp(max=1)


class Mechanism:
    """Computes the private gradients of a worker. When it is made, the network must have the initial model.

    Attributes:
        model: What gets the gradients. The worker must use it in place of the network.
    """

    def __init__(self, network: Network, examples: Examples, request: GradientRequest) -> None:
        self.model = ShieldedModel(network)
        self.network = network
        self.examples = examples
        self.plan = NoisePlan(request, len(examples))
        # Like PyTorch's losses, its distributions must not raise an exception for NaN. And tiny numbers are slow.
        torch.distributions.Distribution.set_default_validate_args(False)
        torch.set_flush_denormal(True)
        with preserved():
            checks.reject_unfit(network, examples, request)
        self.account = open_account(request, self.plan.rate)
        self.account.note = self._note_on_data()
        self._reported_epsilon: float | None = None
        # For each recent gradient, how many more of its examples were unusable than usable.
        self._excess_failures: deque[int] = deque(maxlen=FAILURE_WINDOW)
        self._sums: dict[Poison | None, ClippedSum] = {}
        if obstacle := self._clipped_sum(request.poison).obstacle:
            message = f"training.privacy: examples are computed one at a time, which is slow, because {obstacle}"
            # The summary has the warning, but only at the end of the slow run.
            warn(message, prints=not has_terminal(request))
            warn_site(request, message)
        if is_try(request):
            with preserved():
                self._clipped_sum(request.poison).reject_unusable()
        self.plan.warn_if_too_noisy(request.worker.index, sum(tensor.numel() for tensor in network.trained.values()))

    def _note_on_data(self) -> str:
        notes = []
        if self.account.ledger.limit and not math.isclose(len(self.examples), self.plan.examples, rel_tol=0.1):
            notes.append(f"the site had {len(self.examples)} examples, and has declared {self.plan.examples}")
        if absent := self.examples.alignment.absent_columns:
            notes.append(f"the data lacked the columns {some(absent)}, which counted as 0")
        return "; ".join(notes)

    def _clipped_sum(self, poison: Poison | None) -> ClippedSum:
        if poison and self.account.ledger.limit:
            raise ProgramError(f"this site has a limit, so it refuses the fault {poison.kind}, which changes examples")
        self.network.begin_training()
        if poison not in self._sums:
            with preserved():
                self._sums[poison] = ClippedSum(self.network, self.examples, self.plan, poison)
        return self._sums[poison]

    def differentiate(self, request: GradientRequest, position: int) -> None:
        """Pays for the gradient with this number in the run, and stores it in `model`."""
        clipped = self._clipped_sum(request.poison)
        copies = [self.model.copies[tensor] for tensor in clipped.parameters]
        self._watch_failures(request)
        if not self.account.pay(position):
            warn(
                "the run has gone back by more steps than training.privacy.reserve pays for, so some repeated steps "
                "have the gradient 0, and the model learns less"
            )
            for tensor in copies:
                tensor.grad = torch.zeros_like(tensor)
            return
        # The module needs the received statistics, too.
        self.network.load(request.parameters)
        self.model.copy_to_module()
        rows = drawn(len(self.examples), self.plan.rate)
        sums, usable = clipped.of(rows)
        unusable = len(rows) - usable
        self.account.unusable += unusable
        self._excess_failures.append(unusable - usable)
        for tensor, total in zip(copies, sums):
            noisy = gaussian(len(total)).mul_(self.plan.noise * self.plan.clip).add_(total).div_(self.plan.batch)
            tensor.grad = torch.empty_like(tensor)
            real(tensor.grad).copy_(noisy.float().view(real(tensor).shape))

    def _watch_failures(self, request: GradientRequest) -> None:
        """Tells the site once if most examples fail. Servers can cause that, so the worker must go on as before."""
        is_failing = len(self._excess_failures) == FAILURE_WINDOW and sum(self._excess_failures) > 0
        if is_failing and not self.account.has_mostly_failed:
            self.account.has_mostly_failed = True
            warn_site(
                request,
                f"most examples of the last {FAILURE_WINDOW} gradients were unusable, so this site spends its budget "
                "on little but noise. Check the data, the learning rate and the free memory. Do not pass this on: "
                "servers can cause it, to learn about your examples",
            )

    def answer(self, resets: int) -> GradientAnswer:
        """What the node learns beside the message: what the worker has spent on the run, if that has changed."""
        is_new = self.account.epsilon != self._reported_epsilon
        self._reported_epsilon = self.account.epsilon
        total = self.account.total if is_new else None
        if self.account.is_partial:
            return GradientAnswer(loss=None, resets=resets, is_epsilon_unknown=is_new, ledger_epsilon=total)
        epsilon = self.account.epsilon if is_new else None
        return GradientAnswer(loss=None, resets=resets, epsilon=epsilon, ledger_epsilon=total)
