"""The tables on the precision of updates."""

from runs import (
    MNIST,
    ONE_SERVER,
    SEEDS,
    accuracy,
    attacking,
    dirichlet,
    fields,
    in_parallel,
    megabytes_per_step,
    own,
    percent,
    simulate,
)

PRECISIONS = "float32", "int8", "int4", "int2"
COLUMNS = [f"`{precision}`" for precision in PRECISIONS]


def variants(job):
    return [job + fields(f"training.precision={precision}") for precision in PRECISIONS]


def ratios(unit, values):
    return f"{values[0]:.3g} {unit}", *(f"{value:.3g} {unit} ({value / values[0]:.2f})" for value in values[1:])


def megabytes(job):
    return ratios("MB", [megabytes_per_step(summary) for summary in in_parallel(simulate, variants(job))])


def accuracies(jobs, seeds=(1, 2, 3)):
    return [percent(accuracy(job, seeds), 2) for job in jobs]


def traffic():
    """the bytes and the simulated time of the main job in each precision"""
    yield "traffic", *COLUMNS
    yield "bytes per step", *megabytes(MNIST)
    cut = fields("simulation.cuts=[{nodes: [worker-0], from_ms: 300, to_ms: 400}]")
    yield "the same with attackers and an outage", *megabytes(MNIST + attacking("greedy:times=1", "reversed") + cut)
    slow = in_parallel(simulate, variants(MNIST[:1] + fields("simulation.mbit_per_s=20")))
    yield "simulated time at 20 Mbit/s", *ratios("s", [summary["seconds"] for summary in slow])


def precision_accuracy():
    """the accuracy of the README's rows in each precision"""
    rows = [
        ("IID", MNIST, "lock-out"),
        ("label skew", MNIST + dirichlet(0.3), "lock-out"),
        ("strong label skew", MNIST + dirichlet(0.1), "lock-out + false-shares"),
    ]
    yield "accuracy", *COLUMNS
    for name, job, attack in rows:
        yield name, *accuracies(variants(job), SEEDS)
        yield f"{name}, `{attack}`", *accuracies(variants(job + attacking(attack)), SEEDS)


def precision_scales():
    """the accuracy of models whose gradients differ much in scale, with Adam at the servers"""
    yield "accuracy", *COLUMNS
    for name, kind, rate in ("an embedding of 200,000 rows", "embedding", 0.1), ("one unscaled input", "wide", 0.001):
        adam = "{form: adam, at: server, tau: 1.0e-8}"
        training = f"training={{steps: 150, batch: 256, learning_rate: {rate}, momentum: {adam}, evaluate_every: 150}}"
        yield name, *accuracies(variants(own("scales", arguments=[kind]) + ONE_SERVER + fields(training)), SEEDS)


TABLES = traffic, precision_accuracy, precision_scales
