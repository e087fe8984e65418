"""A site's `ClientApp`, with its state, its random numbers and its metrics."""

from __future__ import annotations

import contextlib
import copy
import math
import re
import secrets
import sys
from typing import Any, BinaryIO

from flwr.app import Context, Error, Message, RecordDict
from flwr.common import serde
from flwr.proto.recorddict_pb2 import RecordDict as StoredRecords

from .._errors import ProgramError, warn
from .._files import open_within
from .._node.bridge import Bridge
from .._node.messages import GradientRequest
from .._node.metrics import measurement
from .._node.sample import validation
from .._node.secret import expanded, fill_generators
from .._node.state_files import save_state, saved_states
from .grid import RUN_ID, node_id
from .project import Project

# Protocol Buffers can have no more.
MAX_STATE_BYTES = 2**31
# Flower has no fixed names. The first metric that matches the first possible pattern counts.
LOSS_NAMES = r"loss", r"(eval|val|test)\w*[-_ /]loss", r".*loss", r"loss.*"
ACCURACY_NAMES = r"acc(uracy)?", r"(eval|val|test)\w*[-_ /]acc(uracy)?", r"(.*[-_ /])?acc(uracy)?([-_ /].*)?"
EXAMPLES_NAMES = (r"num[-_]?(examples|samples)",)


class Client:
    """Calls the `ClientApp` for one worker. `first` is that worker's first request."""

    def __init__(self, app: Any, project: Project, first: GradientRequest) -> None:
        self._app = app
        self._run_config = project.run_config
        self.node_id = node_id(first.worker.index)
        # Flower's own simulation has these two.
        shares = {"partition-id": first.worker.index, "num-partitions": first.worker.count}
        self._node_config = {**shares, **project.node_config}
        # The further rounds of an attack have no state that matters.
        self._directory = None if first.draw else first.state
        self._state = self._read_state(first.step)
        self._step = first.step
        self._calls = 0

    def train(self, message: Message, request: GradientRequest, is_missed: bool) -> RecordDict:
        """Returns the content of the reply. A missed round leaves no trace in the state."""
        reply = self._call(message, request, keeps_state=not is_missed)
        if reply.has_error():
            raise ProgramError(f"the ClientApp has answered a train message with an error: {reply.error.reason}")
        return reply.content

    def save(self, request: GradientRequest) -> None:
        """Saves the state after a round's training. A restarted worker repeats the evaluation of its first model."""
        if self._directory:
            save_state(self._directory, request.step + 1, request.saves_state, self._write_state)

    def evaluate(
        self, message: Message, request: GradientRequest, is_missed: bool
    ) -> tuple[RecordDict | Error, dict[str, Any] | None]:
        """Returns the content of the reply, and the validation for the node. As in Flower, an error ends nothing."""
        try:
            with loss_observer() as observer:
                reply = self._call(message, request, keeps_state=not is_missed)
            error = reply.error if reply.has_error() else None
        except Exception as exception:
            error = Error(code=0, reason=Bridge.open().explain(exception))
        if error:
            warn(f"the ClientApp has not evaluated the model: {error.reason}")
            # An empty result, so that the site does not drop out of a comparison unnoticed.
            return error, measurement(None)
        return reply.content, None if has_no_examples(reply.content) else validation_in(reply.content, observer)

    def _call(self, message: Message, request: GradientRequest, keeps_state: bool) -> Message:
        state = self._state if keeps_state else copy.deepcopy(self._state)
        context = Context(RUN_ID, self.node_id, dict(self._node_config), state, dict(self._run_config))
        self._seed(request)
        reply = self._app(message, context)
        if not isinstance(reply, Message):
            raise ProgramError(f"the ClientApp must return a Message, not {type(reply).__name__}")
        if keeps_state:
            self._state = context.state
        return reply

    def _seed(self, request: GradientRequest) -> None:
        """The ServerApp draws from the run's seed. A server that can repeat a mod's noise would subtract it."""
        self._calls = self._calls + 1 if request.step == self._step else 0
        self._step = request.step
        known = request.worker.seed, request.worker.index, request.step, request.draw, self._calls
        key = known if request.reproducible else secrets.randbits(256)
        seed_libraries(key)
        Bridge.open().seed_torch = lambda _: seed_libraries((key, "import"))

    def _write_state(self, file: BinaryIO) -> None:
        stored = serde.recorddict_to_proto(self._state)
        if stored.ByteSize() >= MAX_STATE_BYTES:
            raise ValueError("context.state has more than 2 GiB")
        file.write(stored.SerializeToString())

    def _read_state(self, step: int) -> RecordDict:
        for _, name in saved_states(self._directory, step):
            try:
                with open_within(self._directory or "", name, limit=MAX_STATE_BYTES) as file:
                    return serde.recorddict_from_proto(StoredRecords.FromString(file.read()))
            except Exception as error:  # A damaged file can fail in any way.
                warn(f"cannot read context.state from {self._directory}/{name}, so an older one is used: {error}")
        return RecordDict()


def seed_libraries(key: object) -> None:
    """Lets `key` determine the global generators of all libraries that are loaded."""
    # These two take only a short seed, and set other generators from it, so they come first.
    short_seed = int(expanded((key, "short"), 1)[0] >> 1)
    if "keras" in sys.modules:
        sys.modules["keras"].utils.set_random_seed(short_seed)
    elif "tensorflow" in sys.modules:
        sys.modules["tensorflow"].random.set_seed(short_seed)
    if "torch" not in sys.modules:
        fill_generators(key)
        return
    from .._model.generators import fill_all

    fill_all(key)


def loss_observer() -> Any:
    """A context that counts the examples which PyTorch's losses get. Without PyTorch, it yields None."""
    if "torch" not in sys.modules:
        return contextlib.nullcontext()
    from .._model.loss_sample import LossObserver

    return LossObserver()


def metrics_in(content: RecordDict) -> dict[str, Any]:
    return {name: value for record in content.metric_records.values() for name, value in record.items()}


def take(metrics: dict[str, Any], patterns: tuple[str, ...]) -> float | None:
    """Removes the number whose name matches the first possible pattern, and returns it."""
    for pattern in patterns:
        for name, value in metrics.items():
            if not isinstance(value, list) and re.fullmatch(pattern, name.lower()):
                return metrics.pop(name)
    return None


def has_no_examples(content: RecordDict) -> bool:
    return take(metrics_in(content), EXAMPLES_NAMES) == 0


def count_examples(content: RecordDict) -> int | None:
    """The number of examples that a reply states; None unless it has a possible one."""
    count = take(metrics_in(content), EXAMPLES_NAMES)
    return int(count) if count is not None and 0 <= count < 2**48 else None


def count_as_one(content: RecordDict) -> RecordDict:
    """Gives a reply without examples one, since a strategy divides by the sum over its copies."""
    for record in content.metric_records.values():
        for name in [name for name in record if re.fullmatch(EXAMPLES_NAMES[0], name.lower()) and record[name] == 0]:
            record[name] = 1
    return content


def training_loss(content: RecordDict) -> float | None:
    return take(metrics_in(content), (r"train\w*[-_ /]\w*loss", *LOSS_NAMES))


def validation_in(content: RecordDict, observer: Any) -> dict[str, Any]:
    """The metrics of a reply as a validation, with as much of its sample as they or the `observer` show."""
    metrics = metrics_in(content)
    loss = take(metrics, LOSS_NAMES)
    accuracy = take(metrics, ACCURACY_NAMES)
    examples = take(metrics, EXAMPLES_NAMES)
    by_example = ("predictions", "targets", "losses")
    values = {name: value for name, value in metrics.items() if isinstance(value, list) == (name in by_example)}
    measured = validation(**{**values, "loss": loss, "accuracy": accuracy})
    if observer and "sample" not in measured:
        measured = observer.added_to(measured)
    if "sample" not in measured and examples and 1 <= examples < 2**48:
        measured["sample"] = {"examples": int(examples)}
        if loss is not None and not math.isfinite(loss):
            measured["sample"]["overflows"] = 1
    return measured
