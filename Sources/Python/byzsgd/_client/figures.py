"""Charts and tables of runs and sweeps for notebooks."""

from __future__ import annotations

import base64
import html
import os
import pathlib
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Protocol

from .program import executable

# The maximum numbers of rows and columns, and of characters in a cell. A run directory may come from another person.
MAX_CELLS = 200
MAX_TEXT = 200


class Results(Protocol):
    """A `Run` or a `Sweep`."""

    directory: pathlib.Path


class Figure(str):
    """A chart as the text of an SVG file. A notebook shows the picture."""

    def __repr__(self) -> str:
        return f"<SVG image of {len(self)} characters>"

    def _repr_html_(self) -> str:
        # As an image, it can neither execute scripts nor change the style of the notebook.
        return f'<img alt="" src="data:image/svg+xml;base64,{base64.b64encode(self.encode()).decode()}">'


def figures(runs: Results | Sequence[Results] | Mapping[str, Results]) -> dict[str, Figure]:
    """Draws the charts of `byzsgd report`. A notebook shows them. To save one, write it to an SVG file.

    Args:
        runs: A `Run` or a `Sweep`. Or several runs for the same charts: a list, or a dictionary with a name for each.

    Returns:
        The SVG text of each chart, by names such as "accuracy" and "loss".

    Raises:
        ValueError: `byzsgd report` failed.

    Examples:
        ```python
        runs = {"no attack": byzsgd.Run("runs/first"), "attack": byzsgd.Run("runs/second")}
        pathlib.Path("accuracy.svg").write_text(byzsgd.figures(runs)["accuracy"])
        ```
    """
    import subprocess
    import tempfile
    import urllib.parse

    with (
        tempfile.TemporaryDirectory(prefix="byzsgd-") as links,
        tempfile.TemporaryDirectory(prefix="byzsgd-") as output,
    ):
        if isinstance(runs, Mapping):
            # The report names runs by their directories.
            paths: list[Any] = [os.path.join(links, name.replace("/", " ")) for name in runs]
            for path, run in zip(paths, runs.values()):
                os.symlink(os.path.abspath(run.directory), path)
        else:
            paths = [run.directory for run in (runs if isinstance(runs, Sequence) else [runs])]
        result = subprocess.run(
            [executable(), "report", *paths, "--format", "svg", "--output", output],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
        )
        if result.returncode:
            raise ValueError(result.stderr.strip())
        found = {}
        for path in result.stdout.splitlines():
            if not path.endswith(".svg"):
                continue
            with open(path, encoding="utf-8") as file:
                found[urllib.parse.unquote(os.path.basename(path)[: -len(".svg")])] = Figure(file.read())
        return found


def html_of_run(run: Results, summary: Any) -> str:
    """The result, the curve of the accuracy, and a table of the nodes."""
    if not isinstance(summary, dict):
        summary = {"outcome": "in progress"}
    parts = [text(summary.get("outcome"))] + [
        f"{name} {text(summary[name])}" for name in ("steps", "accuracy", "loss") if summary.get(name) is not None
    ]
    notes = [note for key in ("reasons", "warnings") for note in listed(summary, key)]
    nodes = [node for key in ("servers", "workers") for node in listed(summary, key) if isinstance(node, dict)]
    lost = listed(summary, "lost")
    healthy = [node.get("id") for node in nodes if node.get("fault") is None and node.get("id") not in lost]
    notes += finding_notes(listed(summary, "findings")[:MAX_CELLS], healthy)
    columns = [
        name
        for name in ("id", "fault", "step", "accuracy", "loss", "selected", "arrived")
        if any(node.get(name) is not None for node in nodes)
    ]
    return "".join(
        [
            f"<p><b>{', '.join(parts)}</b></p>",
            *(f"<p>{text(note)}</p>" for note in notes[:MAX_CELLS]),
            curve(run),
            table([columns, *([node.get(name) for name in columns] for node in nodes)]),
        ]
    )


def html_of_sweep(sweep: Results, caption: str, rows: Iterable[list[Any]]) -> str:
    """The table, and the curves of all combinations."""
    return f"<p>{text(caption)}</p>{table(rows)}{curve(sweep)}"


def finding_notes(findings: list[Any], healthy: list[Any]) -> list[str]:
    """Names the findings of which the terminal warns: not that a faulty or lost node stands out."""
    names = []
    for finding in findings:
        for kind, values in finding.items() if isinstance(finding, dict) else []:
            node = values.get("node") if isinstance(values, dict) else None
            if node is None or node in healthy or kind == "late_attacker":
                names.append(f"finding: {kind} ({node or 'the model'})")
    return names and [*names, 'See summary["findings"] for the numbers, and Documentation/output.md#findings.']


def listed(summary: dict[str, Any], key: str) -> list[Any]:
    """A list in a summary, which can have any content."""
    return summary[key] if isinstance(summary.get(key), list) else []


def curve(run: Results) -> str:
    """The chart of the accuracy, or else of the loss, as HTML; nothing if there is none."""
    try:
        found = figures(run)
    except (OSError, ValueError):
        return ""
    return next((found[name]._repr_html_() for name in ("accuracy", "loss") if name in found), "")


def text(value: object) -> str:
    """Any value as HTML."""
    return html.escape(f"{value:.4g}" if isinstance(value, float) else "" if value is None else str(value)[:MAX_TEXT])


def table(rows: Iterable[list[Any]]) -> str:
    """Lists of values as an HTML table. The first one is the header."""
    lines = [
        "".join(f"<{tag}>{text(cell)}</{tag}>" for cell in row[:MAX_CELLS])
        for tag, row in zip(["th"] + ["td"] * MAX_CELLS, rows)
    ]
    return f"<table>{''.join(f'<tr>{line}</tr>' for line in lines)}</table>"
