"""A node for tests of the Python package.

It runs a program in another process, with the protocol in Documentation/internals.md#a-node-and-its-program.
"""

import contextlib
import json
import mmap
import os
import pickle
import socket
import sys
import tempfile
import traceback

import numpy as np


def elsewhere(function, *arguments, **options):
    """Calls a function in a new process, and returns the result.

    PyTorch starts threads, after which a process cannot be forked.
    """
    reader, writer = os.pipe()
    process = os.fork()
    if process == 0:
        try:
            with open(writer, "wb") as file:
                pickle.dump(function(*arguments, **options), file)
        except BaseException:
            traceback.print_exc()
        os._exit(0)
    os.close(writer)
    with open(reader, "rb") as file:
        result = file.read()
    os.waitpid(process, 0)
    return pickle.loads(result)


class Failed(Exception):
    """An error that a program returned."""


class Node:
    """Runs `program`, a function that calls byzsgd.train or byzsgd.tasks, like a real node.

    workers, batch, seed   as in a topology
    path                   the data directory
    state                  the worker's directory, in which it saves its state after each gradient
    steps                  the steps of the optimizer in the whole run
    reproducible           whether the seed determines all random numbers, as in a simulation
    descent                the rate and the decay of local steps that the program takes without an optimizer
    """

    def __init__(
        self,
        program,
        seed=1,
        workers=1,
        batch=8,
        local_steps=1,
        path="data",
        state=None,
        partition=("equal", 0),
        descent=None,
        steps=40,
        reproducible=True,
    ):
        if state:
            os.makedirs(state, exist_ok=True)
        self.facts = dict(
            workers=workers, batch=batch, path=path, threads=1, partition=partition[0], partition_value=partition[1]
        )
        self.gradient_facts = dict(
            local_steps=local_steps,
            full_local_steps=local_steps,
            full_batch=batch,
            steps=steps,
            reproducible=reproducible,
            state=state,
            saves_state=state is not None,
        )
        if descent:
            self.gradient_facts["descent"] = descent
        self.memory = os.memfd_create("vectors")
        self.log = tempfile.TemporaryFile("w+")  # noqa: SIM115 (`close` closes it)
        own, other = socket.socketpair()
        sys.stdout.flush()
        self.process = os.fork()
        if self.process == 0:
            own.close()
            os.dup2(other.fileno(), 0)
            os.dup2(self.memory, 1)
            os.dup2(self.log.fileno(), 2)
            # pytest has replaced these streams by its own.
            sys.stdout = sys.__stdout__
            sys.stderr = sys.__stderr__
            self.run(program, other)
        other.close()
        self.socket = own
        self.lines = own.makefile("r")
        try:
            self.description = self.ask(version=1, seed=seed)
        except Failed:
            self.close()
            raise
        shapes = self.description["tensors"] + self.description["statistics"]
        self.shapes = {name: shape for name, shape in shapes}
        self.length = sum(int(np.prod(shape)) for shape in self.shapes.values())
        self.offset = -(-4 * self.length // mmap.PAGESIZE) * mmap.PAGESIZE
        os.ftruncate(self.memory, 2 * self.offset)
        self.vectors = [
            np.frombuffer(mmap.mmap(self.memory, 4 * self.length, offset=offset), np.float32)
            for offset in (0, self.offset)
        ]

    @staticmethod
    def run(program, node):
        from byzsgd import ProgramError
        from byzsgd._errors import annotation
        from byzsgd._node.bridge import Bridge, NodeGone
        from byzsgd._node.process import keep_freed_memory

        def explain(error):
            traceback.print_exc()
            problem = str(error) if isinstance(error, ProgramError) else f"{type(error).__name__}: {error}"
            return problem + annotation(error)

        try:
            bridge = Bridge.open()
            bridge.explain = explain
            keep_freed_memory(os.environ)
            program()
            if bridge.joined:
                bridge.joined.leave()
        except NodeGone:
            pass
        except BaseException as error:
            with contextlib.suppress(OSError):
                node.sendall(json.dumps({"error": explain(error)}).encode() + b"\n")
        sys.stderr.flush()
        os._exit(0)

    def ask(self, **request):
        self.send(**request)
        return self.answer()

    def send(self, **request):
        self.socket.sendall(json.dumps(request).encode() + b"\n")

    def answer(self):
        line = self.lines.readline()
        answer = json.loads(line) if line else {"error": f"it ended: {self.printed()}"}
        if "error" in answer:
            raise Failed(answer["error"])
        return answer

    def start(self):
        """The initial vector."""
        self.ask(task="start", parameters=0, result=self.offset)
        return self.vectors[1].copy()

    def survey(self):
        """The names in the data, and warnings. Later requests have these names as those of the run."""
        workers = [{"index": index, "path": self.facts["path"]} for index in range(self.facts["workers"])]
        answer = self.ask(task="survey", worker_data=workers, server_data=["test"], **self.facts, **self.gradient_facts)
        self.facts["names"] = answer["names"]
        return answer

    def gradient(self, parameters, step=0, worker=0, draw=0, poison=None):
        """The gradient followed by the statistics, and the loss."""
        self.begin_gradient(parameters, step, worker, draw, poison)
        loss = self.answer()["loss"]
        return self.vectors[1].copy(), loss

    def begin_gradient(self, parameters, step=0, worker=0, draw=0, poison=None, task="gradient"):
        """Requests a gradient. `answer` waits for it."""
        self.vectors[0][:] = parameters
        self.send(
            task=task,
            parameters=0,
            result=self.offset,
            worker=worker,
            step=step,
            draw=draw,
            poison=poison,
            **self.facts,
            **self.gradient_facts,
        )

    def finish(self, parameters):
        """Gives a script the final model, and waits until it has ended."""
        steps = self.gradient_facts["steps"] // self.gradient_facts["full_local_steps"]
        self.begin_gradient(parameters, steps, task="finish")
        self.answer()
        self.wait_for_end()

    def wait_for_end(self):
        """Raises the error with which the program has ended, if there is one."""
        if line := self.lines.readline():
            raise Failed(json.loads(line)["error"])
        self.wait()

    def evaluate(self, parameters, poison=None):
        """The loss, the accuracy and all metrics by name; None for infinite numbers and NaN."""
        self.vectors[0][:] = parameters
        answer = self.ask(task="evaluate", parameters=0, poison=poison, **self.facts)
        return {"loss": answer["loss"], "accuracy": answer["accuracy"], **answer["metrics"]}

    def train(self, steps, rate=0.1, parameters=None, first=0):
        """Plain SGD with one worker, as in a run with one trusted server and no momentum. Returns the final vector."""
        parameters = self.start() if parameters is None else parameters
        trained = self.length - sum(int(np.prod(shape)) for _, shape in self.description["statistics"])
        for step in range(first, first + steps):
            gradient, _ = self.gradient(parameters, step)
            rates = 1 if self.description["moves"] else rate
            parameters = np.concatenate(
                [parameters[:trained] - np.float32(rates) * gradient[:trained], gradient[trained:]]
            )
        return parameters

    def tensors(self, vector):
        """The tensors of a vector by name."""
        found = {}
        start = 0
        for name, shape in self.shapes.items():
            length = int(np.prod(shape))
            found[name] = vector[start : start + length].reshape(shape)
            start = start + length
        return found

    def printed(self):
        """The program's output."""
        self.log.seek(0)
        return self.log.read()

    def wait(self):
        """Waits until the program has ended by itself."""
        if self.process:
            os.waitpid(self.process, 0)
            self.process = None

    def close(self):
        """Ends the program, and waits for it."""
        with contextlib.suppress(OSError):
            self.socket.shutdown(socket.SHUT_RDWR)
        self.lines.close()
        self.socket.close()
        self.wait()
        self.log.close()
        os.close(self.memory)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()
