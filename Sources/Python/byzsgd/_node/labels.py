"""What a program exchanges with its node, in order to adjust its labels."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any

from .._errors import ProgramError

if TYPE_CHECKING:
    import torch

# Later batches of a request show a model that has adapted to the site.
FIRST_BATCHES = 4
# The maximum number of logits in an answer, which limits the time for its JSON.
MAX_LOGITS = 4096


class LogitSample:
    """Keeps logits of a request's first batches, if it `is_needed`. `OffsetFactor` in Swift says what for."""

    def __init__(self, is_needed: bool = False) -> None:
        self.rows: list[list[float]] = []
        self._batches_left = FIRST_BATCHES if is_needed else 0

    def add(self, logits: torch.Tensor) -> None:
        """Takes a batch's logits, without offsets. A single logit is that of class 1 against class 0."""
        if not self._batches_left:
            return
        self._batches_left -= 1
        table = (logits[:, None] if logits.dim() == 1 else logits).detach().float()
        table = table[: MAX_LOGITS // table.shape[1] - len(self.rows)]
        rows = table[table.isfinite().all(1)].tolist()
        self.rows += [[0.0, *row] for row in rows] if table.shape[1] == 1 else rows


@dataclass
class LabelExchange:
    """That of a program that draws its own batches. Each list has a number for each class."""

    # The site's examples; None unless the program adjusts its labels.
    counts: list[int] | None = None
    # Why there are no counts, although the program has asked for the adjustment.
    obstacle: str | None = None
    # As `class_weights` and `logit_offsets` of the node's current request.
    weights: list[float] | None = None
    offsets: list[float] | None = None
    logits: LogitSample = field(default_factory=LogitSample)
    # Whether the program has drawn examples with the sampler, and has passed logits through it.
    has_drawn: bool = False
    has_logits: bool = False

    def findings(self) -> dict[str, Any]:
        """What the answer to the node has beside the counts."""
        return {"label_obstacle": self.obstacle, "logits": self.logits.rows}

    def check_use(self) -> None:
        """Call it after training. Each half of the adjustment alone would train the model for wrong frequencies."""
        if self.has_drawn and not self.has_logits:
            raise ProgramError("pass the logits of the loss through the result of adjust: loss(adjusted(logits), ...)")
        if self.has_logits and not self.has_drawn:
            raise ProgramError("draw the examples with the result of adjust: DataLoader(..., sampler=adjusted)")


# That of a Flower client, which has a process of its own.
client_labels = LabelExchange()
