"""Logistic regression on each hospital's own patients, with features that all hospitals scale in the same way."""

import csv
import functools
import re

import numpy as np

import byzsgd

COLUMNS = ["age", "pressure", "marker"]
# Each hospital keeps this many patients for validation, and as many for its servers, whose metrics partners may see.
HELD_OUT = 400


@functools.cache
def read(path):
    """The patients for validation, for tests and for training. The last column is 1 for an ill one."""
    # A spreadsheet may save a byte order mark, semicolons with decimal commas, empty rows, and another order.
    with open(f"{path}/patients.csv", encoding="utf-8-sig", newline="") as file:
        lines = [line for line in file if line.strip(",; \t\r\n")]
    if len(lines) < 2:
        raise ValueError("patients.csv has no patients")
    separator = max(",;\t", key=lines[0].count)
    header, *rows = csv.reader(lines, delimiter=separator, skipinitialspace=True)
    names = [name.strip().lower() for name in header]
    if lacking := [name for name in [*COLUMNS, "ill"] if names.count(name) != 1]:
        raise ValueError(f"the first row of patients.csv must name each of {lacking} once, and is {header}")
    if uneven := [row for row in rows if len(row) != len(names)]:
        raise ValueError(f"patients.csv has {len(names)} columns, and a row with {len(uneven[0])} cells")
    cells = np.array(rows)[:, [names.index(name) for name in [*COLUMNS, "ill"]]]
    marked = [cell for cell in cells.flat if {",", "."} & set(cell)] if separator != "," else []
    is_ambiguous = marked and all(re.fullmatch(r"-?[1-9]\d{0,2}[.,]\d{3}", cell) for cell in marked)
    if is_ambiguous or {",", "."} <= set("".join(marked)):
        raise ValueError("the numbers in patients.csv may have thousands separators; save them without")
    numbers = np.asarray_chkfinite((cells if separator == "," else np.char.replace(cells, ",", ".")).astype(float))
    return np.split(numbers, [HELD_OUT, 2 * HELD_OUT])


def apply(model, patients):
    """The scaled features, the probability of illness, and the loss for each patient."""
    features = (patients[:, :-1] - model["mean"]) / model["deviation"]
    scores = features @ model["weight"] + model["bias"]
    return features, np.exp(-np.logaddexp(0, -scores)), np.logaddexp(0, scores) - patients[:, -1] * scores


trained = {"weight": np.zeros(len(COLUMNS)), "bias": np.zeros(())}
scaling = {"mean": np.zeros(len(COLUMNS)), "deviation": np.ones(len(COLUMNS))}
for task in byzsgd.tasks(trained, statistics=scaling, columns=COLUMNS, classes=["healthy", "ill"]):
    model = dict(task.parameters)
    held_out, tests, training = read((task.worker or task.server).path)
    if task.server:
        _, risks, losses = apply(model, tests)
        task.answer(losses.mean(), np.mean((risks > 0.5) == tests[:, -1]))
        continue
    if task.validates:
        _, risks, losses = apply(model, held_out)
        predictions = (risks > 0.5).astype(int)
        task.validated(losses.mean(), predictions=predictions, targets=held_out[:, -1].astype(int), losses=losses)

    # Servers take the median of what workers send for a statistic. Later steps send that median back, so it stays.
    if task.step == 0:
        model["mean"] = training[:, :-1].mean(0)
        model["deviation"] = training[:, :-1].std(0)
    task.gradient["mean"] = model["mean"]
    task.gradient["deviation"] = model["deviation"]

    batch = task.random.choice(training, task.batch)
    features, risks, losses = apply(model, batch)
    errors = risks - batch[:, -1]
    task.gradient["weight"] = errors @ features / len(batch)
    task.gradient["bias"] = errors.mean()
    task.answer(losses.mean())
