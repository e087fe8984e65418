"""A site's client, as the process of the app's server sees it."""

from __future__ import annotations

import contextlib
from pathlib import Path
from typing import Any, BinaryIO

import numpy as np
from flwr.app import Context, Error, Message, MetricRecord, RecordDict
from flwr.common import serde
from flwr.proto.recorddict_pb2 import RecordDict as StoredRecords

from .._errors import ProgramError, UnsupportedError, log, warn
from .._files import open_within
from .._node.messages import GradientRequest
from .._node.metrics import measurement
from .._node.state_files import save_state, saved_states
from .app import App
from .arrays import Arrays, only_arrays, record_of, with_arrays
from .grid import RUN_ID, node_id
from .node import Node
from .output import ClientError
from .process import Answer, Call, ClientProcess
from .shared_files import Versions, reject_shared, written_since

# The file of an app that replaces the result of its client's `get_parameters`.
INITIAL_PARAMETERS = "initial_parameters.npz"
# Protocol Buffers can have no more.
MAX_STATE_BYTES = 2**31
# Marks the records of the last reply in a saved state.
REPLY_PREFIX = "byzsgd.reply."


class Client:
    """Calls an app's client for one worker."""

    def __init__(self, app: App, process: ClientProcess) -> None:
        self._app = app
        self._process = process
        self._node_id = node_id(app.settings.worker)
        self._state = RecordDict()
        self._directory: str | None = None
        # Without its arrays; empty before the first training.
        self._last_reply = RecordDict()
        # Why that reply has no metrics; None if it has them.
        self.training_error: Exception | None = None
        # As of its last training; None unless it adjusts its labels.
        self.class_counts: list[int] | None = None
        # Whether each training spends a privacy budget, as far as is known.
        self.adds_noise = False

    def begin(self, first: GradientRequest) -> None:
        """Loads the state for the worker's first request."""
        # The further rounds of an attack have no state that matters.
        self._directory = None if first.draw else first.state
        self._state = self._read_state(first.step)
        for key in [key for key in self._state if key.startswith(REPLY_PREFIX)]:
            self._last_reply[key.removeprefix(REPLY_PREFIX)] = self._state.pop(key)

    def own_message(self, messages: list[Message]) -> Message:
        """The message for this site, or else the first one with this site's address."""
        own = next((each for each in messages if each.metadata.dst_node_id == self._node_id), None)
        return own or self._addressed(messages[0], messages[0].content)

    def initial_model(self, content: RecordDict) -> Arrays:
        """The app's file of initial parameters, or else the result of `get_parameters`, which is saved as one."""
        if (stored := Path(self._app.settings.directory, INITIAL_PARAMETERS)).exists():
            with np.load(stored) as file:
                return {str(position): array for position, array in enumerate(file.values())}
        try:
            reply = self._call(Message(content, self._node_id, "get_parameters"), None, keeps_state=False).reply
        except ClientError as error:
            if not error.is_os_error:
                raise
            raise ClientError(
                f"{error}. The files in --data, data.path or a worker's data appear directly in the app's working "
                "directory. Without initial_parameters, servers make a client, too. If they lack its data, use byzsgd "
                f"try, and copy {INITIAL_PARAMETERS} from its files into the app",
                error.traceback,
            ) from None
        if isinstance(reply, Error):
            raise UnsupportedError(
                f"the strategy needs initial_parameters, since the client has none: {reply.reason}. You can also save "
                f"the arrays in the app's directory, with np.savez({INITIAL_PARAMETERS!r}, *arrays)"
            )
        arrays = only_arrays(reply, "client")
        np.savez(unfinished := f".{INITIAL_PARAMETERS}", *arrays.values())
        Path(unfinished).replace(INITIAL_PARAMETERS)
        return arrays

    def train(self, message: Message, model: Arrays, node: Node, keeps_state: bool = True) -> tuple[RecordDict, Arrays]:
        """Trains from `model`, and returns the reply without its arrays, and these."""
        addressed = self._addressed(message, with_arrays(message.content, model))
        answer = self._call(addressed, node.request, keeps_state)
        reply = answer.reply
        if isinstance(reply, Error):
            raise ProgramError(f"the client has answered a train message with an error: {reply.reason}")
        arrays = only_arrays(reply, "client")
        node.layout.check(arrays, "client")
        node.layout.check_integers(arrays)
        node.layout.check_precision(model, arrays, is_dry_run=node.request.measures_length)
        self._last_reply = with_arrays(reply, {})
        self.training_error = None
        self.class_counts = answer.class_counts
        self.adds_noise = answer.adds_noise
        # Only the first training of a round begins with the global model.
        if keeps_state and not node.bridge.further_fields:
            node.bridge.further_fields = answer.label_findings
        return self._last_reply, arrays

    def last_reply(self, message: Message, node: Node) -> RecordDict:
        """The last reply to a train message, without arrays.

        A strategy may need any metric, so a client that has never trained does it now. That leaves no trace in its
        state. If it cannot, as on a host without training data, the reply has only a weight.
        """
        try:
            if not self._last_reply:
                self.train(message, node.model, node, keeps_state=False)
        except UnsupportedError:
            raise
        except Exception as error:
            self.training_error = error
            log(f"a round without training has no metrics, since the client fails: {error}")
            (key,) = message.content.array_records
            self._last_reply = RecordDict({key: record_of({}), "metrics": MetricRecord({"num-examples": 1})})
        return self._last_reply

    def files_read(self, message: Message, worker: int) -> Versions:
        """Trains as a new client of a simulation with this index, and returns the files that it has read."""
        config = {**self._app.settings.node_config, "partition-id": worker}
        context = Context(RUN_ID, node_id(worker), config, RecordDict(), self._app.run_config)
        addressed = Message(message.content, node_id(worker), message.metadata.message_type)
        call = Call(addressed, context, self._app.client_source(), None, None, None, watches_files=True)
        return self._process.call(call).files

    def check_shared_files(self, message: Message, before: Versions) -> None:
        """Refuses a client that reads what another one writes. `before` has the files before its first training."""
        settings = self._app.settings
        own = written_since(before)
        if not own or settings.workers == 1 or settings.client or "partition-id" not in settings.node_config:
            return
        # This host may lack the data of another client.
        with contextlib.suppress(ClientError):
            self.files_read(message, (settings.worker + 1) % settings.workers)
            others = written_since(before | own)
            reject_shared(own, others, self.files_read(message, settings.worker))

    def save(self, request: GradientRequest) -> None:
        """Saves the state after a round's training. A restarted worker repeats the evaluation of its first model."""
        if self._directory:
            save_state(self._directory, request.step + 1, request.saves_state, self._write_state)

    def evaluate(
        self, message: Message, model: Arrays | None, request: GradientRequest, is_missed: bool
    ) -> tuple[RecordDict | Error, dict[str, Any] | None]:
        """Evaluates `model`, or else that of the message. Returns the reply, and the validation for the node.

        As in Flower, an error ends nothing. A missed round leaves no trace in the state.
        """
        content = message.content if model is None else with_arrays(message.content, model)
        try:
            answer = self._call(self._addressed(message, content), request, keeps_state=not is_missed)
        except ClientError as error:
            log(error.traceback.rstrip())
            answer = Answer(Error(code=0, reason=str(error)), self._state)
        if isinstance(answer.reply, Error):
            warn(f"the client has not evaluated the model: {answer.reply.reason}")
            # An empty result, so that the site does not drop out of a comparison unnoticed.
            return answer.reply, measurement(None)
        return answer.reply, answer.validation

    def _addressed(self, message: Message, content: RecordDict) -> Message:
        return Message(content, self._node_id, message.metadata.message_type, group_id=message.metadata.group_id)

    def _call(self, message: Message, request: GradientRequest | None, keeps_state: bool) -> Answer:
        context = Context(RUN_ID, self._node_id, self._app.settings.node_config, self._state, self._app.run_config)
        key = None
        if request and request.reproducible:
            key = request.worker.seed, request.worker.index, request.step, request.draw
        adjustment = (request.class_weights, request.logit_offsets, request.needs_logits) if request else (None, None)
        answer = self._process.call(Call(message, context, self._app.client_source(), key, *adjustment))
        if keeps_state:
            self._state = answer.state
        return answer

    def _write_state(self, file: BinaryIO) -> None:
        reply = {REPLY_PREFIX + key: record for key, record in self._last_reply.items()}
        stored = serde.recorddict_to_proto(RecordDict({**self._state, **reply}))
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
