"""What a node and its program say to each other. Documentation/internals.md#a-node-and-its-program has the protocol.

A field of a request gets its value from the key of the same name in the message, or in the node's settings. These
include the topology's section `training`. So a new field needs only its line here.
"""

from __future__ import annotations

import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field, fields
from typing import TYPE_CHECKING, Any, Literal

import numpy as np

from .._data.names import Names
from .._data.shares import Worker
from .arrays import Vector
from .inputs import NodeWithData
from .secret import site_secret

if TYPE_CHECKING:
    from numpy.typing import ArrayLike


class Server(NodeWithData):
    """Tells the function `test` of `byzsgd.train` where the server's test data are.

    Attributes:
        seed: The run's seed.
        path: The server's data directory.
    """

    def __init__(self, seed: int, path: str) -> None:
        self.seed = seed
        self._path = path


@dataclass(frozen=True)
class Poison:
    """Says how to change the examples of a batch, in an experiment in which this worker attacks.

    Attributes:
        kind: With "label-flip", of C classes, class y becomes C - 1 - y. With "relabel", examples of the class `source`
            get the label `target`. With "margin", all examples are of the class `source`, and have the margin loss: the
            log-sum-exp of the other classes' scores, minus the score of the label. With "backdoor", all examples get
            the label `target`, and the loss is their margin loss with a trigger in the input, minus that without it.
            Only `byzsgd.train` gets "public-gap", which subtracts the margin loss of the run's public examples.
        source: The number of the attacked class; None if the attack has none.
        target: The number of the class that the attacker wants; None if the attack has none.
        size: With "backdoor", by how much the trigger changes each input value, as a share of the inputs' range.
    """

    kind: Literal["label-flip", "backdoor", "relabel", "margin", "public-gap"]
    source: int | None = None
    target: int | None = None
    size: float = 0.1


@dataclass(frozen=True)
class Description:
    """What a program trains, and which requests it understands."""

    parameters: Mapping[str, ArrayLike]
    statistics: Mapping[str, ArrayLike]
    loss: str
    names: Names
    has_own_optimizer: bool = False
    has_own_loop: bool = False
    obeys_descent: bool = False
    obeys_privacy: bool = False
    # False if the program certainly has no such data.
    may_test: bool = True
    may_validate: bool = True
    frozen_projections: list[float] = field(default_factory=list)


@dataclass(frozen=True)
class EvaluationRequest:
    """Asks how good a server's model is."""

    server: Server
    parameters: Vector
    threads: int
    # The number of examples for which training needs memory.
    batch: int
    # The attack whose success is to be measured.
    poison: Poison | None = None
    # Whether the result serves `byzsgd evaluate`, which needs its sample.
    stays_at_site: bool = False


@dataclass(frozen=True)
class GradientRequest:
    """Asks for a worker's gradient at `parameters`, in `result`. Both vectors are valid until the answer."""

    worker: Worker
    parameters: Vector
    result: Vector
    threads: int
    # The run's step, from 0.
    step: int
    # 0, except for the extra batches of an attack.
    draw: int
    # The number of local steps in the whole run.
    steps: int
    # A slow worker does less than the run's full work.
    batch: int
    local_steps: int
    full_batch: int
    full_local_steps: int
    # Whether the request only delivers the final model.
    is_final: bool
    # Whether random numbers follow from the run's seed, and not from a secret of the site.
    reproducible: bool
    validates: bool = False
    balances_classes: bool = False
    # Whether the answer should have `class_counts`.
    counts_classes: bool = False
    # If labels are adjusted, by class: how many times as often as usual to draw an example, and the logit's offset.
    class_weights: list[float] | None = None
    logit_offsets: list[float] | None = None
    # Whether the answer should have `logits`.
    needs_logits: bool = False
    # Asks for `measured` in the answer: on how many `examples` at most, and whether with their `losses`.
    data_check: dict[str, Any] | None = None
    # The time after which the node ends a program that has not answered.
    limit_milliseconds: int | None = None
    # The run's public examples, if it has any: how many to draw, or the absolute path of their file.
    public_count: int | None = None
    public_path: str | None = None
    # For equal work: the number of examples within which a Flower app repeats its training, and how often at most.
    examples_per_round: int | None = None
    max_train_calls: int = 1
    # The servers' target for equal work, which applies if the topology states no `examples_per_round`.
    target_examples: int | None = None
    # Whether the work serves only `byzsgd evaluate`, after the federated run.
    stays_at_site: bool = False
    # Whether the node only wants `steps_alone` of the answer, and sends the result nowhere.
    measures_length: bool = False
    poison: Poison | None = None
    # These two are empty unless the run uses them.
    descent: dict[str, float] = field(default_factory=dict)
    privacy: dict[str, Any] = field(default_factory=dict)
    # The directory of the worker's state, and whether the run takes a checkpoint after this gradient.
    state: str | None = None
    saves_state: bool = False
    # Whether another rank of the worker writes the result and the state.
    follows: bool = False
    # Whether this is a trial before a stopped run continues.
    precedes_resumption: bool = False

    @property
    def begins_run(self) -> bool:
        """Whether this is the first step of a new run, or a trial of it. Some checks spare a run that has begun."""
        return self.step == 0 and not (self.stays_at_site or self.measures_length or self.precedes_resumption)

    @property
    def position(self) -> int:
        """The number of the first local step, counted in the whole run."""
        return self.step * self.full_local_steps

    def site_seed(self) -> int:
        """A seed that stays the same after a restart. Other nodes know it only in a reproducible run."""
        return self.worker.seed if self.reproducible else site_secret(self.state)

    def generator(self, local_step: int) -> np.random.Generator:
        """A new generator for a local step of this request. The first one is 0."""
        seed = self.worker.seed if self.reproducible else secrets.randbits(128)
        # The shares use 0 in place of 1.
        return np.random.default_rng([seed, 1, self.worker.index, self.position + local_step, self.draw])


@dataclass(frozen=True)
class SurveyRequest:
    """Asks, before a run, for the names in the data that this host has, and for warnings about these data."""

    workers: list[Worker]
    servers: list[Server]
    # These are as in `GradientRequest`.
    full_batch: int
    steps: int
    privacy: dict[str, Any] = field(default_factory=dict)


@dataclass(frozen=True)
class FileRequest:
    """Asks to save a model at `path`, to write there the tensors to add to its export, or to check an exported file."""

    task: Literal["save", "add", "check"]
    path: str
    parameters: Vector
    # If local tensors are to be added: the directory of the worker's state, and the step of `parameters`.
    state: str | None = None
    step: int = 0


@dataclass(frozen=True)
class GradientAnswer:
    """What a worker reports beside its gradient. Fields with their default are not sent."""

    loss: float | None
    # A result of `metrics.measurement` on the worker's own validation data.
    validation: dict[str, Any] | None = None
    # The number of the worker's own training examples, unless that is unknown or private.
    training_examples: int | None = None
    # The worker's weight for the rule fedavg, if it is not that number.
    weight: float | None = None
    # The number of the worker's examples that cannot be used.
    left_out: int = 0
    # How often this process has reset its optimizer.
    resets: int = 0
    # How many steps the script takes without a run.
    steps_alone: int | None = None
    # After a dry run: checksums by name of what an app's server may have decided by its clients' metrics.
    decisions: dict[str, int] | None = None
    # What a private worker has spent on the run, if that has changed.
    epsilon: float | None = None
    # In place of `epsilon`, if the ledger lacks the beginning of the run.
    is_epsilon_unknown: bool = False
    # With either of these: what all runs in the ledger have spent. Only the site learns it.
    ledger_epsilon: float | None = None
    # If the worker can adjust its labels: its own examples or a sample of them, and the public ones, by class.
    class_counts: list[int] | None = None
    public_counts: list[int] | None = None
    # Why it cannot, as a value of `LabelStatus` in Swift.
    label_obstacle: str | None = None
    # The rows of a `labels.LogitSample`.
    logits: list[list[float]] | None = None
    # A result of `data_check.measure_data`.
    measured: dict[str, Any] | None = None


def fields_of(kind: Any, values: Mapping[str, Any]) -> dict[str, Any]:
    """Those of `values` for which the dataclass `kind` has a field."""
    return {each.name: values[each.name] for each in fields(kind) if each.name in values}
