"""The program's connection to its node. Documentation/reference/python-models.md has the protocol."""

from __future__ import annotations

import json
import mmap
import os
import secrets
import select
import socket
import sys
import threading
from collections.abc import Callable, Iterator, Mapping
from typing import TYPE_CHECKING, Any, BinaryIO, SupportsFloat

import numpy as np

from .._data.shares import Worker
from .._errors import ProgramError, warnings
from .arrays import Gradient, Vector, map_memory, size
from .initial import InitialModel
from .messages import Poison, Server
from .metrics import measurement
from .secret import fill_generators, seed_generators, site_secret
from .state_files import save_state, saved_states

if TYPE_CHECKING:
    from numpy.typing import ArrayLike, NDArray

VERSION = 1


class NodeGone(BaseException):
    """The node has closed the connection."""


class Task:
    """A gradient or an evaluation that the node requests. `answer` completes it.

    An evaluation lacks the attributes from `random` on.

    Attributes:
        worker: The worker for whose examples the gradient is requested; None for an evaluation.
        server: The server that evaluates its model; None for a gradient.
        threads: The number of threads to use.
        validates: Whether it is time to measure `parameters` on the worker's own validation data, and to pass the
            result to `validated`.
        random: The generator for the examples and all other random numbers. Other nodes cannot repeat its numbers,
            unless the run is reproducible: then the seed, the worker, `step` and `draw` determine them.
        step: The number of the run's step, from 0.
        draw: 0, except for the extra batches of an attack.
        full_batch: The run's batch size. `batch` is smaller if a slow worker has reduced its work.
        full_local_steps: The run's number of local steps. `local_steps` is smaller if a slow worker has reduced its
            work.
        steps: The number of local steps in the whole run.
        saves_state: Whether to call `save` for this gradient, since the run takes a checkpoint after it.
    """

    worker: Worker | None
    server: Server | None
    threads: int
    validates: bool
    random: np.random.Generator
    step: int
    draw: int
    full_batch: int
    full_local_steps: int
    steps: int
    saves_state: bool
    _validation: dict[str, Any] | None
    _gradient: Gradient | None

    def __init__(self, bridge: Bridge, request: dict[str, Any]) -> None:
        self._bridge = bridge
        self.seed = bridge.seed
        self.worker = None
        self.server = None
        self._gradient = None
        self._validation = None
        self.validates = request.get("validates", False)
        # The request, and its reduced amounts of work that the program has not read yet.
        self._request = request
        self._unread = {
            name for name in ("batch", "local_steps") if request.get(name, 0) < request.get(f"full_{name}", 0)
        }
        self._poison = Poison(**request["poison"]) if request.get("poison") else None
        self._has_read_poison = False
        # For the answer: the number of the worker's examples that cannot be used, how often its optimizer was reset,
        # and how many steps its script takes alone.
        self.left_out = 0
        self.resets = 0
        self.steps_alone: int | None = None
        # What a private worker has spent on the run, if that has changed.
        self.epsilon: float | None = None
        self.vector = bridge.vector(request["parameters"])
        self.threads = int(os.environ.get("OMP_NUM_THREADS", "").split(",")[0] or request["threads"])
        if request["task"] == "evaluate":
            self.server = Server(bridge.seed, request["path"])
        else:
            self._read_worker(request)

    def _read_worker(self, request: dict[str, Any]) -> None:
        partition = request["partition"], request["partition_value"]
        self.worker = Worker(request["worker"], request["workers"], self.seed, request["path"], partition)
        # Whether the task only delivers the final model, and whether another rank writes the result.
        self.is_final = request["task"] == "finish"
        self.follows = request.get("follows", False)
        self.result = self._bridge.vector(None if self.follows else request["result"])
        self._gradient = Gradient(self.result.tensors)
        self.step = request["step"]
        self.draw = request["draw"]
        self.steps = request["steps"]
        self.descent = request.get("descent")
        self.privacy = request.get("privacy")
        self.balances_classes = request.get("balances_classes", False)
        self.full_batch = request["full_batch"]
        self.full_local_steps = request["full_local_steps"]
        self.directory: str | None = request.get("state")
        self.saves_state = request.get("saves_state", False)
        # A topology cannot decide this: its author could remove the site's secret.
        self.is_reproducible = request.get("reproducible", False) or os.environ.get("BYZSGD_REPRODUCIBLE") == "1"
        self.begin(0)

    @property
    def parameters(self) -> Mapping[str, NDArray[np.float32]]:
        """The model's float32 arrays by name, in the shapes of the initial ones. They cannot be written."""
        return self.vector.read_only

    @property
    def gradient(self) -> Gradient | None:
        """The arrays to overwrite with the gradient, with the names and shapes of `parameters`; None for an evaluation.

        Assign to one array at a time, as in `task.gradient["w"] = g`. They begin with arbitrary values.
        """
        return self._gradient

    @property
    def state(self) -> str | None:
        """The path of the newest file that `save` has written before this step; None if there is none."""
        for _, name in saved_states(self.directory, self.step):
            return f"{self.directory}/{name}"
        return None

    @property
    def site_seed(self) -> int:
        """A seed that stays the same after a restart. Other nodes know it only in a reproducible run."""
        return self.seed if self.is_reproducible else self._bridge.secret(self.directory)

    @property
    def batch(self) -> int:
        """The number of examples; for an evaluation, how many training needs memory for."""
        self._unread.discard("batch")
        return self._request["batch"]

    @property
    def local_steps(self) -> int:
        """The number of steps to take; above 1 only for programs with their own optimizer."""
        self._unread.discard("local_steps")
        return self._request.get("local_steps", 1)

    @property
    def poison(self) -> Poison | None:
        """How to change the examples of this gradient; None for an honest one. A program must not ignore it.

        For an evaluation, it is the run's targeted attack, whose success `answer` can report as `attack_success`.
        """
        self._has_read_poison = True
        return self._poison

    @property
    def flips_labels(self) -> bool:
        """Whether `poison` is "label-flip": of C classes, class y becomes C - 1 - y."""
        flips = self._poison == Poison("label-flip")
        # A program that reads only this attribute knows no other poison.
        self._has_read_poison |= flips
        return flips

    def begin(self, local_step: int) -> None:
        """Seeds `random` for a local step of a gradient. The first one is 0."""
        step = self.step * self.full_local_steps + local_step
        assert self.worker, "an evaluation has no local steps"
        # The shares use 0 in place of 1.
        seed = self.seed if self.is_reproducible else secrets.randbits(128)
        self.random = np.random.default_rng([seed, 1, self.worker.index, step, self.draw])

    def seed_everything(self) -> int:
        """Seeds the global generators of Python and NumPy from `random`, and returns a seed for other libraries."""
        seed = int(self.random.integers(2**63))
        if self.is_reproducible:
            return seed_generators(seed)
        fill_generators(self.random.bytes(32))
        return seed

    def save(self, write: Callable[[BinaryIO], object]) -> None:
        """Saves what a restarted worker needs after this gradient, such as an optimizer's state. See `state`.

        A simulation saves nothing. If the file cannot be written, the run warns.

        Args:
            write: A function that writes to an open file. Use numbers and texts, never a pickle.
        """
        if self.directory:
            save_state(self.directory, self.step + 1, self.saves_state, write)

    def validated(
        self, /, loss: SupportsFloat | None, accuracy: float | None = None, **metrics: SupportsFloat | None
    ) -> None:
        """Records how good `parameters` are on the worker's own validation data.

        Call it before `answer`, whose arguments it has. Other nodes do not get the result.
        """
        self._validation = measurement(loss, accuracy, metrics)

    def answer(
        self, /, loss: SupportsFloat | None, accuracy: float | None = None, **metrics: SupportsFloat | None
    ) -> None:
        """Completes the task.

        Args:
            loss: The mean loss over the batch or the test set.
            accuracy: The share of correct predictions, from 0 to 1.
            **metrics: Further metrics. A name has 1 to 64 printable ASCII characters. A metric that is not
                one number is omitted with a warning.

        Raises:
            ProgramError: A part of the gradient is not written, or the topology has a partition or a poison that the
                program does not use.
        """
        result = measurement(loss, accuracy, metrics)
        if self.worker and self._poison and not self._has_read_poison:
            raise ProgramError(
                f"worker-{self.worker.index} has the poison {self._poison.kind}, but the program does not read "
                "task.poison: change the examples as it says, or remove the fault"
            )
        if self.worker and self._gradient:
            self._gradient.check()
            self._check_share(self.worker)
        optional = {
            "validation": self._validation,
            "examples": self.worker and not self.privacy and self.worker.examples,
            "epsilon": self.epsilon,
            # A program with its own loop chooses its batches itself.
            "unread": not self._bridge.joined and sorted(self._unread),
            "left_out": self.left_out,
            "resets": self.resets,
            "steps_alone": self.steps_alone,
            "warnings": self._bridge.new_warnings(),
        }
        self._bridge.answer({**result, **{name: value for name, value in optional.items() if value}})

    def finish(self) -> None:
        """Completes the task that delivers the final model to a program with its own loop."""
        self._bridge.answer({"validation": self._validation} if self._validation else {})

    def leave(self) -> None:
        """Answers that a program with its own loop has ended early. It gets no more tasks."""
        self._bridge.answer({"left": True})

    def _check_share(self, worker: Worker) -> None:
        """Rejects a partition that has no effect. A program may call `worker.share` once, and keep the result."""
        if worker.examples:
            self._bridge.shared.add(worker.index)
        elif worker.partition[0] not in ("equal", "own") and worker.index not in self._bridge.shared:
            raise ProgramError(
                f"data.partition is '{worker.partition[0]}' in the topology, but data(worker) does not call "
                "worker.share: return worker.share(...) of a "
                "common data set, or remove data.partition"
            )


def tasks(
    initial: Mapping[str, ArrayLike] | Callable[[np.random.Generator], Mapping[str, ArrayLike]],
    statistics: Mapping[str, ArrayLike] | None = None,
    loss: str = "loss",
    moves: bool = False,
) -> Iterator[Task]:
    """Yields the tasks of the node that started this program, until the node needs no more.

    Args:
        initial: The initial parameters: arrays of any shapes by name, or a function that returns them and gets a NumPy
            generator with the same seed on all nodes.
        statistics: Further arrays, such as running means. Each task writes their new values in place of a gradient, and
            servers take their median.
        loss: The name of the loss. Nodes train together only if it and all shapes are equal.
        moves: Whether the program has its own optimizer, and returns the initial minus the final parameters as a
            gradient. Learning rate, decay and clipping of the topology do not apply then.

    Raises:
        ProgramError: There is no array or an empty one, or the loop continues without `Task.answer`.
        SystemExit: No node has started this program.
    """
    bridge = Bridge.open()
    if callable(initial):
        initial = initial(np.random.default_rng(bridge.seed))
    return marked(bridge.tasks(initial, statistics or {}, loss, moves))


def marked(tasks: Iterator[Task]) -> Iterator[Task]:
    """Lets `answer` notice a gradient that is not written. The tasks 1, 2, 4, 8... check every element."""
    count = 0
    for task in tasks:
        if task.gradient:
            count += 1
            task.gradient.mark(is_thorough=count & (count - 1) == 0)
        yield task


class Connection:
    """A node's socket, and the memory file with its vectors."""

    def __init__(self, socket: socket.socket, memory: int) -> None:
        self.socket = socket
        self.memory = memory
        self.lines = socket.makefile("r", encoding="utf-8")
        # By offset.
        self.vectors: dict[int | str | None, Vector] = {}


class Bridge:
    _opened: Bridge | None = None
    # Whether the node may request all local steps at once.
    may_descend = True

    @classmethod
    def open(cls, *arguments: Any) -> Bridge:
        """The connection to the node, which the first call opens."""
        if Bridge._opened is None:
            Bridge._opened = cls(*arguments)
        return Bridge._opened

    @classmethod
    def opened(cls) -> Bridge | None:
        """The connection to the node; None if no node has started this process."""
        return cls._opened

    def __init__(self) -> None:
        try:
            self.node = Connection(socket.socket(fileno=os.dup(0)), os.dup(1))
        except OSError:
            raise SystemExit(f"Only a node can start this program. To test it, run: byzsgd try {sys.argv[0]}") from None
        # The program reads nothing from standard input, and prints to standard error.
        nothing = os.open(os.devnull, os.O_RDONLY)
        os.dup2(nothing, 0)
        os.close(nothing)
        os.dup2(2, 1)
        # Whole lines, even with PYTHONUNBUFFERED: the node and other programs write to the same file.
        for stream in sys.stdout, sys.stderr:
            stream.reconfigure(line_buffering=True, write_through=False)  # type: ignore[union-attr]
        self._shapes: dict[str, tuple[int, ...]] = {}
        self.description: dict[str, Any] | None = None
        # The workers whose examples came from `worker.share`.
        self.shared: set[int] = set()
        self._is_open = False
        # What `byzsgd.join` returned.
        self.joined: Any = None
        self._secrets: dict[str | None, int] = {}
        self._sent_warnings = 0
        greeting = self.receive()
        if greeting["version"] != VERSION:
            raise ProgramError(
                f"this package has version {VERSION} of the protocol, and the node has version {greeting['version']}"
            )
        self.seed: int = greeting["seed"]
        threading.Thread(target=self._watch, args=[self.node], daemon=True).start()

    def _watch(self, node: Connection) -> None:
        """Ends the process when the node has ended, even during a computation."""
        poll = select.poll()
        poll.register(node.socket, select.POLLRDHUP)
        poll.poll()
        os._exit(0)

    def receive(self) -> dict[str, Any]:
        line = self.node.lines.readline()
        if not line:
            raise NodeGone
        return json.loads(line)

    def answer(self, answer: dict[str, Any]) -> None:
        self._is_open = False
        self.node.socket.sendall(json.dumps(answer).encode() + b"\n")

    def fail(self, message: str, is_final: bool = False) -> None:
        """Reports an error, after which the program must end. After a final one, the node is not restarted."""
        self.answer({"error": message, "final": True} if is_final else {"error": message})

    def secret(self, directory: str | None) -> int:
        """The secret of the worker with this state directory."""
        if directory not in self._secrets:
            self._secrets[directory] = site_secret(directory)
        return self._secrets[directory]

    def new_warnings(self) -> list[str]:
        """The warnings since the last call."""
        new = warnings[self._sent_warnings :]
        self._sent_warnings = len(warnings)
        return new

    def vector(self, location: int | str | None) -> Vector:
        """The vector at this offset in the node's memory, or in this file; for None, one that the node does not see."""
        if location in self.node.vectors:
            return self.node.vectors[location]
        length = 4 * sum(size(shape) for shape in self._shapes.values())
        if isinstance(location, str):
            # Not cached: the path will name other files, and a file takes room as long as it is mapped.
            with open(location, "r+b") as file:
                return Vector(mmap.mmap(file.fileno(), length), self._shapes)
        memory = bytearray(length) if location is None else map_memory(self.node.memory, length, location)
        self.node.vectors[location] = Vector(memory, self._shapes)
        return self.node.vectors[location]

    def tasks(
        self,
        initial: Mapping[str, ArrayLike],
        statistics: Mapping[str, ArrayLike],
        loss: str,
        moves: bool,
        save: Callable[[Vector, str], None] | None = None,
        joins: bool = False,
        descends: bool = False,
        protects: bool = False,
    ) -> Iterator[Task]:
        """Like the function `tasks`.

        save       save(vector, path) saves a model in a directory
        joins      whether the program has its own training loop
        descends   whether it can take the local steps of a task with `descent`
        protects   whether it obeys the `privacy` of a task
        """
        start = InitialModel({**initial, **statistics})
        self.initial = start
        if not initial or any(size(shape) == 0 for shape in start.shapes.values()):
            raise ProgramError("the model needs at least one tensor, and each tensor at least one element")
        self._shapes = start.shapes
        self.description = {
            "tensors": [[name, list(start.shapes[name])] for name in initial],
            "statistics": [[name, list(start.shapes[name])] for name in statistics],
            "loss": loss,
            "moves": moves,
            "joins": joins,
            "descends": descends and self.may_descend,
            "protects": protects,
        }
        del initial, statistics
        self.answer(self.description)
        while True:
            request = self.receive()
            if "scratch" in request:
                start.move_to(request["scratch"])
            if request["task"] == "start":
                start.write(self.vector(request["result"]).flat)
                self.answer({})
                continue
            if request["task"] == "save":
                if save is None:
                    raise ProgramError("it has no PyTorch model with save_pretrained: leave out the program")
                save(self.vector(request["parameters"]), request["path"])
                self.answer({})
                continue
            self._is_open = True
            yield Task(self, request)
            if self._is_open:
                raise ProgramError("the loop continued with the next task without task.answer(...)")
