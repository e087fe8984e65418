"""Logistic regression. `counts` has a row for each sentence and a column for each word, and `labels` are 1 or -1."""

import numpy as np


def gradient(weights, counts, labels):
    return -(labels / (1 + np.exp(labels * (counts @ weights)))) @ counts / len(labels)


def measure(weights, counts, labels):
    margins = labels * (counts @ weights)
    return {"loss": np.logaddexp(0, -margins).mean(), "accuracy": (margins > 0).mean()}
