"""What a program that draws its own batches exchanges with its node, in order to adjust its labels."""

from __future__ import annotations

from dataclasses import dataclass

from .._errors import ProgramError


@dataclass
class LabelExchange:
    """Each list has a number for each class."""

    # The site's examples; None unless the program adjusts its labels.
    counts: list[int] | None = None
    # As `class_weights` and `logit_offsets` of the node's current request.
    weights: list[float] | None = None
    offsets: list[float] | None = None
    # Whether the program has drawn examples with the sampler, and has passed logits through it.
    has_drawn: bool = False
    has_logits: bool = False

    def check_use(self) -> None:
        """Call it after training. Each half of the adjustment alone would train the model for wrong frequencies."""
        if self.has_drawn and not self.has_logits:
            raise ProgramError("pass the logits of the loss through the result of adjust: loss(adjusted(logits), ...)")
        if self.has_logits and not self.has_drawn:
            raise ProgramError("draw the examples with the result of adjust: DataLoader(..., sampler=adjusted)")


# That of a Flower client, which has a process of its own.
client_labels = LabelExchange()
