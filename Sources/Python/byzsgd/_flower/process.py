"""The process of an app's client, and the calls between it and the process of the app's server.

It is forked before any code of the app runs. So the two share the memory of Flower and NumPy, and nothing of the app.
"""

from __future__ import annotations

import contextlib
import ctypes
import gc
import io
import multiprocessing
import os
import pickle
import signal
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any, NoReturn

from flwr.app import Context, Error, Message, RecordDict
from flwr.clientapp import ClientApp

from .._errors import FinalError, ProgramError, UnsupportedError, is_out_of_memory, log, warn, warnings
from .._node.bridge import Bridge, NodeGone
from .._node.labels import LogitSample, client_labels
from . import output
from .generators import ClientGenerators
from .metrics import count_examples, loss_observer, validation_in
from .shared_files import Versions, watch_reading

PR_SET_PDEATHSIG = 1
MFD_CLOEXEC = 1


@dataclass
class Call:
    message: Message
    context: Context
    # A result of `App.client_source`.
    source: Any
    # Determines the random numbers of a reproducible run.
    key: object
    # As in the node's request.
    class_weights: list[float] | None
    logit_offsets: list[float] | None
    needs_logits: bool = False
    watches_files: bool = False


@dataclass
class Answer:
    reply: RecordDict | Error
    state: RecordDict
    # The result of an evaluation, as the node takes it.
    validation: dict[str, Any] | None = None
    # None unless the client adjusts its labels.
    class_counts: list[int] | None = None
    # The files that the client has read, if the call has asked for them.
    files: Versions = field(default_factory=dict)
    # A result of `LabelExchange.findings`.
    label_findings: dict[str, Any] = field(default_factory=dict)
    # As of `ClientGenerators`.
    adds_noise: bool = False


class Failure:
    """An exception of the client as text, since the server's process may lack its class."""

    def __init__(self, error: BaseException) -> None:
        error = output.with_known_cause(error)
        with contextlib.redirect_stderr(io.StringIO()) as printed:
            self._message = Bridge.open().explain(error)
        self._traceback = printed.getvalue()
        self._is_final = isinstance(error, FinalError)
        self._is_os_error = isinstance(error, OSError)
        self._is_out_of_memory = is_out_of_memory(error)

    def raise_error(self) -> NoReturn:
        if self._is_final:
            raise UnsupportedError(self._message)
        cause = MemoryError() if self._is_out_of_memory else None
        raise output.ClientError(self._message, self._traceback, self._is_os_error) from cause


class PlainPickler(pickle.Pickler):
    """As on Flower's links, a text or number loses its subclass, such as an enumeration of one script."""

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, str):
            return str, ("".join(value),)
        return next(((kind, (kind(value),)) for kind in (int, float) if isinstance(value, kind)), NotImplemented)


class Mailbox:
    """Passes one value at a time to the other process, in a memory file. A pipe would copy a model several times.

    Attributes:
        sender: The end of the pipe that announces a value. Only the sending process keeps it open.
        receiver: The other end.
    """

    def __init__(self) -> None:
        self.receiver, self.sender = multiprocessing.Pipe(duplex=False)
        # The Pythons of conda and uv may lack `os.memfd_create`.
        self._memory = ctypes.CDLL(None, use_errno=True).memfd_create(b"message", MFD_CLOEXEC)
        if self._memory < 0:
            raise OSError(ctypes.get_errno(), "cannot create a memory file")

    def send(self, value: object) -> None:
        with open(self._memory, "wb", closefd=False) as file:
            file.seek(0)
            PlainPickler(file).dump(value)
        self.sender.send_bytes(b"")

    def receive(self) -> Any:
        self.receiver.recv_bytes()
        with open(self._memory, "rb", closefd=False) as file:
            file.seek(0)
            return pickle.load(file)


class ClientProcess:
    """Starts the process, which ends at the latest with this one.

    Args:
        run_client: Runs there, from the first call on.
        key: Determines the client's random numbers while it is loaded.
    """

    def __init__(self, run_client: Callable[[Service], None], key: object) -> None:
        self._calls = Mailbox()
        self._answers = Mailbox()
        self._is_used = False
        # The collector would write to all objects, and so copy the shared memory.
        gc.freeze()
        self.pid = os.fork()
        if self.pid == 0:
            ctypes.CDLL(None).prctl(PR_SET_PDEATHSIG, signal.SIGKILL)
            self._calls.sender.close()
            self._answers.receiver.close()
            Bridge.open().node.socket.close()
            # A process of a DataLoader must not keep the connection open after the client has died.
            os.register_at_fork(after_in_child=self._answers.sender.close)
            Service(self._calls, self._answers, ClientGenerators(key)).run(run_client)
            # Python then exits as usual, which flushes the app's files.
            raise NodeGone
        self._calls.receiver.close()
        self._answers.sender.close()

    def call(self, call: Call) -> Answer:
        """Raises a `ClientError` if the app's code fails."""
        self._is_used = True
        return self._exchange(call)

    def end(self) -> None:
        """Lets the client do what follows the last round, and waits for that."""
        if self._is_used:
            self._exchange(None)
            os.waitpid(self.pid, 0)

    def _exchange(self, call: Call | None) -> Any:
        try:
            self._calls.send(call)
            answer, new_warnings = self._answers.receive()
        except (EOFError, OSError):
            self._follow_death()
        for warning in new_warnings:
            warn(warning, prints=False)
        if isinstance(answer, Failure):
            answer.raise_error()
        return answer

    def _follow_death(self) -> NoReturn:
        """Ends this process as that of the client has ended. The node decides by that whether to start both again."""
        status = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        log("the process of the app's client has ended, and so does that of its server")
        if status < 0:
            with contextlib.suppress(OSError, ValueError):
                signal.signal(-status, signal.SIG_DFL)
            os.kill(os.getpid(), -status)
        os._exit(abs(status))


class Service:
    """The client's end of the connection."""

    def __init__(self, calls: Mailbox, answers: Mailbox, generators: ClientGenerators) -> None:
        self._calls = calls
        self._answers = answers
        self._generators = generators
        # What is to be answered; None once the server has ended.
        self._call: Call | None = None

    def run(self, run_client: Callable[[Service], None]) -> None:
        """If `run_client` fails, that is the answer to all further calls."""
        output.report = lambda error: self._send(Failure(error))
        self._receive()
        failure = None
        try:
            run_client(self)
        except BaseException as error:
            failure = Failure(error)
        while self._call:
            self._send(failure)
            self._receive()
        self._send(failure)

    def serve(self, load: Callable[[Any], ClientApp]) -> None:
        """Answers calls until the server has ended. `load` makes the client from the source in a call."""
        while self._call:
            try:
                self._send(self._answer(self._call, load(self._call.source)))
            # Older versions of Flower do not derive their errors from Exception.
            except BaseException as error:
                self._send(Failure(error))
            self._receive()

    def _answer(self, call: Call, client: ClientApp) -> Answer:
        call.source = None
        client_labels.weights = call.class_weights
        client_labels.offsets = call.logit_offsets
        client_labels.logits = LogitSample(call.needs_logits)
        kind = call.message.metadata.message_type.partition(".")[0]
        if kind != "get_parameters":
            self._generators.begin_training(call.key)
        files = watch_reading() if call.watches_files else {}
        with loss_observer() if kind == "evaluate" else contextlib.nullcontext() as observer:
            reply = client(call.message, call.context)
        if not isinstance(reply, Message):
            raise ProgramError(f"the ClientApp must return a Message, not {type(reply).__name__}")
        if error := error_in(reply):
            return Answer(error, call.context.state)
        if kind == "train":
            client_labels.check_use()
        validates = kind == "evaluate" and count_examples(reply.content) != 0
        validation = validation_in(reply.content, observer) if validates else None
        findings = client_labels.findings()
        adds_noise = self._generators.adds_noise
        return Answer(reply.content, call.context.state, validation, client_labels.counts, files, findings, adds_noise)

    def _receive(self) -> None:
        self._call = None
        try:
            self._call = self._calls.receive()
        except (EOFError, OSError):
            os._exit(0)

    def _send(self, answer: Answer | Failure | None) -> None:
        self._answers.send((answer, warnings))
        warnings.clear()


def error_in(reply: Message) -> Error | None:
    """A legacy client states an error, such as a missing method, as a status."""
    if reply.has_error():
        return reply.error
    for result in "fitres", "evaluateres", "getparametersres":
        if (status := reply.content.get(f"{result}.status")) and status["code"]:
            return Error(status["code"], status["message"])
    return None
