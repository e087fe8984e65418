"""MNIST with 100 public examples from a proposer who may lie. Their file says which of them get the wrong label."""

import json
from pathlib import Path

import mnist
import numpy as np


def public(path):
    proposal = json.loads(Path(path).read_text())
    images, labels = mnist.read(proposal["directory"], "train")
    # A row for each class.
    chosen = np.stack([np.flatnonzero(labels == label)[:10] for label in range(10)])
    claimed = labels[chosen]
    claimed[proposal["classes"], : proposal["count"]] += 1
    return mnist.normalised(images[chosen.ravel()]), claimed.ravel() % 10


mnist.train(mnist.network, public=public)
