"""Logistic regression with scikit-learn, whose arrays have no names."""

import numpy as np
from sklearn.linear_model import SGDClassifier

from trial.data import FEATURES


def initial():
    return {"0": np.zeros((1, FEATURES)), "1": np.zeros(1)}


def train(model, inputs, targets, rate):
    classifier = SGDClassifier("log_loss", learning_rate="constant", eta0=rate, max_iter=1, tol=None, shuffle=False)
    classifier.fit(inputs, targets, coef_init=model["0"], intercept_init=model["1"])
    return {"0": classifier.coef_, "1": classifier.intercept_}


def metrics(model, inputs, targets):
    predictions = (inputs @ model["0"][0] + model["1"] > 0).astype(int)
    return {"predictions": predictions.tolist(), "targets": targets.tolist()}
