"""Draws a worker's examples by class."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Any

import numpy as np
import torch
from torch.utils.data import BatchSampler, RandomSampler, SequentialSampler

from .._errors import ProgramError, warn
from .._model.adjustment import IGNORED
from .._model.examples import Examples
from .._model.poison import attacked_class
from .._model.tensors import describe
from .._node.messages import Poison

if TYPE_CHECKING:
    from numpy.typing import NDArray


class NoClasses(Exception):
    """The targets of some examples are not one class each."""


class RowsByClass:
    """The rows of each class of some examples, and of their public ones.

    Args:
        examples: Each needs one class as its target.
        purpose: The field or fault that needs the classes, for messages.

    Raises:
        ProgramError: The targets are not classes.
    """

    def __init__(self, examples: Examples, purpose: str) -> None:
        self.origin = examples.origin
        self.purpose = purpose
        try:
            labels = read_labels(examples, np.arange(len(examples)))
        except NoClasses as problem:
            raise self.refusal(str(problem)) from None
        self.public = RowsByClass(examples.public, purpose) if examples.public else None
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

    def check_outputs(self, outputs: list[torch.Tensor], count: int, has_logits: bool) -> None:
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
            if has_logits and (wrong := [each for each in self.public.classes if not 0 <= each < classes]):
                raise ProgramError(f"{self.public.origin} has the class {wrong[0]}, but classes are 0 to {classes - 1}")

    def balanced(self, random: np.random.Generator, count: int, weights: list[float] | None) -> NDArray[Any]:
        """Draws `count` rows with replacement. Each class is equally likely, unless its examples have `weights`."""
        if weights is None:
            return self.draw(random, random.integers(len(self.classes), size=count))
        shares = self.counts * [weights[label] if 0 <= label < len(weights) else 1 for label in self.classes]
        return self.draw(random, random.choice(len(shares), size=count, p=shares / shares.sum()))

    def for_batch(
        self, poison: Poison | None, random: np.random.Generator, count: int, weights: list[float] | None
    ) -> NDArray[Any]:
        """The rows of a batch of `count` examples under `poison`, and any public ones that this adds."""
        label = attacked_class(poison)

        def drawn(source: RowsByClass, count: int) -> NDArray[Any]:
            return source.balanced(random, count, weights) if label is None else source.of_class(label, random, count)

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

    def refusal(self, problem: str) -> ProgramError:
        return ProgramError(
            f"{self.purpose} needs one class for each example, as an integer, but in {self.origin} {problem}: leave "
            "it out unless the model is a classifier"
        )


def read_labels(examples: Examples, rows: NDArray[Any]) -> NDArray[Any]:
    """The labels of these distinct rows, with `IGNORED` for one that cannot be read.

    Unless the data are columns, this loads the examples. An attribute such as `targets` would be faster, but a
    transform may change them.

    Raises:
        NoClasses: The targets are not classes.
    """
    labels = np.full(len(rows), IGNORED)
    positions = np.argsort(rows)
    # Single examples may be large or of unequal length, and a program's own collate function may reorder them.
    size = len(rows) if examples.has_columns else 1
    for start in range(0, len(rows), max(1, size)):
        batch, used = examples.at(rows[start : start + size], replaces=False, column=target_of)
        if batch is not None:
            labels[positions[np.searchsorted(rows, used, sorter=positions)]] = classes_in(batch, len(used))
    return labels


def target_of(batch: Any) -> Any:
    if not isinstance(batch, Mapping):
        return batch[-1] if isinstance(batch, (tuple, list)) else batch
    target = batch.get("labels", batch.get("label"))
    if target is None:
        raise NoClasses("the dictionaries have no key 'labels' or 'label'")
    return target


def classes_in(batch: Any, count: int) -> NDArray[Any]:
    target = target_of(batch)
    if not isinstance(target, torch.Tensor) or target.numel() != count:
        raise NoClasses(f"the targets of {count} examples are {describe(target)}")
    target = target.detach().cpu().flatten()
    if target.is_floating_point():
        # Losses for two classes take such numbers. Any others are those of a regression.
        is_known = target.isfinite()
        others = target[is_known & (target != 0) & (target.abs() != 1)]
        if len(others):
            raise NoClasses(f"one target is the floating-point number {float(others[0]):g}")
        target = target.masked_fill(~is_known, IGNORED)
    return target.long().numpy()


def own_sampler(examples: Examples) -> Any:
    """The sampler with which a DataLoader chooses its examples itself; None if each is equally likely."""
    if examples.loader is None:
        return None
    batches = examples.loader.batch_sampler
    sampler = batches.sampler if type(batches) is BatchSampler else batches
    is_plain = type(sampler) in (RandomSampler, SequentialSampler) and len(sampler.data_source) == len(examples)
    return None if is_plain else sampler


def check_sampler(examples: Examples, purpose: str) -> None:
    """Rejects a DataLoader with its own sampler, since balancing would overrule that choice."""
    if (sampler := own_sampler(examples)) is not None:
        raise ProgramError(
            f"{purpose} would replace the {type(sampler).__name__} of the DataLoader that {examples.origin} "
            "returned: leave out one of the two"
        )
