"""Reads the directories of runs and sweeps as plain lists and dictionaries, or as data frames of pandas."""

from __future__ import annotations

import csv
import html
import io
import itertools
import json
import os
import pathlib
import re
from typing import TYPE_CHECKING, Any, Literal, overload

from .._files import open_within
from .figures import html_of_run, html_of_sweep

if TYPE_CHECKING:
    import pandas

# Maximum sizes in bytes, above those of all valid files.
MAX_SUMMARY = 64 << 20
MAX_METRICS = 4 << 30
MAX_LINE = 1 << 18


def listed(rows: list[dict[str, Any]], frame: bool) -> list[dict[str, Any]] | pandas.DataFrame:
    """The dictionaries `rows` as they are, or with `frame` as a data frame."""
    if not frame:
        return rows
    import pandas

    return pandas.DataFrame(rows)


class Run:
    """Reads the directory of a run. A notebook shows its summary.

    The run may still be in progress, since each call reads the current files. For their fields, see
    Documentation/output.md. The directory may come from another person, so reading raises `OSError` if a file
    is a link or too large.

    Args:
        directory: The run directory.

    Attributes:
        directory: The same as a `pathlib.Path`.

    Raises:
        FileNotFoundError: The path is not that of a run directory.

    Examples:
        ```python
        evaluations = byzsgd.Run("runs/first").evaluations(frame=True)
        curve = evaluations.groupby("step")["accuracy"].median()    # over the servers
        ```
    """

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = pathlib.Path(directory)
        if not (self.directory / "nodes").is_dir():
            raise FileNotFoundError(f"{directory} is not a run directory: it has no directory 'nodes'")

    def __repr__(self) -> str:
        return f"byzsgd.Run({str(self.directory)!r})"

    @property
    def nodes(self) -> list[str]:
        """The names of the nodes, servers first."""
        with os.scandir(self.directory / "nodes") as entries:
            names = [entry.name for entry in itertools.islice(entries, 10_000) if entry.is_dir(follow_symlinks=False)]
        return sorted(
            (name for name in names if re.fullmatch("(server|worker)-[0-9]{1,6}", name)),
            key=lambda name: (name.rpartition("-")[0], int(name.rpartition("-")[2])),
        )

    @property
    def summary(self) -> dict[str, Any] | None:
        """The summary of the whole run; None while it is in progress.

        Raises:
            ValueError: The file is not valid JSON.
        """
        try:
            with open_within(self.directory, "summary.json", limit=MAX_SUMMARY) as file:
                return json.load(file)
        except FileNotFoundError:
            return None
        except (ValueError, RecursionError):
            raise ValueError(f"{self.directory / 'summary.json'} is not a valid summary") from None

    def lines(self, node: str, recent: bool = False) -> list[dict[str, Any]]:
        """Returns the entries of a node's metrics.jsonl, a dictionary for each line.

        Args:
            node: The node's name, such as "server-0".
            recent: Whether to read its recent.jsonl instead, which only long runs have.
        """
        found = []
        try:
            with open_within(
                self.directory, "nodes", node, "recent.jsonl" if recent else "metrics.jsonl", limit=MAX_METRICS
            ) as file:
                while line := file.readline(MAX_LINE):
                    try:
                        fields = json.loads(line.decode(errors="replace"))
                    except (ValueError, RecursionError):
                        continue  # An incomplete line.
                    if isinstance(fields, dict):
                        found.append({"node": node, **fields})
        except FileNotFoundError:
            pass
        return found

    @overload
    def steps(self, frame: Literal[False] = False) -> list[dict[str, Any]]: ...
    @overload
    def steps(self, frame: Literal[True]) -> pandas.DataFrame: ...
    def steps(self, frame: bool = False) -> list[dict[str, Any]] | pandas.DataFrame:
        """Returns a dictionary for each step that a node has completed.

        Of a long run's older steps, only a sample is left.

        Args:
            frame: Whether to return a data frame of pandas, with a row for each dictionary.
        """
        return listed(self._last_of_each("step"), frame)

    @overload
    def evaluations(self, frame: Literal[False] = False) -> list[dict[str, Any]]: ...
    @overload
    def evaluations(self, frame: Literal[True]) -> pandas.DataFrame: ...
    def evaluations(self, frame: bool = False) -> list[dict[str, Any]] | pandas.DataFrame:
        """Returns a dictionary for each evaluation of a server's model: `node`, `step`, `seconds` and the metrics.

        Args:
            frame: Whether to return a data frame of pandas, with a row for each dictionary.
        """
        found = []
        for line in self._last_of_each("evaluated"):
            metrics = line.pop("metrics", None) or {}
            found.append({"node": line.pop("node"), "step": line.pop("evaluated"), **line, **metrics})
        return listed(found, frame)

    def _last_of_each(self, key: str) -> list[dict[str, Any]]:
        """The last line for each node and value of `key`, which is a step.

        A node that resumes from a checkpoint repeats some steps.
        """
        found = []
        for node in self.nodes:
            steps = {}
            for recent in False, True:
                own: dict[int, dict[str, Any]] = {}
                for line in self.lines(node, recent):
                    if isinstance(start := line.get("resumed"), int):
                        own = {step: earlier for step, earlier in own.items() if step <= start}
                    elif isinstance(step := line.get(key), int):
                        own[step] = line
                steps.update(own)
            found += [steps[step] for step in sorted(steps)]
        return found

    def _repr_html_(self) -> str:
        return html_of_run(self, self.summary)


class Sweep:
    """Reads the directory of a sweep. A notebook shows its table.

    For the meaning of the results, see Documentation/experiments.md#compare-rules-in-a-sweep.

    Args:
        directory: The sweep's directory, which has the file `results.csv`.

    Attributes:
        directory: The same as a `pathlib.Path`.

    Raises:
        FileNotFoundError: The path is not that of a sweep's directory.
    """

    def __init__(self, directory: str | os.PathLike[str]) -> None:
        self.directory = pathlib.Path(directory)
        if not (self.directory / "results.csv").is_file():
            raise FileNotFoundError(f"{directory} is not the directory of a sweep: it has no file 'results.csv'")

    def __repr__(self) -> str:
        return f"byzsgd.Sweep({str(self.directory)!r})"

    def _text(self, name: str) -> str:
        with open_within(self.directory, name, limit=MAX_SUMMARY) as file:
            return file.read().decode(errors="replace")

    @overload
    def results(self, frame: Literal[False] = False) -> list[dict[str, Any]]: ...
    @overload
    def results(self, frame: Literal[True]) -> pandas.DataFrame: ...
    def results(self, frame: bool = False) -> list[dict[str, Any]] | pandas.DataFrame:
        """Returns a dictionary for each run, with the values of the axes and the results.

        Args:
            frame: Whether to return a data frame of pandas, with a row for each dictionary.
        """
        lines = csv.reader(io.StringIO(self._text("results.csv")))
        # An apostrophe keeps spreadsheets from taking a text for a formula.
        cells = [[re.sub(r"(^|[;\t\r\n])'(?=[' ]*[-=+@])", r"\1", cell) for cell in line] for line in lines if line]
        rows = [dict(zip(cells[0], line)) for line in cells[1:]]
        # Some of the hexadecimal names in the column `case` look like numbers.
        return listed(
            [{name: value if name == "case" else number(value) for name, value in row.items() if name} for row in rows],
            frame,
        )

    @property
    def table(self) -> list[list[str]]:
        """The rows of the table, each a list of texts. The first one is the header."""
        lines = [line for line in self._text("table.md").splitlines() if line.startswith("| ")]
        cells = [[cell.strip().replace("\\|", "|") for cell in re.split(r"(?<!\\)\|", line)[1:-1]] for line in lines]
        return cells[:1] + [[cell.removeprefix("**").removesuffix("**") for cell in row] for row in cells[2:]]

    @property
    def caption(self) -> str:
        """What the table shows."""
        return self._text("table.md").partition("\n")[0]

    def _repr_html_(self) -> str:
        return html_of_sweep(self, self.caption, self.table)


class WorstCases(Sweep):
    """Reads the directory of `byzsgd attack`. A notebook shows its report.

    It is a `byzsgd.Sweep` with a `summary`. For the meaning of the results, see
    Documentation/experiments.md#find-the-worst-attack-on-your-model.

    Args:
        directory: The directory, which has the file `worst-case.json`.
    """

    def __repr__(self) -> str:
        return f"byzsgd.WorstCases({str(self.directory)!r})"

    @property
    def summary(self) -> dict[str, Any]:
        """What `byzsgd attack --json` prints, as in `summary["rules"][0]["worst"]["value"]`."""
        summary: dict[str, Any] = json.loads(self._text("worst-case.json"))
        return summary

    def _repr_html_(self) -> str:
        # The directory may come from another person. In a sandbox, the page cannot execute scripts.
        page = html.escape(self._text("report.html"))
        return f'<iframe sandbox title="Worst cases" width="100%" height="600" srcdoc="{page}"></iframe>'


def number(text: str) -> float | str | None:
    """A value of a CSV file: a number if it is one, None if it is empty, and else the text."""
    for kind in (int, float):
        try:
            return kind(text)
        except (TypeError, ValueError):
            pass
    return text or None
