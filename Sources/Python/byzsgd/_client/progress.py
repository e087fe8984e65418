"""Runs the program `byzsgd`, and shows its progress in a terminal, a notebook or a log."""

from __future__ import annotations

import codecs
import errno
import fcntl
import json
import os
import pty
import select
import signal
import subprocess
import sys
import tempfile
import termios
import threading
import typing
from collections.abc import Callable
from typing import BinaryIO

from .program import executable

# The start of a line that replaces the previous one.
PROGRESS = "\r"


def relative(text: str) -> str:
    """The text with paths relative to the current directory."""
    return text.replace(f"{os.getcwd()}/", "")


class Outcome(typing.NamedTuple):
    """How the program ended.

    `interrupted` says whether this process got a KeyboardInterrupt. The optional fields are the keys of the program's
    `ResultFile`.
    """

    status: int
    output: str
    interrupted: bool
    directory: str | None = None
    error: str | None = None
    resume: list[str] | None = None


class Log:
    """Shows what the program prints on standard error, a line at a time."""

    def __init__(self) -> None:
        self.rest = ""

    def add(self, text: str) -> None:
        *lines, self.rest = (self.rest + text).split("\n")
        for line in lines:
            self.show(relative(line))

    def show(self, line: str) -> None:
        print(line.removeprefix(PROGRESS), file=sys.stderr, flush=True)

    def finish(self, result: str) -> None:
        """Shows the first line of the result in place of the progress."""


class Terminal(Log):
    """Passes everything on, since the program rewrites its lines."""

    def add(self, text: str) -> None:
        sys.stderr.write(text)
        sys.stderr.flush()


class Notebook(Log):
    """Shows all messages and the latest progress in an output of the cell."""

    def __init__(self) -> None:
        super().__init__()
        self.messages: list[str] = []
        self.handle = None

    def show(self, line: str) -> None:
        if line.startswith(PROGRESS):
            self.display(line.removeprefix(PROGRESS))
        else:
            self.messages.append(line)
            self.display()

    def display(self, *progress: str) -> None:
        from IPython.display import display

        data = {"text/plain": "\n".join([*self.messages, *progress])}
        if self.handle:
            self.handle.update(data, raw=True)
        else:
            self.handle = display(data, raw=True, display_id=True)

    def finish(self, result: str) -> None:
        if self.handle and result:
            self.display(result.partition("\n")[0])


def make_log() -> Log:
    shell = getattr(sys.modules.get("IPython"), "get_ipython", lambda: None)()
    if getattr(shell, "kernel", None) is not None:
        return Notebook()
    return Terminal() if sys.stderr.isatty() else Log()


def follow(arguments: list[str]) -> Outcome:
    """Runs the program with these arguments to its end, and returns its `Outcome`.

    If an exception occurs meanwhile, the program gets SIGINT, on which it ends its nodes in order. After another one,
    it is killed.
    """
    if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, lambda *_: sys.exit(128 + signal.SIGTERM))
        try:
            return follow(arguments)
        finally:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
    log = make_log()
    reader, writer = make_terminal() if isinstance(log, Terminal) else os.pipe()
    interrupted = False
    with (
        tempfile.TemporaryFile("w+", encoding="utf-8", errors="replace") as output,
        tempfile.NamedTemporaryFile() as results,
        open(reader, "rb", buffering=0) as messages,
    ):
        with open(writer, "wb") as end:
            process = subprocess.Popen(
                [executable(), *arguments],
                stdin=subprocess.DEVNULL,
                stdout=output,
                stderr=end,
                # The nodes' Python is this one, so they have the same packages.
                env={"BYZSGD_PYTHON": sys.executable, **os.environ, "BYZSGD_RESULT_FILE": results.name},
            )
        try:
            try:
                read(messages, log.add, process)
                process.wait()
            except BaseException as error:
                interrupted = isinstance(error, KeyboardInterrupt)
                process.send_signal(signal.SIGINT)
                # The log may be what failed.
                read(messages, log.add if interrupted else lambda text: None, process)
                process.wait()
                if not interrupted:
                    raise
        finally:
            # Its nodes end with it.
            process.kill()
            process.wait()
        output.seek(0)
        result = output.read()
        # A full disk can cut a line short.
        lines = [json.loads(line) for line in results if line.endswith(b"\n")]
    values = {key: value for line in lines for key, value in line.items()}
    log.finish(result)
    return Outcome(process.returncode, result, interrupted, **values)


def make_terminal() -> tuple[int, int]:
    """A new terminal of the size of this one, as file descriptors for both ends.

    The program shows a row for each node there.
    """
    reader, writer = pty.openpty()
    fcntl.ioctl(writer, termios.TIOCSWINSZ, fcntl.ioctl(sys.stderr, termios.TIOCGWINSZ, bytes(8)))
    return reader, writer


def read(file: BinaryIO, use: Callable[[str], None], process: subprocess.Popen[bytes] | None = None) -> None:
    """Calls `use` with each text from a file until its end."""
    decoder = codecs.getincrementaldecoder("utf-8")("replace")
    while True:
        # A process that the user's code has started can outlive the program, and keep the file open.
        has_ended = process is not None and process.poll() is not None
        if process is not None and not select.select([file], [], [], 0 if has_ended else 0.2)[0]:
            if has_ended:
                return
            continue
        try:
            data = file.read(1 << 16)
        except OSError as error:
            # The end of a terminal's output.
            if error.errno != errno.EIO:
                raise
            return
        if not data:
            return
        use(decoder.decode(data))
