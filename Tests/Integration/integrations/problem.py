"""A linear model that five clients learn, of which the last one is an attacker."""

import os
import re

import numpy as np

WEIGHTS = np.linspace(-1, 1, 8, dtype=np.float32)
CLIENTS = 5
ATTACKER = 5


def train(weights, client):
    """What a client, from 1 to 5, sends after it has trained the weights."""
    x = np.random.default_rng(client).normal(size=(64, len(WEIGHTS))).astype(np.float32)
    for _ in range(20):
        weights = weights - 0.1 * x.T @ (x @ (weights - WEIGHTS)) / len(x)
    return -100 * weights if client == ATTACKER else weights


def distance(weights):
    """How far the weights are from those that the clients learn.

    It is 1.9 before the first round, and less than 0.05 after three.
    """
    return float(np.linalg.norm(weights - WEIGHTS))


def guide(text):
    """The code in the guide that contains the text."""
    root = f"{os.path.dirname(os.path.abspath(__file__))}/../../.."
    with open(f"{root}/Documentation/flower.md") as page:
        (code,) = (block for block in re.findall("```[a-z]+\n(.*?)```", page.read(), re.DOTALL) if text in block)
    return code
