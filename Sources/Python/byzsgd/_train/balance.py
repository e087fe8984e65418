"""Draws a worker's examples by class."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from torch.utils.data import BatchSampler, RandomSampler, SequentialSampler

from .._errors import ProgramError, warn
from .._model.examples import Examples
from .._model.poison import attacked_class
from .._model.tensors import describe
from .._node.messages import Poison

if TYPE_CHECKING:
    from numpy.typing import NDArray

# The label that PyTorch's losses ignore by default.
IGNORED = -100
# The number of examples that are in memory while their labels are read.
CHUNK = 64
# With logit adjustment, a class is drawn in proportion to this power of its size. `LogitAdjustment` in Swift says why.
ADJUSTMENT_EXPONENT = 0.25


class RowsByClass:
    """The rows of each class of some examples, and of their public ones.

    All examples are read once. An attribute such as `targets` would be faster, but a transform may change them.

    Args:
        examples: Each needs one class as its target.
        purpose: The field or fault that needs the classes, for messages.
        loss: The program's loss. With public examples, a cross-entropy gets logit adjustment.

    Raises:
        ProgramError: The targets are not classes.
    """

    def __init__(self, examples: Examples, purpose: str, loss: Any) -> None:
        self.origin = examples.origin
        self.purpose = purpose
        # Another loss may not normalize the scores, and would then ignore what is added to them.
        is_cross_entropy = loss is torch.nn.functional.cross_entropy or type(loss) is torch.nn.CrossEntropyLoss
        self.is_adjusted = examples.public is not None and is_cross_entropy
        labels = self.read_labels(examples)
        self.public = RowsByClass(examples.public, purpose, loss) if examples.public else None
        self.first_public = len(examples)
        if self.public:
            labels = np.concatenate([labels, self.public.labels])
        self.labels: NDArray[Any] = labels
        # The rows, sorted by class. A class has `counts` of them, from `starts` on.
        order = np.argsort(labels, kind="stable")
        self.rows = order[labels[order] != IGNORED]
        self.classes, self.starts, self.counts = np.unique(labels[self.rows], return_index=True, return_counts=True)
        if not len(self.classes):
            raise self.refusal("no example has a label")

    def read_labels(self, examples: Examples) -> NDArray[Any]:
        labels = np.full(len(examples), IGNORED)
        # A program's own collate function may reorder its batch, for example by length.
        size = 1 if examples.collate else CHUNK
        for chunk in np.array_split(np.arange(len(examples)), -(-len(examples) // size)):
            batch, rows = examples.at(chunk, replaces=False)
            if batch is not None:
                labels[rows] = self.labels_of(batch, len(rows))
        return labels

    def check_outputs(self, outputs: list[torch.Tensor], count: int) -> None:
        """Compares the classes with the model's outputs for `count` examples, and rejects a regression on integers."""
        scores = max((output.numel() for output in outputs), default=0) // count
        if scores == 1 and len(self.classes) > 2:
            raise self.refusal(f"the targets have {len(self.classes)} values, and the model has a single output")
        # Partners may read this warning, so it counts the model's classes, and not those in the site's data.
        if self.public and len(outputs) == 1:
            classes = max(2, scores)
            if len(self.public.classes) < classes:
                warn(
                    f"the public examples have only {len(self.public.classes)} of the model's {classes} classes, which "
                    "makes it easier for attackers to erase the others: add examples of every class"
                )
            if self.is_adjusted and (wrong := [each for each in self.public.classes if not 0 <= each < classes]):
                raise ProgramError(f"{self.public.origin} has the class {wrong[0]}, but classes are 0 to {classes - 1}")

    def balanced(self, random: np.random.Generator, count: int) -> NDArray[Any]:
        """Draws `count` rows with replacement. Each class is equally likely, unless `adjust` does part of the work."""
        if not self.is_adjusted:
            return self.draw(random, random.integers(len(self.classes), size=count))
        weights = self.counts**ADJUSTMENT_EXPONENT
        return self.draw(random, random.choice(len(weights), size=count, p=weights / weights.sum()))

    def adjust(self, scores: torch.Tensor) -> torch.Tensor:
        """Adds to the score of each class the logarithm of the weight with which `balanced` draws it."""
        if not self.is_adjusted:
            return scores
        # A cross-entropy has its classes in this dimension, and may ignore another label.
        offsets = np.zeros(scores.shape[1])
        is_class = (self.classes >= 0) & (self.classes < len(offsets))
        offsets[self.classes[is_class]] = ADJUSTMENT_EXPONENT * np.log(self.counts[is_class])
        return scores + torch.from_numpy(offsets).to(scores).reshape(-1, *[1] * (scores.dim() - 2))

    def for_batch(self, poison: Poison | None, random: np.random.Generator, count: int) -> NDArray[Any]:
        """The rows of a batch of `count` examples under `poison`, and any public ones that this adds."""
        label = attacked_class(poison)

        def drawn(source: RowsByClass, count: int) -> NDArray[Any]:
            return source.balanced(random, count) if label is None else source.of_class(label, random, count)

        if poison and poison.kind == "public-gap" and self.public:
            return np.concatenate([drawn(self, count), self.first_public + drawn(self.public, count // 2)])
        return drawn(self, count)

    def of_class(self, label: int, random: np.random.Generator, count: int) -> NDArray[Any]:
        """Draws `count` rows of one class with replacement."""
        if label not in self.classes:
            raise ProgramError(f"{self.origin} has no example of the class {label}, which the fault attacks")
        return self.draw(random, np.full(count, np.searchsorted(self.classes, label)))

    def draw(self, random: np.random.Generator, positions: NDArray[Any]) -> NDArray[Any]:
        """A row for each of these positions in `classes`."""
        return self.rows[self.starts[positions] + random.integers(self.counts[positions])]

    def labels_of(self, batch: Any, count: int) -> NDArray[Any]:
        if isinstance(batch, Mapping):
            target = batch.get("labels", batch.get("label"))
            if target is None:
                raise self.refusal("the dictionaries have no key 'labels' or 'label'")
        else:
            target = batch[-1] if isinstance(batch, (tuple, list)) else batch
        if not isinstance(target, torch.Tensor) or target.numel() != count:
            raise self.refusal(f"the targets of {count} examples are {describe(target)}")
        target = target.detach().cpu().flatten()
        if target.is_floating_point():
            # Losses for two classes take such numbers. Any others are those of a regression.
            is_known = target.isfinite()
            others = target[is_known & (target != 0) & (target.abs() != 1)]
            if len(others):
                raise self.refusal(f"one target is the floating-point number {float(others[0]):g}")
            target = target.masked_fill(~is_known, IGNORED)
        return target.long().numpy()

    def refusal(self, problem: str) -> ProgramError:
        return ProgramError(
            f"{self.purpose} needs one class for each example, as an integer, but in {self.origin} {problem}: leave "
            "it out unless the model is a classifier"
        )


def check_sampler(examples: Examples, purpose: str) -> None:
    """Rejects a DataLoader that chooses its examples itself, since balancing would overrule that choice."""
    if examples.loader is None:
        return
    batches = examples.loader.batch_sampler
    sampler = batches.sampler if type(batches) is BatchSampler else batches
    if type(sampler) not in (RandomSampler, SequentialSampler) or len(sampler.data_source) != len(examples):
        raise ProgramError(
            f"{purpose} would replace the {type(sampler).__name__} of the DataLoader that {examples.origin} "
            "returned: leave out one of the two"
        )
