"""How a worker samples and how much noise it adds. Peers can measure both, so they must not reveal an example."""

from __future__ import annotations

import math
from typing import Any

from .._errors import warn
from .._node.messages import GradientRequest, SurveyRequest
from . import accounting
from .ledger import Ledger

# Above this `NoisePlan.noise_ratio`, a site is warned. It is a rule of thumb: topologies/examples/digits/private.yaml
# has about 0.15.
MAX_NOISE_RATIO = 0.5

# Times a power of ten, these are the numbers of examples that a site's noise can reveal.
ROUND_NUMBERS = (10, 12, 15, 20, 25, 30, 40, 50, 60, 80, 100)


def rounded(examples: int) -> int:
    """The nearest round number, at least 10. Above that, it differs from `examples` by less than 16 %."""
    scale: int = 10 ** max(0, len(str(examples)) - 2)
    return scale * min(ROUND_NUMBERS, key=lambda number: abs(math.log(scale * number / max(1, examples))))


def declared_examples(privacy: dict[str, Any]) -> int | None:
    """The number of examples that the site has declared with its limit; None without a limit."""
    limit = Ledger(privacy["ledger"]).read_limit()
    return limit.examples if limit else None


class NoisePlan:
    """What follows from a topology and a site's number of examples.

    Attributes:
        examples: The number that the site has declared, or else its true one, rounded.
        rate: The probability with which each example is drawn.
        batch: What the noisy sum is divided by. The number that was drawn would depend on the examples.
        noise: The standard deviation of the noise, divided by `clip`.
    """

    def __init__(self, request: GradientRequest | SurveyRequest, examples: int) -> None:
        settings = request.privacy["settings"]
        self.examples = declared_examples(request.privacy) or rounded(examples)
        self.steps = request.steps
        self.clip = settings["clip"]
        self.batch = min(request.full_batch, self.examples)
        self.rate = self.batch / self.examples
        self.noise = accounting.planned_noise(settings, self.rate, self.steps)

    def noise_ratio(self, dimension: int) -> float:
        """The length of the noise in the mean of all gradients of the run, divided by that of the longest gradient."""
        return self.noise * math.sqrt(dimension / self.steps) / self.batch

    def warn_if_too_noisy(self, worker: int, dimension: int, prints: bool = True) -> None:
        ratio = self.noise_ratio(dimension)
        if ratio > MAX_NOISE_RATIO:
            warn(
                f"with about {self.examples} examples, worker-{worker} adds {ratio / MAX_NOISE_RATIO:.1f} times more "
                f"noise than {dimension} parameters usually bear, so it may spoil the model: train without this site, "
                "or with fewer parameters, a higher epsilon or larger batches",
                prints,
            )
