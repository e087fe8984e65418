"""What a node and its program say to each other. Documentation/reference/python-models.md has the protocol."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal


class Server:
    """The server that evaluates its model.

    Attributes:
        seed: The run's seed.
        path: The server's data directory.
    """

    def __init__(self, seed: int, path: str) -> None:
        self.seed = seed
        self.path = path


@dataclass(frozen=True)
class Poison:
    """How an attacker changes the examples of a batch.

    Attributes:
        kind: With "label-flip", of C classes, class y becomes C - 1 - y. With "backdoor", half of the examples get a
            trigger in their input, and the label `target`. With "relabel", examples of the class `source` get the label
            `target`. With "margin", all examples are of the class `source`, and their loss is the log-sum-exp of the
            other classes' scores, minus the score of that class.
        source: A class from 0; None for "label-flip" and "backdoor".
        target: A class from 0; None for "label-flip" and "margin".
    """

    kind: Literal["label-flip", "backdoor", "relabel", "margin"]
    source: int | None = None
    target: int | None = None
