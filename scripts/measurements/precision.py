"""The tables of Documentation/measurements/precision.md."""

import json
from statistics import median

from runs import (
    BALANCED,
    MNIST,
    ONE_SERVER,
    PROGRAM,
    SEEDS,
    accuracy,
    attacking,
    dirichlet,
    fields,
    in_parallel,
    megabytes_per_step,
    output,
    own,
    percent,
    simulate,
    work,
)

PRECISIONS = "float32", "int8", "int4", "int2"
COLUMNS = [f"`{precision}`" for precision in PRECISIONS]
SKEWED = MNIST + dirichlet(0.3) + BALANCED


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


def precision_attacks():
    """attacks on the rounding, and on the chain of increments"""
    yield "attacks", *COLUMNS
    yield "`resonant-growth`", *accuracies(variants(SKEWED + attacking("resonant-growth")), [1])
    steered = variants(SKEWED + attacking("resonant-growth:rounding=8"))[1:]
    yield "the same with `rounding=8`", "", *accuracies(steered, [1])
    chain = MNIST + attacking("greedy:times=1", "false-increments")
    yield "`false-increments`: accuracy", *accuracies(variants(chain), [1])
    yield "`false-increments`: bytes per step", *megabytes(chain)


def precision_cost():
    """CPU time and memory of real processes in each precision"""
    path = work() / "encrypted.yaml"
    path.unlink(missing_ok=True)
    output(PROGRAM, "init", "--host=127.0.0.1", "--workers=7", f"--output={path}")
    output(PROGRAM, "keys", path)

    def job(dimension):
        model = f"model={{analytic: quadratic, noise: 1, dimension: {dimension}}}"
        training = "training={steps: 12, batch: 1, gather_every: 10}"
        waits = "quorum={grace_share: 10, start_grace_ms: 60000, delta_ms: 60000}"
        return [path, *fields(model, "data=null", training, waits)]

    def launch(job):
        return json.loads(output(PROGRAM, "launch", *job, "--json", "--quiet"))

    def memory(summary):
        return summary["memory"]["server"]["proportional_bytes"] / 1e6

    yield "cost", *COLUMNS
    by_precision = list(zip(*[[launch(each) for each in variants(job(3_000_000))] for _ in range(3)]))
    seconds = [median(sum(run["cpu_seconds_per_step"]["all"].values()) for run in runs) for runs in by_precision]
    yield "CPU time per step, of all nodes", *ratios("s", seconds)
    without_vectors = memory(launch(job(10)))
    vectors = [median(map(memory, runs)) - without_vectors for runs in by_precision]
    yield "a server's memory for vectors", *ratios("MB", vectors)


TABLES = traffic, precision_accuracy, precision_scales, precision_attacks, precision_cost
