"""The rule of FedAvg, for a run in which all workers arrive. The variable SIZES has their numbers of examples."""

import json
import os

import numpy as np


def mean(vectors, f):
    sizes = np.float32(json.loads(os.environ["SIZES"]))
    return (sizes / sizes.sum()) @ vectors
