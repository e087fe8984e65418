"""Looks at the sites' data before a run, as far as the launching host has them."""

from __future__ import annotations

import math
from collections.abc import Iterator

import numpy as np
import torch

from .._data.names import Names
from .._errors import ProgramError
from .._model.examples import Examples

# Data are rejected if a common numbering of classes would give them with a lower probability.
MAX_CHANCE = 1e-5


def common_names(declared: Names, sites: Iterator[Examples]) -> Names:
    """The names for the run: the columns of the first site, and the classes of the one that has the most.

    `sites` loads the data of one node after the other, so this stops as early as it can.
    """
    columns = declared.columns
    classes = declared.classes
    # By the rows in which each class first appears, so that copies and regular patterns count once.
    chances: dict[tuple[int, ...], float] = {}
    for examples in sites:
        found = examples.alignment.found
        columns = columns + found.columns[len(columns) :]
        if declared.classes:
            break
        classes = max(classes, found.classes, key=len)
        if not classes:
            order = order_of_appearance(examples)
            if order is None:
                return Names(columns)
            chances.update([order])
    if len(chances) > 1 and math.prod(chances.values()) < MAX_CHANCE:
        raise ProgramError(
            "each site numbers its classes in the order in which they first appear in its own data, so one number "
            "means different classes: return the classes as texts, and pass the list of all sites' classes as classes= "
            "to byzsgd.train. If the numbers do agree, pass classes= and keep them"
        )
    return Names(columns, classes)


def order_of_appearance(examples: Examples) -> tuple[tuple[int, ...], float] | None:
    """The first row of each class, and the probability that shuffled examples show the classes in ascending order.

    None unless the targets are classes that do appear in that order, as those of `pandas.factorize` do.
    """
    targets = examples.data[-1] if isinstance(examples.data, tuple) else None
    if not isinstance(targets, torch.Tensor) or targets.is_floating_point() or targets.dim() != 1:
        return None
    labels = targets.cpu().long().numpy()
    classes, firsts, counts = np.unique(labels, return_index=True, return_counts=True)
    if not np.array_equal(classes, np.arange(len(classes))) or (np.diff(firsts) < 0).any():
        return None
    # Examples that are sorted by class, or take the classes in turn, are not shuffled. In shuffled ones, each class
    # also appears about as early as its frequency suggests.
    if np.isin(np.diff(labels), [0, 1, 1 - len(classes)]).all() or (firsts * counts > 12 * len(labels)).any():
        return None
    return tuple(firsts), float(np.prod(counts / np.cumsum(counts[::-1])[::-1]))
