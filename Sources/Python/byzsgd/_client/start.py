"""Starts the program `byzsgd` with arguments from Python, and turns its result into an object or an exception."""

from __future__ import annotations

import json
import os
import re
import shlex
import tempfile
from collections.abc import Mapping
from typing import Any

from .. import _pickled
from .progress import Outcome, follow, relative
from .run import Run, Sweep, WorstCases

# The exit status for wrong usage and invalid topologies.
USAGE = 64
# The commands that make many runs, and the classes of their results.
SWEEPS = {"sweep": Sweep, "attack": WorstCases}


class Arguments:
    """The arguments of the program."""

    def __init__(self) -> None:
        self.words: list[str] = []

    def add(self, name: str, value: Any) -> None:
        """Adds an option. A list repeats it, and a dictionary repeats it with `key=value`."""
        if isinstance(value, dict):
            value = [f"{key}={item}" for key, item in value.items()]
        for item in value if isinstance(value, (list, tuple)) else [value]:
            if item is not None and item is not False:
                option = "--" + name.replace("_", "-")
                self.words += (
                    [option]
                    if item is True
                    else [option, os.fspath(item) if isinstance(item, os.PathLike) else str(item)]
                )

    def plain(self, value: Any, field: str = "") -> Any:
        """The value of a field for JSON, which is also YAML. Functions are written to files."""
        if isinstance(value, dict):
            return {key: self.plain(item, f"{field}.{key}") for key, item in value.items()}
        if isinstance(value, (list, tuple)):
            return [self.plain(item, field) for item in value]
        if isinstance(value, os.PathLike):
            return os.fspath(value)
        if hasattr(value, "tolist"):
            # A number or an array of NumPy.
            return value.tolist()
        if not callable(value):
            return value
        path, name = _pickled.write(value)
        self.add("code", path)
        if field.endswith(".model"):
            return {"python": path}
        return path if field.endswith(".model.python") else f"python:{path}:{name}"

    def text(self, value: Any, field: str = "") -> str:
        return json.dumps(self.plain(value, field), allow_nan=False)

    def spelled(self, value: Any) -> str:
        """Like `text`, but a string gets no quotes."""
        plain = self.plain(value)
        return plain if isinstance(plain, str) else json.dumps(plain)


def start(
    command: str,
    source: Any,
    steps: int | None,
    fields: Mapping[str, Any] | None,
    faults: Mapping[str, Any] | None,
    options: dict[str, Any],
) -> Any:
    """Calls the program's `command` for the file, text or dictionary `source`."""
    arguments = Arguments()
    kind = "grid" if command == "sweep" else "topology"
    if steps is not None and "training.steps" in (fields or {}):
        raise ValueError("steps is short for training.steps in set; pass only one of them")
    fields = {**({} if steps is None else {"training.steps": steps}), **(fields or {})}
    if words := options.pop("arguments", None):
        if isinstance(words, str):
            raise ValueError(f"arguments must be a list, such as {shlex.split(words)}")
        fields["model.last_arguments"] = [str(word) for word in words]
    arguments.add("set", {name: arguments.text(value, f".{name}") for name, value in fields.items()})
    arguments.add("fault", {node: arguments.plain(fault) for node, fault in (faults or {}).items()})
    for name, value in options.items():
        if name == "only" and isinstance(value, dict):
            value = {axis: ",".join(map(str, values)) for axis, values in value.items()}
        if name == "settings" and isinstance(value, dict):
            value = {field: ",".join(map(arguments.spelled, values)) for field, values in value.items()}
        if name == "rules":
            value = [arguments.spelled(rule) for rule in ([value] if isinstance(value, str) else value)]
        if name == "sandbox" and value is False:
            name = "no_sandbox"
            value = True
        arguments.add(name, value)
    if isinstance(source, dict):
        source = arguments.text({"name": kind, **source}) + "\n"
    if not isinstance(source, str) or "\n" not in source:
        return result(command, follow([command, os.fspath(source), *arguments.words]))
    # Paths in a topology are relative to its file.
    with tempfile.NamedTemporaryFile("w", dir=os.curdir, prefix=".byzsgd-", suffix=".yaml", encoding="utf-8") as file:
        file.write(source if re.search(r"\A{|^name:", source, re.M) else f"{source}\nname: {kind}\n")
        file.flush()
        outcome = follow([command, file.name, *arguments.words])
        return result(command, outcome._replace(error=outcome.error and outcome.error.replace(file.name, kind)))


def result(command: str, outcome: Outcome) -> Any:
    """The run, the sweep or the worst cases, or an exception."""
    is_sweep = command in SWEEPS
    directory = outcome.directory
    if outcome.interrupted:
        hint = "to continue the sweep, call this function again" if is_sweep else continuation(outcome.resume)
        raise KeyboardInterrupt(hint or (f"run directory: {directory}" if directory else "the run had not begun"))
    if outcome.error:
        raise (ValueError if outcome.status == USAGE else RuntimeError)(relative(outcome.error))
    if outcome.status < 0:
        hint = ": to continue the sweep, call this function again" if is_sweep else ""
        raise RuntimeError(f"byzsgd was killed by signal {-outcome.status}{hint}")
    if not directory:
        if outcome.status:
            raise RuntimeError(f"byzsgd ended with status {outcome.status}")
        return outcome.output
    # A sweep with failed runs has results, and so has a run that diverged.
    if is_sweep:
        return SWEEPS[command](directory)
    run = Run(directory)
    if outcome.status and (run.summary or {}).get("outcome") != "diverged":
        raise RuntimeError(outcome.output.strip())
    return run


def continuation(resume: list[str] | None) -> str | None:
    """The call that continues a run, from the arguments of `byzsgd resume`; None for a simulated run."""
    if not resume:
        return None
    directory, *words = resume
    # A flag can only be the last word.
    sandbox = [f"sandbox={words.pop() == '--sandbox'}"] if len(words) % 2 else []
    options: dict[str, list[str]] = {}
    for name, value in zip(words[::2], words[1::2]):
        options.setdefault(name[2:], []).append(value)
    arguments = [repr(directory), *(f"{name}={value!r}" for name, value in options.items()), *sandbox]
    return f"to continue: byzsgd.resume({', '.join(arguments)})"
