"""Compares the results of `byzsgd.aggregate` with those of ByzFL and Flower."""

import itertools
import logging
import sys
import types

import numpy as np
from byzfl_parts import byzfl_module
from flwr.app import ArrayRecord, MetricRecord, RecordDict
from flwr.serverapp.strategy import FedMedian, FedTrimmedAvg, Krum, MultiKrum
from pages import ROOT

CASES = 10


def in_flower(strategy, vectors):
    """What a strategy makes of the clients' replies on the server."""

    def reply(vector):
        content = RecordDict({"arrays": ArrayRecord([vector]), "metrics": MetricRecord({"num-examples": 1})})
        return types.SimpleNamespace(content=content, has_error=lambda: False)

    arrays, _ = strategy.aggregate_train(1, list(map(reply, vectors)))
    return arrays.to_numpy_ndarrays()[0]


def counterparts():
    """Each of our rules that another library defines alike: its name, the rule, the library, and its function."""
    byzfl = byzfl_module("aggregators")
    yield "`average`", "average", "ByzFL", lambda x, f: byzfl.Average()(x)
    yield "`median`", "median", "ByzFL", lambda x, f: byzfl.Median()(x)
    yield "`trimmed-mean`", "trimmed-mean", "ByzFL", lambda x, f: byzfl.TrMean(f=f)(x)
    yield "`meamed`", "meamed", "ByzFL", lambda x, f: byzfl.Meamed(f=f)(x)
    yield "`mda`", "mda", "ByzFL", lambda x, f: byzfl.MDA(f=f)(x)
    clipping = "centered-clipping:radius=1,iterations=3"
    yield "`centered-clipping`", clipping, "ByzFL", lambda x, f: byzfl.CenteredClipping(L=3, tau=1.0)(x)
    for name, before, theirs in (
        ("nnm", "nnm", lambda f: byzfl.NNM(f=f)),
        ("clip", {"clip": 2}, lambda f: byzfl.Clipping(c=2.0)),
        ("arc", "arc", lambda f: byzfl.ARC(f=f)),
    ):
        rule = {"rule": "median", "before": [before]}
        yield f"`median` after `{name}`", rule, "ByzFL", lambda x, f: byzfl.Median()(theirs(f)(x))
    yield "`median`", "median", "Flower", lambda x, f: in_flower(FedMedian(), x)
    # Flower removes int(beta * n) inputs at each end. f / n could give f - 1 after rounding.
    yield "`trimmed-mean`", "trimmed-mean", "Flower", lambda x, f: in_flower(FedTrimmedAvg(beta=(f + 0.1) / len(x)), x)
    yield "`krum`", "krum", "Flower", lambda x, f: in_flower(Krum(num_malicious_nodes=f), x)

    def multi_krum(x, f):
        return in_flower(MultiKrum(num_malicious_nodes=f, num_nodes_to_select=len(x) - f - 2), x)

    yield "`multi-krum`", "multi-krum", "Flower", multi_krum


def other_libraries():
    """the results of the rules beside those of ByzFL and Flower"""
    sys.path.append(str(ROOT / "Sources/Python"))
    import byzsgd

    # Flower logs each aggregation.
    logging.getLogger("flwr").setLevel(logging.WARNING)
    yield "rule", "library", "cases", "largest difference"
    for name, rule, library, theirs in counterparts():
        random = np.random.default_rng(1)
        margin = 3 if "krum" in name else 1
        errors = []
        for count, dimension, _ in itertools.product(range(3, 14), (2, 5), range(CASES)):
            for f in range((count - margin) // 2 + 1):
                vectors = np.float32(random.standard_normal((count, dimension)) + random.standard_normal(dimension))
                difference = byzsgd.aggregate(vectors, rule=rule, f=f) - theirs(np.float64(vectors), f)
                errors.append(np.abs(difference).max() / np.abs(vectors).max())
        yield name, library, len(errors), f"{np.max(errors):.0e}"


TABLES = (other_libraries,)
