"""The tables of Documentation/measurements/papers.md, which come from grids of topologies/grids."""

from statistics import mean, stdev

from runs import grouped, percent, sweep


def cells(grid, axis, labels, only, metric="accuracy"):
    """For these labels of an axis: the mean in percent, with the standard deviation if there are several seeds."""
    _, rows = sweep(grid, only={**only, axis: ",".join(map(str, labels))})
    results = grouped(rows, axis, metric=metric)
    for label in labels:
        values = [100 * value for value in results.get((str(label),), [])]
        yield " ± ".join(f"{statistic(values):.1f}" for statistic in (mean, stdev)[: len(values)])


def code(names):
    return [f"`{name}`" for name in names]


def distributed_momentum():
    """momentum at the workers and at the server (ICLR 2021)"""
    rules = "mda", "median", "multi-krum", "multi-bulyan"
    yield "attack", "f", "momentum at", *code(rules)
    for attack in "little-is-enough", "fall-of-empires":
        for f in 24, 12:
            for place in "worker", "server":
                only = {"attack": attack, "f": f, "momentum": place}
                results = cells("distributed-momentum", "training.aggregation", rules, only, "best_accuracy")
                yield f"`{attack}`", f, place, *results


def resilient_averaging():
    """how much momentum the rules need (ICML 2022)"""
    coefficients = 0, 0.6, 0.9, 0.99, 0.999
    yield "rule", "no momentum", *coefficients[1:]
    for rule in "mda", "trimmed-mean", "median", "geometric-median", "krum", "meamed":
        only = {"attack": "little-is-enough", "training.aggregation": rule, "seed": 1}
        yield f"`{rule}`", *cells("resilient-averaging", "training.momentum.coefficient", coefficients, only)


def fixing_by_mixing():
    """rules without and with nearest-neighbour mixing (AISTATS 2023)"""
    rules = "krum", "median", "trimmed-mean", "geometric-median"
    yield "data", "attack", *code(rules)
    for data, partition in ("Dirichlet 0.1", "dirichlet:alpha=0.1"), ("one or two classes each", "classes:count=1"):
        for attack in "little-is-enough", "fall-of-empires", "sign-flip", "label-flip", "mimic":
            only = {"data.partition": partition, "attack": attack, "seed": 1}
            pairs = [cells("fixing-by-mixing", "rule", [rule, f"nnm, {rule}"], only) for rule in rules]
            yield data, f"`{attack}`", *map(" → ".join, pairs)


def local_steps():
    """whether local steps help attackers (ICML 2024)"""
    counts = 1, 5, 10, 35
    yield "attack", "1 local step", *counts[1:]
    for attack in "none", "little-is-enough", "fall-of-empires", "sign-flip", "label-flip":
        name = attack if attack == "none" else f"`{attack}`"
        yield name, *cells("local-steps", "training.local_steps", counts, {"attack": attack})


def byzsgd_workers():
    """ByzSGD beside plain SGD (PODC 2020)"""
    steps = 50, 100, 200, 500
    yield "training", "workers", "after 50 steps", *steps[1:]
    for workers in 7, 19:
        for training in "plain SGD", "ByzSGD":
            only = {"training": training, "workers": workers}
            yield training, workers, *cells("byzsgd-workers", "training.steps", steps, only)


def byzsgd_gathers():
    """how far a gather pulls the servers together (PODC 2020)"""
    yield "steps between gathers", "after step 199", "after step 200 and its gather"
    for interval in 10, 50, 200:
        _, rows = sweep("byzsgd-gathers", only={"training.gather_every": interval, "training.steps": "199,200"})
        spreads = grouped(rows, "training.steps", metric="model_spread")
        yield interval, *(percent(mean(values)) for values in spreads.values())


TABLES = distributed_momentum, resilient_averaging, fixing_by_mixing, local_steps, byzsgd_workers, byzsgd_gathers
