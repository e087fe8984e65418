"""Run by compare-peers. Compares results with ByzFL and Flower, and times also with NumPy and PyTorch."""

import functools
import importlib
import importlib.metadata
import importlib.util
import itertools
import json
import logging
import statistics
import sys
import time
import types

import numpy
import torch
from flwr.app import Array, ArrayRecord, MetricRecord, RecordDict
from flwr.serverapp.strategy import FedMedian, FedTrimmedAvg, Krum, MultiKrum

# isort: split
import byzsgd

# ByzFL's aggregators alone: importing the whole package would need torchvision and what draws its figures.
package = types.ModuleType("byzfl")
package.__path__ = importlib.util.find_spec("byzfl").submodule_search_locations
sys.modules["byzfl"] = package
byzfl = importlib.import_module("byzfl.aggregators")

# Flower logs each aggregation.
logging.getLogger("flwr").setLevel(logging.WARNING)

QUICK = "--quick" in sys.argv[1:]


def after(before, rule):
    """ByzFL's rule after one of its pre-aggregations, which may modify their input."""
    return lambda f: lambda vectors: rule(before(f)(vectors.copy()))


class Decoded(Array):
    """An array that Flower's server has already deserialised."""

    def __init__(self, array):
        self.array = array

    def numpy(self):
        return self.array


def flower(strategy):
    """What Flower's `strategy(n, f)` makes of the clients' replies on the server."""

    def reply(vector):
        arrays = ArrayRecord()
        arrays["model"] = Decoded(vector)
        content = RecordDict({"arrays": arrays, "metrics": MetricRecord({"num-examples": 1})})
        return types.SimpleNamespace(content=content, has_error=lambda: False)

    def rule(vectors, f):
        arrays, _ = strategy(len(vectors), f).aggregate_train(1, [reply(vector) for vector in vectors])
        return arrays["model"].numpy()

    return lambda f: functools.partial(rule, f=f)


# Rules that ByzFL defines in the same way: ByzFL's rule for a given f.
BYZFL = {
    "average": lambda f: byzfl.Average(),
    "median": lambda f: byzfl.Median(),
    "trimmed-mean": lambda f: byzfl.TrMean(f=f),
    "meamed": lambda f: byzfl.Meamed(f=f),
    "mda": lambda f: byzfl.MDA(f=f),
    "centered-clipping:radius=1,iterations=3": lambda f: byzfl.CenteredClipping(L=3, tau=1.0),
    '{"rule": "median", "before": ["nnm"]}': after(lambda f: byzfl.NNM(f=f), byzfl.Median()),
    '{"rule": "median", "before": [{"clip": 2}]}': after(lambda f: byzfl.Clipping(c=2.0), byzfl.Median()),
    '{"rule": "median", "before": ["arc"]}': after(lambda f: byzfl.ARC(f=f), byzfl.Median()),
}

# The same for Flower.
FLOWER = {
    "median": flower(lambda n, f: FedMedian()),
    # Flower removes int(beta * n) inputs at each end. f / n could give f - 1 after rounding.
    "trimmed-mean": flower(lambda n, f: FedTrimmedAvg(beta=(f + 0.1) / n)),
    "krum": flower(lambda n, f: Krum(num_malicious_nodes=f)),
    "multi-krum": flower(lambda n, f: MultiKrum(num_malicious_nodes=f, num_nodes_to_select=n - f - 2)),
}

DIFFERENCES = """
Defined differently:
  krum, multi-krum   ByzFL counts the n - f - 1 nearest others and averages n - f inputs. Here both numbers are n - f -
                     2, as in the original paper. Flower counts n - f - 2 others, too, but its MultiKrum averages 1
                     input by default, and weights inputs by their numbers of examples. Compared: Flower with n - f - 2
                     inputs of equal weights, in 64-bit floats. With 32-bit floats, rounding errors in Flower's
                     distances can change its choice if the inputs differ by a thousandth or less.
  trimmed-mean       Flower has a fraction beta instead of f, and removes beta * n inputs at each end, rounded down. Its
                     default of 0.2 removes none of 4 inputs. Compared: a beta that removes f.
  caf, smea          ByzFL approximates the largest eigenvalue by one step of power iteration from a random vector. Here
                     it is exact. Compared: the covariance of the inputs that smea selects has no larger eigenvalue than
                     with ByzFL.
  geometric-median   ByzFL's default is 3 steps from zero with a smoothing of 0.1; here up to 100 from the median.
                     Compared: the sum of distances is at most 0.2 % above that of ByzFL after 3000 steps with a
                     smoothing of 1e-9.
  bucketing          Each library draws its own permutation.
  cge, phocas, bulyan  Not compared.
"""


def ours(rule, f):
    """The rule of byzsgd for a given f."""
    return functools.partial(byzsgd.aggregate, rule=json.loads(rule) if rule.startswith("{") else rule, f=f)


def label(rule):
    """As in a topology."""
    return rule.replace('"', "")


def drawn(generator, shape):
    """Normal deviates around a common offset."""
    return (generator.standard_normal(shape) + generator.standard_normal(shape[-1])).astype("float32")


def largest_error(rule, theirs, margin, cases):
    """The largest difference relative to the largest input, for all n from 3 to 13 and all f with n >= 2f + margin."""
    generator = numpy.random.default_rng(1)
    worst = 0.0
    compared = 0
    for n, d in itertools.product(range(3, 14), (2, 5)):
        for f in range((n - margin) // 2 + 1):
            vectors = drawn(generator, (cases, n, d))
            results = map(ours(rule, f), vectors)
            for case, result in zip(vectors.astype("float64"), results):
                expected = theirs(f)(case)
                # numpy.maximum returns NaN if one argument is NaN.
                worst = numpy.maximum(worst, numpy.abs(result - expected).max() / numpy.abs(case).max())
                compared += 1
    return worst, compared


def smallest_eigenvalue_excess(cases):
    """The largest eigenvalue of the covariance of the inputs that smea selects, minus that with ByzFL.

    Returns the maximum over all cases.
    """
    generator = numpy.random.default_rng(2)
    n = 7
    f = 2
    d = 4
    vectors = drawn(generator, (cases, n, d))
    worst = -numpy.inf
    for case, result in zip(vectors.astype("float64"), map(ours("smea", f), vectors)):

        def eigenvalue(aggregate, case=case):
            subsets = [list(s) for s in itertools.combinations(range(n), n - f)]
            nearest = min(subsets, key=lambda s: numpy.abs(case[s].mean(axis=0) - aggregate).max())
            return numpy.linalg.eigvalsh(numpy.cov(case[nearest].T, bias=True))[-1]

        worst = numpy.maximum(worst, eigenvalue(result) - eigenvalue(byzfl.SMEA(f=f)(case)))
    return worst


def largest_distance_excess(cases):
    """The relative excess of our geometric median's sum of distances over that of ByzFL after many steps.

    Returns the maximum over all cases.
    """
    generator = numpy.random.default_rng(4)
    worst = -numpy.inf
    for n, d in itertools.product(range(3, 14), (2, 5)):
        vectors = drawn(generator, (cases, n, d))
        for case, result in zip(vectors.astype("float64"), map(ours("geometric-median", 0), vectors)):
            mine, theirs = (
                numpy.linalg.norm(case - point, axis=1).sum()
                for point in (result, byzfl.GeometricMedian(nu=1e-9, T=3000)(case))
            )
            worst = numpy.maximum(worst, mine / theirs - 1)
    return worst


def agreement(cases):
    print("Results compared with other libraries: the largest difference relative to the largest input\n")
    failed = False
    pairs = [("ByzFL", *pair) for pair in BYZFL.items()] + [("Flower", *pair) for pair in FLOWER.items()]
    for library, rule, theirs in pairs:
        error, compared = largest_error(rule, theirs, 3 if "krum" in rule else 1, cases)
        # The precision of 32-bit floats.
        failed |= not error <= 1e-6
        name = f"{label(rule)}, {library}"
        print(f"  {name:50} {error:8.1e} in {compared} cases{'' if error <= 1e-6 else '   DIFFERS'}", flush=True)
    for name, excess, limit in (
        ("smea: eigenvalue above ByzFL's, at most", smallest_eigenvalue_excess(cases), 1e-5),
        ("geometric-median: distances above ByzFL's", largest_distance_excess(cases), 2e-3),
    ):
        failed |= not excess <= limit
        print(f"  {name:50} {excess:8.1e}{'' if excess <= limit else '   DIFFERS'}", flush=True)
    print(DIFFERENCES)
    return not failed


def seconds_of(function, budget):
    """The median time of a call, measured for `budget` seconds and at least three calls."""
    function()
    times = []
    while sum(times) < budget or len(times) < 3:
        start = time.perf_counter()
        function()
        times.append(time.perf_counter() - start)
    return statistics.median(times)


def numpy_trimmed_mean(vectors, f):
    return numpy.sort(vectors, axis=0)[f : len(vectors) - f].mean(axis=0)


def torch_trimmed_mean(vectors, f):
    return torch.sort(vectors, dim=0)[0][f : len(vectors) - f].mean(dim=0)


def torch_median(vectors):
    middle = torch.sort(vectors, dim=0)[0]
    return (middle[(len(vectors) - 1) // 2] + middle[len(vectors) // 2]) / 2


def peers(rule, f, x, tensor):
    """Functions that compute the same with NumPy, PyTorch, ByzFL and Flower; None if there is none."""
    of_numpy = {
        "average": lambda: x.mean(axis=0),
        "median": lambda: numpy.median(x, axis=0),
        "trimmed-mean": lambda: numpy_trimmed_mean(x, f),
        "mda": lambda: x @ x.T,
    }
    of_torch = {
        "average": lambda: tensor.mean(dim=0),
        "median": lambda: torch_median(tensor),
        "trimmed-mean": lambda: torch_trimmed_mean(tensor, f),
        "mda": lambda: tensor @ tensor.T,
    }
    of_byzfl = {
        "average": byzfl.Average(),
        "median": byzfl.Median(),
        "trimmed-mean": byzfl.TrMean(f=f),
        "meamed": byzfl.Meamed(f=f),
        "mda": byzfl.MDA(f=f),
        "krum": byzfl.Krum(f=f),
        "multi-krum": byzfl.MultiKrum(f=f),
        "geometric-median": byzfl.GeometricMedian(),
        "centered-clipping": byzfl.CenteredClipping(),
        '{"rule": "average", "before": ["nnm"]}': after(lambda f: byzfl.NNM(f=f), byzfl.Average())(f),
        '{"rule": "average", "before": ["arc"]}': after(lambda f: byzfl.ARC(f=f), byzfl.Average())(f),
    }
    of_flower = {name: theirs(f) for name, theirs in FLOWER.items()}
    on_x = [theirs and functools.partial(theirs, x) for theirs in (of_byzfl.get(rule), of_flower.get(rule))]
    return of_numpy.get(rule), of_torch.get(rule), *on_x


def times(sizes, budget, rounds):
    print("Ours in milliseconds; for the others, how many times as long they take\n")
    print("| | n, f, d | ours | NumPy | PyTorch | ByzFL | Flower |\n| --- | --- | --- | --- | --- | --- | --- |")
    for n, f, d, rules in sizes:
        x = drawn(numpy.random.default_rng(3), (n, d))
        tensor = torch.from_numpy(x)
        for rule in rules:
            functions = functools.partial(ours(rule, f), x), *peers(rule, f, x, tensor)
            samples = [[] for _ in functions]
            # In turn, so that whatever else the machine does meets all of them.
            for _ in range(rounds):
                for sample, function in zip(samples, functions):
                    if function:
                        sample.append(seconds_of(function, budget))
            mine, *others = (statistics.median(sample) if sample else None for sample in samples)
            ratios = (f"{other / mine:.{1 if other < 10 * mine else 0}f}" if other else "" for other in others)
            print(f"| {label(rule)} | {n}, {f}, {d:,} | {1e3 * mine:.2f} | {' | '.join(ratios)} |", flush=True)


def main():
    versions = ", ".join(f"{name} {importlib.metadata.version(name)}" for name in ("numpy", "torch", "byzfl", "flwr"))
    print(f"Peers: {versions}\n")
    is_alike = agreement(5 if QUICK else 40)
    coordinatewise = ["average", "median", "trimmed-mean", "mda"]
    everything = coordinatewise + [
        "meamed",
        "krum",
        "multi-krum",
        "geometric-median",
        "centered-clipping",
        '{"rule": "average", "before": ["nnm"]}',
        '{"rule": "average", "before": ["arc"]}',
    ]
    large = 50_000 if QUICK else 1_000_000
    sizes = [(15, 5, 79_510, everything)]
    sizes += [(n, f, large, coordinatewise) for n, f in ((5, 1), (7, 2), (11, 3), (15, 5))]
    times(sizes, *((0.02, 1) if QUICK else (0.3, 3)))
    return 0 if is_alike else 1


sys.exit(main())
