"""Draws the pictures of the pages. `scripts/measure pictures` calls it with the path of the program.

It takes its runs from the commands of the guides, so that a picture shows what the reader gets. Drawings have no
background, and only colours that can be read on white and on black. Its last line has the final accuracies in the
chart of the README, as JSON.
"""

from __future__ import annotations

import csv
import itertools
import json
import os
import re
import shlex
import shutil
import statistics
import subprocess
import sys
import tempfile
from pathlib import Path

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import Arc, FancyBboxPatch
from PIL import Image, ImageOps

PAGES = Path(__file__).resolve().parents[2] / "Documentation"
PICTURES = PAGES / "pictures"

GREY = "#747d88"
BLUE = "#2b7bd6"
GREEN = "#1f9160"
ORANGE = "#c27400"
RED = "#dc4040"

STYLE = {
    "svg.fonttype": "none",
    "svg.hashsalt": "byzsgd",
    "font.size": 12,
    "font.sans-serif": ["Helvetica", "Arial", "DejaVu Sans"],
    "axes.spines.top": False,
    "axes.spines.right": False,
    "legend.frameon": False,
    **dict.fromkeys(["text.color", "axes.edgecolor", "axes.labelcolor", "xtick.color", "ytick.color"], GREY),
}

# The first run of the README.
FIRST_RUN = "byzsgd launch topologies/mnist.yaml --run-directory runs/first"
# The run whose timeline Documentation/experiments.md shows.
CHAOS_RUN = "byzsgd launch topologies/chaos.yaml --run-directory runs/chaos"

# For each chart, the run, the label and the colour of its curves.
PLAIN = "plain", "averaging, no attack", GREY
BROKEN = "broken", "averaging, one worker attacks", RED
CHARTS = {
    "accuracy": [
        PLAIN,
        ("careful", "ByzSGD, two workers attack", BLUE),
        ("attacked", "ByzSGD, two workers and a server attack", ORANGE),
        BROKEN,
    ],
    "lesson-train": [PLAIN],
    "lesson-break": [PLAIN, BROKEN],
    "lesson-defend": [("defended", "ByzSGD, one worker attacks", BLUE), BROKEN],
    "lesson-attack": [
        ("careful", "two workers attack", BLUE),
        ("attacked", "a server helps them", ORANGE),
        ("split", "no agreed inputs, rare gathers", RED),
    ],
}

Point = tuple[float, float]


def make_runs(program: Path) -> None:
    """Makes all runs and their reports in the working directory."""
    for name in "topologies", "Datasets":
        os.symlink(PAGES.parent / name, name)
    environment = {**os.environ, "PATH": f"{program.parent}:{os.environ['PATH']}"}
    lesson = (PAGES / "first-lesson.md").read_text()
    for commands in re.findall(r"^```sh\n(.*?)```", lesson, re.M | re.S) + [FIRST_RUN, CHAOS_RUN]:
        if "--run-directory" in commands:
            subprocess.run(["bash", "-ec", commands], env=environment, check=True)
    for run in list(Path("runs").iterdir()):
        for kind in "csv", "html":
            subprocess.check_output([program, "report", run, "--format", kind, "--output", f"{run}.{kind}"])


def save(axes: Axes, name: str) -> None:
    path = PICTURES / f"{name}.svg"
    axes.figure.savefig(path, transparent=True, bbox_inches="tight", metadata={"Date": None, "Creator": None})
    text = re.sub(r"\s*\n\s*", " ", path.read_text()).strip()
    # With a pixel for each point, two pictures fit beside each other on a page.
    path.write_text(text.replace('pt"', 'px"', 2) + "\n")


def accuracies(run: str) -> dict[float, float]:
    """By step, the median of the honest servers' accuracies, in percent."""
    by_step: dict[float, list[float]] = {}
    with open(f"runs/{run}.csv") as file:
        for row in csv.DictReader(file):
            if row["figure"] == "accuracy":
                by_step.setdefault(float(row["x"]), []).append(100 * float(row["y"]))
    return {step: statistics.median(values) for step, values in sorted(by_step.items())}


def chart(x: str, y: str) -> Axes:
    axes = Figure(figsize=(5.4, 2.7)).subplots()
    axes.set(xlabel=x, ylabel=y)
    axes.grid(axis="y", color=GREY, alpha=0.2)
    return axes


def add_legend(axes: Axes) -> None:
    axes.legend(loc="lower left", bbox_to_anchor=(-0.15, 1), labelcolor="linecolor")


def draw_accuracies(name: str, curves: list[tuple[str, str, str]]) -> None:
    axes = chart("training step", "test accuracy in %")
    for run, label, colour in curves:
        steps, values = zip(*accuracies(run).items())
        dashes = {GREY: "--", RED: ":", ORANGE: "-."}.get(colour, "-")
        axes.plot(steps, values, dashes, color=colour, linewidth=2, label=f"{label}: {values[-1]:.0f} %")
    axes.set(xlim=(0, None), ylim=(0, 100))
    add_legend(axes)
    save(axes, name)


def draw_crash() -> None:
    axes = chart("seconds", "training step")
    for server, colour, label in (1, BLUE, "server-1, like the other three"), (0, RED, "server-0, which is killed"):
        lines = Path(f"runs/killed/nodes/server-{server}/metrics.jsonl").read_text().splitlines()
        updates = [event for event in map(json.loads, lines) if "selected" in event]
        seconds = [event["seconds"] - updates[0]["seconds"] for event in updates]
        steps = [event["step"] for event in updates]
        style = "--X" if colour == RED else "-o"
        axes.plot(seconds, steps, style, color=colour, linewidth=2, markevery=[-1], markersize=10, label=label)
    add_legend(axes)
    save(axes, "lesson-kill")


def canvas(height: float) -> Axes:
    """A drawing that is 14 units wide."""
    axes = Figure(figsize=(5.4, 0.4 * height)).add_axes((0, 0, 1, 1), xlim=(-7, 7), ylim=(0, height))
    axes.set_axis_off()
    return axes


def write(axes: Axes, y: float, text: str) -> None:
    axes.text(0, y, text, ha="center", va="center")


def draw_row(axes: Axes, role: str, y: float) -> list[tuple[Point, bool]]:
    """Draws the nodes of a role in the first run. Returns the middle of each, and whether it is honest."""
    nodes = json.loads(Path("runs/first/summary.json").read_text())[f"{role}s"]
    row = [((1.98 * (index - (len(nodes) - 1) / 2), y), node["honest"]) for index, node in enumerate(nodes)]
    for (x, _), is_honest in row:
        colour = {"server": BLUE, "worker": GREEN}[role] if is_honest else RED
        axes.add_patch(FancyBboxPatch((x - 0.72, y - 0.25), 1.44, 0.5, "round,pad=0.17", color=colour, zorder=4))
        axes.text(x, y, role if is_honest else "attacker", color="white", ha="center", va="center", size=11, zorder=5)
    return row


def draw_nodes() -> None:
    axes = canvas(10)
    write(axes, 9.6, "Servers each keep the model, and compare it.")
    write(axes, 0.5, "Each worker trains on data that stay at its site.")
    servers = draw_row(axes, "server", 6.7)
    workers = draw_row(axes, "worker", 1.6)
    style = {"alpha": 0.45, "linewidth": 0.8}
    for (top, is_top_honest), (bottom, is_bottom_honest) in itertools.product(servers, workers):
        colour = GREY if is_top_honest and is_bottom_honest else RED
        axes.plot([top[0], bottom[0]], [top[1] - 0.4, bottom[1] + 0.4], color=colour, **style)
    for (left, is_left_honest), (right, is_right_honest) in itertools.combinations(servers, 2):
        colour = GREY if is_left_honest and is_right_honest else RED
        width = right[0] - left[0]
        centre = left[0] + width / 2, left[1] + 0.4
        axes.add_patch(Arc(centre, width, 0.48 * width, theta2=180, color=colour, **style))
    save(axes, "nodes")


def draw_protocol() -> None:
    """What one node receives in each part of a step."""
    parts = [
        ("1. A worker takes the median of the servers' models.", "server", "median, then a gradient", GREEN),
        ("2. A server aggregates the workers' momentums.", "worker", "robust rule, then an update", BLUE),
        ("3. Every few steps, a server gathers the servers' models.", "server", "widened median", BLUE),
    ]
    axes = canvas(14)
    for number, (title, senders, result, colour) in enumerate(parts):
        top = 13.6 - 4.8 * number
        write(axes, top, title)
        for (x, y), is_honest in draw_row(axes, senders, top - 1):
            arrow = {"arrowstyle": "-|>", "color": GREY if is_honest else RED}
            axes.annotate("", (0.35 * x, top - 2.8), (x, y - 0.4), arrowprops=arrow)
        box = {"boxstyle": "round,pad=0.5", "color": colour}
        axes.text(0, top - 3.3, result, color="white", ha="center", va="center", bbox=box)
    save(axes, "protocol")


def photograph(page: str, name: str, height: int) -> None:
    Path("page.html").write_text(page)
    # Chromium's sandbox does not start as root. The page is our own.
    options = [
        "--headless",
        "--no-sandbox",
        "--hide-scrollbars",
        f"--window-size=1100,{height}",
        "--screenshot=page.png",
    ]
    subprocess.run(["chromium", *options, Path("page.html").resolve().as_uri()], check=True, capture_output=True)
    picture = ImageOps.expand(Image.open("page.png").convert("RGB"), border=1, fill=GREY)
    picture.quantize(128, Image.Quantize.FASTOCTREE).save(PICTURES / f"{name}.png", optimize=True)


def draw_sweep(program: Path) -> None:
    """Follows the guide to sweeps, which prints its table, and keeps the figure that the program draws."""
    guide = (PAGES / "experiments.md").read_text().split("\n## Compare rules in a sweep")[1].partition("\n##")[0]
    clone = Path("sweep")
    shutil.copytree(PAGES.parent / "topologies", clone / "topologies", ignore=shutil.ignore_patterns(".build"))
    os.symlink(PAGES.parent / "Datasets", clone / "Datasets")
    for name, text in re.findall(r"`(topologies/[\w.]+)`:\n\n```\w+\n(.*?)```", guide, re.S):
        (clone / name).write_text(text)
    environment = {**os.environ, "BYZSGD_PYTHON": sys.executable}
    for command in re.findall(r"^(?:\$ )?byzsgd ([^>\n]*)$", guide, re.M):
        subprocess.run([program, *shlex.split(command)], cwd=clone, env=environment, check=True)
    shutil.copyfile(clone / "figures/accuracy.svg", PICTURES / "sweep.svg")


def draw_all() -> None:
    rcParams.update(STYLE)
    for name, curves in CHARTS.items():
        draw_accuracies(name, curves)
    draw_crash()
    draw_nodes()
    draw_protocol()
    photograph(Path("runs/first.html").read_text(), "report", height=600)
    only_timeline = "<style>section:not(#incidents){display:none}</style>"
    photograph(Path("runs/chaos.html").read_text() + only_timeline, "timeline", height=660)


if __name__ == "__main__":
    executable = Path(sys.argv[1]).resolve()
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        make_runs(executable)
        draw_all()
        draw_sweep(executable)
        print(json.dumps({label: [*accuracies(run).values()][-1] for run, label, _ in CHARTS["accuracy"]}))
