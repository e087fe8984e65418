"""The program's connection to its node. `messages.py` has what they exchange."""

from __future__ import annotations

import contextlib
import io
import math
import mmap
import os
import select
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

import numpy as np

from .._data.names import Names
from .._data.shares import Worker
from .._errors import FinalError, ProgramError, is_out_of_memory, warnings
from .._roles import FROZEN_PREFIX
from .arrays import Vector
from .channel import Channel
from .initial import InitialModel
from .inputs import Inputs
from .messages import (
    Description,
    EvaluationRequest,
    FileRequest,
    GradientAnswer,
    GradientRequest,
    Poison,
    Server,
    SurveyRequest,
    fields_of,
)

VERSION = 1


class NodeGone(BaseException):
    """The node has closed the connection."""


class Bridge:
    """The only connection of this process to its node."""

    _opened: Bridge | None = None

    @classmethod
    def open(cls) -> Bridge:
        """The connection to the node, which the first call opens."""
        if Bridge._opened is None:
            Bridge._opened = cls()
        return Bridge._opened

    @classmethod
    def opened(cls) -> Bridge | None:
        """The connection to the node; None if no node has started this process."""
        return cls._opened

    def __init__(self) -> None:
        try:
            self.node = Channel(socket.socket(fileno=os.dup(0)))
            # The descriptor of the file with the node's vectors.
            self.memory = os.dup(1)
        except OSError:
            raise SystemExit(f"Only a node can start this program. To test it, run: byzsgd try {sys.argv[0]}") from None
        # The program reads nothing from standard input, and prints to standard error.
        nothing = os.open(os.devnull, os.O_RDONLY)
        os.dup2(nothing, 0)
        os.close(nothing)
        os.dup2(2, 1)
        # The previous stream takes its descriptor for a file that it can seek in. The new one writes whole lines, even
        # with PYTHONUNBUFFERED: the node and other programs write to the same file.
        stream = sys.stdout
        sys.stdout = os.fdopen(1, "w", buffering=1, encoding=stream.encoding, errors=stream.errors, closefd=False)
        sys.__stdout__ = sys.stdout  # type: ignore[misc]
        sys.stderr.reconfigure(line_buffering=True, write_through=False)  # type: ignore[union-attr]
        self.initial = InitialModel({})
        # By offset.
        self._vectors: dict[int | None, Vector] = {}
        # Those of the run; None until the node has sent them.
        self.names: Names | None = None
        # By worker. Those of servers are under None.
        self._settings: dict[int | None, dict[str, Any]] = {}
        self._workers_with_share: set[int] = set()
        self._owes_answer = False
        # Fields of `GradientAnswer` that replace those of the next one.
        self.further_fields: dict[str, Any] = {}
        # What `byzsgd.join` returned.
        self.joined: Any = None
        # None unless the node wants to know which files the program reads.
        self.inputs: Inputs | None = None
        # Makes the node's message of an exception.
        self.explain: Callable[[BaseException], str] = repr
        greeting = self.receive()
        if greeting["version"] != VERSION:
            raise ProgramError(
                f"this package has version {VERSION} of the protocol, and the node has version {greeting['version']}"
            )
        self.seed: int = greeting["seed"]
        self.lists_inputs: bool = greeting.get("lists_inputs", False)
        # The path of the file with the frozen and local tensors.
        self.initial_model: str | None = greeting.get("initial_model")
        # Gets PyTorch when the program imports it, since `byzsgd.join` gets a model that the program has made.
        self.seed_torch: Callable[[Any], object] = lambda torch: torch.manual_seed(self.seed)
        threading.Thread(target=self._watch, args=[self.node], daemon=True).start()

    def _watch(self, node: Channel) -> None:
        """Ends the process when the node has ended, even during a computation."""
        poll = select.poll()
        poll.register(node.socket, select.POLLRDHUP)
        poll.poll()
        os._exit(0)

    def receive(self) -> dict[str, Any]:
        message = self.node.receive()
        if message is None or message.get("task") == "end":
            raise NodeGone
        return message

    def answer(self, answer: dict[str, Any]) -> None:
        self._owes_answer = False
        inputs = self.inputs and self.inputs.take()
        self.node.send({**answer, "inputs": inputs} if inputs else answer)

    def fail(self, error: BaseException, continues: bool = False) -> None:
        """Reports an error, after which the program must end unless it `continues` for other nodes."""
        message = self.explain(error)
        warnings.clear()
        self.answer(
            {
                "error": message,
                "final": isinstance(error, FinalError),
                "out_of_memory": is_out_of_memory(error),
                "continues": continues,
            }
        )

    @contextlib.contextmanager
    def confining_errors(self) -> Iterator[None]:
        """Lets an exception end only the node that has asked. In a simulation, others have their state here."""
        try:
            yield
        except (Exception, SystemExit) as error:
            self.fail(error, continues=True)

    def answer_with_warnings(self, answer: dict[str, Any]) -> None:
        """Completes a request, and adds the warnings that it has caused. The node reports each text once."""
        self.answer({**answer, "warnings": warnings} if warnings else answer)
        warnings.clear()

    def answer_evaluation(self, measured: dict[str, Any]) -> None:
        """Completes a request with a result of `metrics.measurement`."""
        self.answer_with_warnings(measured)

    def answer_gradient(self, request: GradientRequest, answer: GradientAnswer) -> None:
        """Completes a request whose result is written."""
        if not request.is_final:
            self._check_share(request.worker)
        dealt = {"examples": request.worker.examples, "shares": sorted(request.worker.shares)}
        fields = {**vars(answer), **self.further_fields, **({} if request.privacy else dealt)}
        self.further_fields = {}
        stated = {name: value for name, value in fields.items() if value}
        if answer.weight is not None:
            stated["weight"] = answer.weight
        self.answer_with_warnings({"loss": answer.loss, **stated})

    def _check_share(self, worker: Worker) -> None:
        """Rejects a partition that has no effect. A program may call `worker.share` once, and keep the result."""
        if worker.examples:
            self._workers_with_share.add(worker.index)
        elif worker.partition[0] not in ("equal", "own") and worker.index not in self._workers_with_share:
            raise ProgramError(
                f"data.partition is '{worker.partition[0]}' in the topology, but data(worker) does not call "
                "worker.share: return worker.share(...) of a common data set, or remove data.partition"
            )

    def vector(self, location: int | io.FileIO | None) -> Vector:
        """The vector at this offset in the node's memory, or in this file; for None, one that the node does not see."""
        if not isinstance(location, io.FileIO) and location in self._vectors:
            return self._vectors[location]
        length = 4 * sum(map(math.prod, self.initial.shapes.values()))
        if isinstance(location, io.FileIO):
            # Not cached: a file takes room as long as it is mapped.
            with location:
                return Vector(mmap.mmap(location.fileno(), length), self.initial.shapes)
        memory = bytearray(length) if location is None else mmap.mmap(self.memory, length, offset=location)
        self._vectors[location] = Vector(memory, self.initial.shapes)
        return self._vectors[location]

    def requests(
        self,
        description: Description,
        handle_file: Callable[[FileRequest], None] | None = None,
        survey: Callable[[SurveyRequest], Names] | None = None,
    ) -> Iterator[GradientRequest | EvaluationRequest]:
        """Describes the program to the node, and yields what the node asks for. Each request needs an answer.

        Args:
            description: What the program trains.
            handle_file: Writes or checks a file of the model.
            survey: Finds the names in the data.
        """
        self._describe(description)
        declared = description.names
        # The initial model may move to a file.
        del description
        while True:
            message = self.receive()
            if "settings" in message:
                self._settings[message.get("worker")] = message["settings"]
            if message["task"] in ("survey", "gradient", "finish", "evaluate"):
                message = {**self._settings.get(message.get("worker"), {}), **message}
            if "scratch" in message:
                self.initial.move_to(message["scratch"])
            if "names" in message:
                self.names = declared.agreed_with(Names(**message["names"]))
            if message["task"] == "survey":
                found = survey(self._decode_survey(message)) if survey else declared
                # The warnings stay: the process may go on to serve a simulation, whose summary needs them, too.
                self.answer({"names": vars(found), **({"warnings": warnings} if warnings else {})})
            elif message["task"] == "start":
                self.initial.write(self.vector(message["result"]).flat)
                self.answer({})
            elif message["task"] in ("save", "add", "check"):
                if handle_file is None:
                    raise ProgramError("it has no PyTorch module, and so only common tensors: export without a program")
                values = {**message, "parameters": self.vector(message.get("parameters"))}
                handle_file(FileRequest(**fields_of(FileRequest, values)))
                self.answer({})
            else:
                self._owes_answer = True
                yield self._decode(message)
                if self._owes_answer:
                    raise ProgramError("the loop continued with the next task without task.answer(...)")

    def _describe(self, description: Description) -> None:
        self.initial = InitialModel({**description.parameters, **description.statistics})
        shapes = self.initial.shapes
        if not description.parameters or any(0 in shape for shape in shapes.values()):
            raise ProgramError("the model needs at least one tensor, and each tensor at least one element")
        frozen = [array for name, array in description.statistics.items() if name.startswith(FROZEN_PREFIX)]
        fields = {
            "tensors": [[name, list(shapes[name])] for name in description.parameters],
            "statistics": [[name, list(shapes[name])] for name in description.statistics],
            "frozen": [float(value) for array in frozen for value in np.ravel(array)],
            "projections": description.frozen_projections,
            "loss": description.loss,
            "names": vars(description.names),
            "moves": description.has_own_optimizer,
            "joins": description.has_own_loop,
            "descends": description.obeys_descent,
            "protects": description.obeys_privacy,
            "tests": description.may_test,
            "validates": description.may_validate,
        }
        self.answer(fields)

    def _decode_survey(self, message: dict[str, Any]) -> SurveyRequest:
        partition = message["partition"], message["partition_value"]
        values = dict(message)
        values["workers"] = [
            Worker(each["index"], message["workers"], self.seed, each["path"], partition)
            for each in message["worker_data"]
        ]
        values["servers"] = [Server(self.seed, path) for path in message["server_data"]]
        return SurveyRequest(**fields_of(SurveyRequest, values))

    def _decode(self, message: dict[str, Any]) -> GradientRequest | EvaluationRequest:
        values = dict(message)
        values["parameters"] = self.vector(message["parameters"])
        values["poison"] = Poison(**message["poison"]) if message.get("poison") else None
        values["threads"] = int(os.environ.get("OMP_NUM_THREADS", "").split(",")[0] or message["threads"])
        if message["task"] == "evaluate":
            values["server"] = Server(self.seed, message["path"])
            return EvaluationRequest(**fields_of(EvaluationRequest, values))
        partition = message["partition"], message["partition_value"]
        values["worker"] = Worker(message["worker"], message["workers"], self.seed, message["path"], partition)
        values["result"] = self.vector(None if message.get("follows") else message["result"])
        values["is_final"] = message["task"] == "finish"
        # A topology cannot decide this: its author could remove the site's secret.
        values["reproducible"] = message.get("reproducible") or os.environ.get("BYZSGD_REPRODUCIBLE") == "1"
        request = GradientRequest(**fields_of(GradientRequest, values))
        request.worker.needs_contiguous = request.begins_run
        return request
