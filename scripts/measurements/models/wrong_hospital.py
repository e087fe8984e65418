"""The four hospitals of the UCI Heart Disease data. The arguments are a mistake, and the worker that makes it.

Each hospital trains on a random two thirds of its patients.
"""

import sys

import numpy as np
from torch import nn

import byzsgd

HOSPITALS = "cleveland", "hungarian", "switzerland", "va"
AGE = 0
PAIN = 2
PRESSURE = 3
CHOLESTEROL = 4
PULSE = 7
DISEASE = 13
# The other columns are codes, or missing for most patients.
MEASURED = [0, 1, 3, 4, 5, 6, 7, 8, 9]


def changed(column, function):
    return lambda rows: np.where(np.arange(rows.shape[1]) == column, function(rows), rows)


def exchanged(first, second):
    return lambda rows: rows[:, [{first: second, second: first}.get(each, each) for each in range(rows.shape[1])]]


MISTAKES = {
    "none": lambda rows: rows,
    "labels swapped": changed(DISEASE, lambda rows: rows == 0),
    "age in months": changed(AGE, lambda rows: rows * 12),
    "pressure in kPa": changed(PRESSURE, lambda rows: rows / 7.5),
    "age and pulse swapped": exchanged(AGE, PULSE),
    "missing values as -9": lambda rows: np.nan_to_num(rows, nan=-9),
    "missing values as 0": np.nan_to_num,
    "pressure and pulse swapped": exchanged(PRESSURE, PULSE),
}
mistake = MISTAKES[sys.argv[1]]
culprit = int(sys.argv[2])


def read(worker, hospital):
    rows = np.genfromtxt(f"{worker.path}/processed.{hospital}.data", delimiter=",")
    rows[rows[:, CHOLESTEROL] == 0, CHOLESTEROL] = np.nan
    return np.random.default_rng(worker.seed).permutation(rows)[: 2 * len(rows) // 3]


def data(worker):
    """All hospitals scale their measurements alike."""
    pooled = np.concatenate([read(worker, hospital) for hospital in HOSPITALS])[:, MEASURED]
    rows = read(worker, HOSPITALS[worker.index])
    if worker.index == culprit:
        rows = mistake(rows)
    measured = np.nan_to_num((rows[:, MEASURED] - np.nanmean(pooled, axis=0)) / np.nanstd(pooled, axis=0))
    return np.hstack([measured, rows[:, [PAIN]] == [1, 2, 3, 4]]), (rows[:, DISEASE] > 0).astype(int)


byzsgd.train(lambda: nn.Sequential(nn.Linear(13, 16), nn.ReLU(), nn.Linear(16, 2)), nn.CrossEntropyLoss(), data=data)
