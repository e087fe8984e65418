"""Logistic regression with NumPy alone, in 64 bits."""

import numpy as np

from trial.data import FEATURES


def initial():
    return {"weight": np.zeros(FEATURES), "bias": np.zeros(1)}


def chances(model, inputs):
    return 1 / (1 + np.exp(-(inputs @ model["weight"] + model["bias"])))


def train(model, inputs, targets, rate):
    for _ in range(5):
        error = chances(model, inputs) - targets
        model = {
            "weight": model["weight"] - rate * error @ inputs / len(error),
            "bias": model["bias"] - rate * error.mean(),
        }
    return model


def metrics(model, inputs, targets):
    return {"eval_acc": float(((chances(model, inputs) > 0.5) == targets).mean())}
