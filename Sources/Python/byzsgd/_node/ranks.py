"""Runs a worker's script in several processes, its *ranks*, under torchrun.

The process that the node has started relays between the node and the ranks. All ranks get each request, and read the
global model from the node's memory. Only rank 0 writes the result and saves a state. The node gets the answer of rank 0
when all have answered, or the first error. Of the package, this module imports only `channel`.
"""

from __future__ import annotations

import os
import secrets
import select
import socket
import struct
import subprocess
import sys
from typing import Any

from .channel import Channel

RELAY = "BYZSGD_RELAY"


def begin(package: str) -> None:
    """Returns in a process that runs the script, with the connection to its node as standard input and output."""
    count = int(os.environ.get("BYZSGD_PROCESSES", 0))
    if RELAY in os.environ:
        connect("\0" + os.environ.pop(RELAY))
    elif count == 1:
        # Servers run the same script, which makes a process group. Port 0 is any free one.
        os.environ.update(RANK="0", LOCAL_RANK="0", WORLD_SIZE="1", LOCAL_WORLD_SIZE="1", GROUP_RANK="0")
        os.environ.update(MASTER_ADDR="127.0.0.1", MASTER_PORT="0")
    elif count > 1:
        sys.exit(Relay(count, package).run())


def connect(address: str) -> None:
    with socket.socket(socket.AF_UNIX) as relay:
        relay.connect(address)
        relay.sendall(int(os.environ["LOCAL_RANK"]).to_bytes(4, "little"))
        (memory,) = socket.recv_fds(relay, 1, 1)[1]
        os.dup2(relay.fileno(), 0)
        os.dup2(memory, 1)
        os.close(memory)


class Relay:
    def __init__(self, count: int, package: str) -> None:
        self.count = count
        self.node = Channel(socket.socket(fileno=os.dup(0)))
        self.ranks: dict[int, Channel] = {}
        name = f"byzsgd-ranks-{secrets.token_hex(16)}"
        self.listener = socket.socket(socket.AF_UNIX)
        self.listener.bind("\0" + name)
        self.listener.listen(count)
        # Nothing in the current directory may be imported in place of PyTorch.
        command = [sys.executable, "-c", "import sys; del sys.path[0]; from torch.distributed.run import main; main()"]
        command += ["--rdzv_backend=c10d", "--rdzv_endpoint=127.0.0.1:0", "--nnodes=1", "--max_restarts=0"]
        command += [f"--nproc_per_node={count}", "--no_python", sys.executable, package, *sys.argv]
        self.torchrun = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=2, env={**os.environ, RELAY: name})

    def run(self) -> int:
        """Relays until the ranks have ended, and returns the exit status."""
        try:
            self.accept()
            while self.ranks and self.serve():
                pass
            return self.torchrun.wait() if not self.ranks else 1
        finally:
            self.torchrun.terminate()

    def accept(self) -> None:
        while len(self.ranks) < self.count:
            if not select.select([self.listener], [], [], 0.2)[0]:
                if self.torchrun.poll() is not None:
                    self.node.send({"error": "torchrun has ended before it started the script; see the log"})
                    sys.exit(1)
                continue
            connection, _ = self.listener.accept()
            if is_same_user(connection):
                self.ranks[int.from_bytes(connection.recv(4), "little")] = Channel(connection)
                socket.send_fds(connection, [b"m"], [1])
        self.listener.close()

    def serve(self) -> bool:
        """Relays a request, or the end of a rank. Returns whether to continue."""
        ready = select.select([self.node, *self.ranks.values()], [], [])[0]
        for rank, peer in self.ranks.items():
            if peer in ready:
                # Without a request, a rank can only end, or report an error.
                if error := peer.receive():
                    self.node.send(error)
                    return False
                del self.ranks[rank]
                return True
        request = self.node.receive()
        if request is None or len(self.ranks) < self.count:
            return False
        answer = self.ask(request)
        if answer is not None:
            self.node.send(answer)
        return answer is not None and "error" not in answer

    def ask(self, request: dict[str, Any]) -> dict[str, Any] | None:
        """The answer for the node; None if a rank has died, or the node."""
        waiting = {0: self.ranks[0]} if request.get("task") in ("start", "save", "add", "check") else dict(self.ranks)
        settings = request.get("settings", request)
        if "threads" in settings:
            settings["threads"] = max(1, settings["threads"] // self.count)
        for rank, peer in waiting.items():
            peer.send({**request, "follows": rank > 0})
        answers = {}
        while waiting:
            ready = select.select([self.node, *waiting.values()], [], [])[0]
            if self.node in ready:
                return None
            for rank in [rank for rank, peer in waiting.items() if peer in ready]:
                answer = waiting.pop(rank).receive()
                if answer is None or "error" in answer:
                    return answer and {**answer, "error": f"rank {rank}: {answer['error']}"}
                answers[rank] = answer
        if len({"left" in answer for answer in answers.values()}) > 1:
            return {"error": "only some ranks have ended their loops: all must take the same steps"}
        return answers[0]


def is_same_user(connection: socket.socket) -> bool:
    """Whether the peer has this process's user. All users can reach a socket that has no file."""
    _, user, _ = struct.unpack("iII", connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12))
    return user == os.geteuid()
