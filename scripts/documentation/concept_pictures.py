"""Draws the figures of the concept pages, in the style of pictures.py. They need no run.

Only the inputs of each example are given here. Its results are computed, and the pages repeat them.
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections.abc import Callable, Sequence

from matplotlib import rcParams
from matplotlib.axes import Axes
from matplotlib.figure import Figure
from matplotlib.patches import FancyBboxPatch
from pictures import BLUE, GREEN, GREY, ORANGE, RED, STYLE, Point, canvas, chart, save, write


def draw_box(axes: Axes, middle: Point, text: str, colour: str, *, is_filled: bool = True) -> None:
    x, y = middle
    outline = "-" if is_filled else "--"
    corner = (x - 0.6, y - 0.25)
    axes.add_patch(FancyBboxPatch(corner, 1.2, 0.5, "round,pad=0.17", color=colour, fill=is_filled, linestyle=outline))
    axes.text(x, y, text, color="white" if is_filled else colour, ha="center", va="center")


def draw_quorum(axes: Axes, top: float, honest: Sequence[float]) -> None:
    """What the first of the ascending `honest` values gathers, if an attacker echoes it and the last one is late."""
    own, *others, late = honest
    quorum = [(own, "attacker", RED), (own, "its own", GREEN), *((value, "honest", BLUE) for value in others)]
    columns = [-5.6 + 2.3 * index for index in range(len(quorum))]
    write(axes, top, f"{len(honest) + 1} servers: a quorum has {len(quorum)} values")
    for x, (value, sender, colour) in zip(columns, quorum):
        axes.text(x, top - 1.2, sender, color=colour, ha="center")
        draw_box(axes, (x, top - 1.9), f"{value:g}", colour)
    axes.text(5, top - 1.2, "honest, too late", ha="center")
    draw_box(axes, (5, top - 1.9), f"{late:g}", GREY, is_filled=False)

    left = statistics.median_low(columns) - 0.8
    right = statistics.median_high(columns) + 0.8
    axes.plot([left, left, right, right], [top - 2.5, top - 2.75, top - 2.75, top - 2.5], color=GREEN, linewidth=2)
    median = statistics.median(value for value, _, _ in quorum)
    outcome = "stays where it is" if median == own else "moves to the others"
    axes.text(left, top - 3.5, f"median {median:g}: the server {outcome}", color=GREEN)


def draw_quorums() -> None:
    axes = canvas(9.4)
    draw_quorum(axes, top=9, honest=[0, 6, 12])
    draw_quorum(axes, top=3.8, honest=[0, 4, 8, 12])
    save(axes, "quorums")


def widened_median(values: Sequence[float], f: int = 1) -> float:
    """As in Sources/Core/ByzAggregation/WidenedMedian.swift, for more than 2f values."""
    dropped = max(f, (len(values) - 1) // 2 - f)
    return statistics.mean(sorted(values)[dropped : len(values) - dropped])


def gather(honest: Sequence[float], combine: Callable[[Sequence[float]], float]) -> list[float]:
    """The servers' new values if each hears all, and an attacker pulls each away from the middle."""
    middle = statistics.mean(honest)
    return [combine([*honest, math.copysign(100, value - middle)]) for value in honest]


def draw_gathers(axes: Axes, title: str, combine: Callable[[Sequence[float]], float]) -> None:
    history = [[0.0, 0.0, 3.0, 3.0]]
    for _ in range(3):
        history.append(gather(history[-1], combine))
    axes.plot(
        [max(values) for values in history], "-o", color=BLUE, label="two servers, to which an attacker sends 100"
    )
    axes.plot([min(values) for values in history], "--s", color=ORANGE, label="two servers, to which it sends -100")
    axes.set(xlabel="gathers so far", xticks=range(len(history)), yticks=range(4))
    axes.set_title(title, size=12)
    axes.grid(axis="y", color=GREY, alpha=0.2)


def draw_gather() -> None:
    left, right = Figure(figsize=(6.4, 2.7)).subplots(ncols=2, sharey=True)
    draw_gathers(left, "plain median", statistics.median)
    draw_gathers(right, "widened median", widened_median)
    left.set(ylabel="value of one parameter")
    left.legend(loc="lower left", bbox_to_anchor=(-0.1, 1.14), labelcolor="linecolor")
    save(left, "gather")


def furthest_pair(points: Sequence[Point]) -> tuple[Point, Point]:
    return max(itertools.combinations(points, 2), key=lambda pair: math.dist(*pair))


def mean(points: Sequence[Point]) -> Point:
    return statistics.mean(x for x, _ in points), statistics.mean(y for _, y in points)


def draw_mda() -> None:
    honest = [(0.0, 1.0), (2.0, 3.6), (2.2, 0.6), (3.8, 4.0), (4.0, 0.2)]
    forged = [(5.6, 1.6), (15.0, 5.5)]
    subsets = itertools.combinations(honest + forged, len(honest))
    selected = min(subsets, key=lambda subset: math.dist(*furthest_pair(subset)))

    axes = Figure(figsize=(7, 3.2)).subplots()
    axes.set(aspect="equal", xlabel="first coordinate", ylabel="second coordinate", xticks=[], yticks=[])
    axes.margins(y=0.12)
    axes.plot(*zip(*honest), "o", color=BLUE, markersize=8, label="honest momentum")
    axes.plot(*zip(*forged), "X", color=RED, markersize=9, label="forged momentum")
    axes.plot(*zip(*selected), "o", color=GREEN, markersize=17, fillstyle="none", label="selected by MDA")
    axes.plot(*zip(*furthest_pair(selected)), ":", color=GREEN, zorder=1, label="diameter of the selected")
    axes.plot(*mean(honest), "+", color=BLUE, markersize=12, markeredgewidth=2, label="mean of the honest")
    axes.plot(*mean(selected), "*", color=GREEN, markersize=14, label="MDA: mean of the selected")
    axes.plot(*mean(honest + forged), "D", color=ORANGE, markersize=7, label="mean of all")
    axes.legend(loc="lower left", bbox_to_anchor=(-0.06, 1), ncols=2, columnspacing=1, labelcolor="linecolor")
    save(axes, "mda")


def draw_generation() -> None:
    """A sketch, whose unit of time is a step."""
    interval = 100
    crash = 270
    last = 400
    common = crash - crash % interval
    resumed_at = crash + 170
    delay = resumed_at - common

    axes = chart("time", "training step")
    axes.figure.set_size_inches(6.8, 3.4)
    axes.plot([0, crash], [0, crash], color=BLUE, linewidth=2)
    axes.plot([crash, resumed_at, resumed_at], [crash, crash, common], ":", color=GREY, linewidth=2)
    axes.plot([resumed_at, last + delay], [common, last], color=GREEN, linewidth=2)
    axes.plot(crash, crash, "X", color=RED, markersize=11)
    for step in range(interval, last + 1, interval):
        time, colour = (step, BLUE) if step <= crash else (step + delay, GREEN)
        axes.plot(time, step, "s", color=colour, markersize=8)
    axes.text(interval + 15, interval - 25, "checkpoint", color=BLUE)
    axes.text(crash - 20, crash, "three of five\nservers restart", color=RED, ha="right", va="center")
    axes.text((crash + resumed_at) / 2, crash + 15, "no quorum:\nservers vote", ha="center", va="bottom")
    axes.text(resumed_at + 10, common - 15, f"all continue\nfrom step {common}", color=GREEN, va="top")
    for number, (start, end, colour) in enumerate([(0, resumed_at, BLUE), (resumed_at, last + delay + 20, GREEN)]):
        axes.axvspan(start, end, color=colour, alpha=0.08, linewidth=0)
        axes.text((start + end) / 2, last + 35, f"generation {number}", color=colour, ha="center")
    axes.set(xlim=(0, end), ylim=(0, last + 20), xticks=[], yticks=range(0, last + 1, interval))
    axes.grid(visible=False)
    save(axes, "generation")


if __name__ == "__main__":
    rcParams.update(STYLE)
    draw_quorums()
    draw_gather()
    draw_mda()
    draw_generation()
