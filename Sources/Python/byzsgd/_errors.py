"""The errors that the package raises, and its warnings."""

from __future__ import annotations

import errno
import re
import sys

# The warnings since the last answer, in order. The bridge passes them to the node that has asked.
warnings: list[str] = []
# The first warnings of this process, which are not printed again.
_known_warnings: set[str] = set()
MAX_WARNINGS = 20

# The remedy for all that `byzsgd.train` cannot do, as a part of a sentence.
USE_JOIN = "keep your own training loop, and call byzsgd.join (Documentation/your-loop.md)"
NO_GRADIENTS = (
    "A model that does not learn by gradients, such as a tree, a forest or nearest neighbours, cannot be trained with "
    "ByzSGD"
)


class ProgramError(Exception):
    """A run cannot use your program's model, data or arguments.

    You need not catch this error. The node ends, and prints the message, which says what to change.
    """


class NoExamples(ProgramError):
    """A data set is empty."""


class FinalError(ProgramError):
    """A restart of the node cannot help."""


class BudgetError(FinalError):
    """The privacy budget permits no further gradients."""


class UnsupportedError(FinalError):
    """A Flower app does what a run cannot do."""


# PyTorch on the CPU, CUDA's libraries and JAX raise a plain RuntimeError.
_OUT_OF_MEMORY = re.compile(r"out of memory|can't allocate memory|STATUS_ALLOC_FAILED|RESOURCE_EXHAUSTED")


def is_out_of_memory(error: BaseException | None) -> bool:
    """Whether `error`, or an error that it wraps, says that the host or a device lacks memory."""
    seen = set()
    while error is not None and id(error) not in seen:
        seen.add(id(error))
        if (
            isinstance(error, MemoryError)
            or type(error).__name__ in ("OutOfMemoryError", "ResourceExhaustedError")
            or (isinstance(error, OSError) and error.errno == errno.ENOMEM)
            or (isinstance(error, RuntimeError) and _OUT_OF_MEMORY.search(str(error)))
        ):
            return True
        error = error.__cause__ or error.__context__
    return False


def warn(message: str, prints: bool = True) -> None:
    """Tells the user once that something is not as the program says, although the run can continue.

    Without `prints`, only the node gets the message.
    """
    if message not in warnings and len(warnings) < MAX_WARNINGS:
        warnings.append(message)
    if message not in _known_warnings and len(_known_warnings) < MAX_WARNINGS:
        _known_warnings.add(message)
        if prints:
            log(f"warning: {message}")


def log(message: str) -> None:
    print(message, file=sys.stderr, flush=True)


def some(names: list[str]) -> str:
    """The first names, for a message. They may come from an attacker's file, so control characters are escaped."""
    shown = [name if name.isprintable() else repr(name) for name in names[:5]]
    return ", ".join(shown) + (f" and {len(names) - 5} more" if len(names) > 5 else "")


def annotate(error: BaseException, note: str) -> None:
    """Adds to an exception of the user's code what ByzSGD has called that code with."""
    vars(error).setdefault("byzsgd_note", note)


def annotation(error: BaseException) -> str:
    """The note of `annotate` as a further sentence; empty without one. A lack of memory has its own."""
    if is_out_of_memory(error):
        return ". If a batch needs this memory, lower training.batch, or the batch size in your program"
    note = vars(error).get("byzsgd_note")
    return f". {note}" if note else ""
