"""Repeats the training of a small site within a round."""

from __future__ import annotations

from flwr.app import Message

from .._errors import ProgramError, warn
from .arrays import Arrays
from .client import Client
from .node import Node

REMEDY = "set training.examples_per_round to the largest site's size for equal work, or to 1"
# The share of `step_limit_ms` after which no repetition begins. The rest leaves room for a last one that is slow.
MAX_TIME_SHARE = 1 / 3


def train_further(client: Client, message: Message, arrays: Arrays, examples: int | None, node: Node) -> Arrays:
    """Continues from `arrays`, the result of the round's first training on so many `examples`."""
    request = node.request
    stated = request.examples_per_round
    if examples is None and stated not in (None, 1):
        raise ProgramError(
            "training.examples_per_round needs the size of this site: let the ClientApp's reply to a train message "
            "have it as num-examples in its MetricRecord, or leave the field out"
        )
    target = stated or request.target_examples or 0
    repetitions = range(1, min(request.max_train_calls, target // examples) if examples else 1)
    if stated:
        for _ in repetitions:
            _, arrays = client.train(message, arrays, node)
        return arrays
    # Attackers can raise the servers' target. So it must not spend a budget, advance a schedule, or end this worker.
    if repetitions and client.adds_noise:
        warn(
            "another site claims at least twice as many examples, but this one trains once in a round, since each "
            f"time spends its privacy budget. The model may then learn at the pace of the small sites: {REMEDY}"
        )
        return arrays
    if repetitions:
        warn(f"it trains {1 + len(repetitions)} times in a round, since another site claims to be so much larger")
    try:
        for _ in repetitions:
            if node.used_time_share > MAX_TIME_SHARE:
                warn("step_limit_ms leaves no time to train again in a round, so it does less work than larger sites")
                break
            _, arrays = client.train(message, arrays, node, keeps_state=False)
    except ProgramError as error:
        warn(f"the client fails if it trains again in a round, so it does less work than larger sites: {error}")
    return arrays
