"""The tables of times and memory."""

import contextlib
import json
import os
import re
import sys
import tempfile
from statistics import median

import psutil
from pages import ROOT
from runs import PROGRAM, QUADRATIC, Failure, fields, output, work

HERE = ROOT / "scripts/measurements"
# The table has the medians of so many runs of each system.
ROUND_TIME_RUNS = 3


def bench(*arguments):
    return json.loads(output(PROGRAM.with_name("byzsgd-bench"), *arguments, "--json", "--quiet"))["rows"]


def usage(*command, **variables):
    """The CPU seconds of a command with all its descendants, and their peak memory in bytes.

    Each shared page is divided among the processes that use it.
    """
    seconds = {}
    peak = 0
    with tempfile.TemporaryDirectory(dir=work()) as directory, tempfile.TemporaryFile("w+") as log:
        process = psutil.Popen(command, cwd=directory, env={**os.environ, **variables}, stdout=log, stderr=log)
        while process.poll() is None:
            memory = 0
            for each in [process, *process.children(recursive=True)]:
                with contextlib.suppress(psutil.Error):
                    seconds[each] = sum(each.cpu_times()[:2])
                    memory += each.memory_full_info().pss
            peak = max(peak, memory)
            with contextlib.suppress(psutil.TimeoutExpired):
                process.wait(0.2)
        log.seek(0)
        if process.returncode:
            raise Failure(f"{command} ended with status {process.returncode}:\n{log.read()[-4000:]}")
    return sum(seconds.values()), peak


def round_costs(run):
    """The seconds, the CPU seconds and the busiest site's megabytes of a round."""
    samples = run["samples"]
    seconds = [later["time"] - earlier["time"] for earlier, later in zip(samples, samples[1:])]
    cpu = (samples[-1]["cpu"] - samples[0]["cpu"]) / len(seconds)
    sent = max(last - first for first, last in zip(samples[0]["sent"], samples[-1]["sent"])) / len(seconds)
    return median(seconds), cpu, sent / 1e6


def round_time():
    """a round of a ResNet-18 on links of 100 Mbit/s, beside Flower; needs root"""
    labels = {"flower": "Flower", "default": "ByzSGD, by default", "int2": "ByzSGD, `int2`"}

    def runs(rounds):
        lines = output(HERE / "round-time", rounds, *list(labels) * ROUND_TIME_RUNS).splitlines()
        return map(json.loads, lines)

    measured = {name: [] for name in labels}
    for long, short in zip(runs(8), runs(5)):
        measured[long["name"]].append([*round_costs(long), short["seconds"]])
    costs = {name: [*map(median, zip(*rows))] for name, rows in measured.items()}
    yield "system", "a round, s", "its CPU time at all sites, s", "sent by the busiest site, MB", "five rounds, s"
    yield labels.pop("flower"), *(f"{cost:.3g}" for cost in costs["flower"])
    for name, label in labels.items():
        yield label, *(f"{cost:.3g} ({cost / theirs:.2f})" for cost, theirs in zip(costs[name], costs["flower"]))


def flower_simulation():
    """the cost of the example app, beside Flower's own simulation"""
    example = ROOT / "topologies/examples/flower"
    short = 2
    long = 22

    def flower(rounds):
        return usage(sys.executable, HERE / "flower_simulation.py", str(rounds), PYTHONPATH=example / "flower-app")

    def ours(command):
        rounds_field = "model.run_config.num-server-rounds"
        return lambda rounds: usage(PROGRAM, command, example / "flower.yaml", *fields(f"{rounds_field}={rounds}"))

    def costs(system):
        """A round's time is from the difference between a long and a short run."""
        short_seconds, _ = system(short)
        long_seconds, memory = system(long)
        per_round = (long_seconds - short_seconds) / (long - short)
        return per_round, short_seconds - short * per_round, memory

    systems = {
        "Flower 1.42, simulation with Ray": flower,
        "`byzsgd simulate`": ours("simulate"),
        "`byzsgd launch`": ours("launch"),
    }
    yield "system", "CPU time per round", "CPU time to start", "peak memory"
    # Python compiles the modules in the first run.
    flower(1)
    repetitions = [[costs(system) for system in systems.values()] for _ in range(3)]
    for name, results in zip(systems, zip(*repetitions)):
        per_round, start, memory = map(median, zip(*results))
        yield name, f"{per_round:.2f} s", f"{start:.0f} s", f"{memory / 1e6:,.0f} MB"


def scaling():
    """the CPU time of a step with more workers and parameters; needs 12 GB"""
    yield "servers", "workers", "parameters", "busiest server, ms", "busiest worker, ms"
    rows = [
        (*(row["size"][key] for key in ("servers", "workers", "dimension")), 1e3 * row["server"], 1e3 * row["worker"])
        for row in bench("scaling")
    ]
    for servers, workers, parameters, server, worker in rows:
        yield servers, workers, f"{parameters:,}", f"{server:.1f}", f"{worker:.1f}"


def memory_estimate():
    """the memory that `check` estimates, beside that of a real run; needs 12 GB"""
    yield "parameters", "estimate for all nodes", "measured peak"
    for dimension in 1_000_000, 3_000_000, 10_000_000:
        job = QUADRATIC + fields(f"model.dimension={dimension}", "training={steps: 12, batch: 1, gather_every: 4}")
        estimate = re.search(r"all nodes on one host: (\S+ .B) of memory", output(PROGRAM, "check", "--all", *job))
        _, peak = usage(PROGRAM, "launch", *job)
        yield f"{dimension:,}", estimate[1], f"{peak / 1e9:.2f} GB"


def rule_speed():
    """the time of the aggregation rules"""
    rules = "average median trimmed-mean caf krum mda smea bulyan guarded-mda geometric-median"
    yield "rule", "7 inputs", "15 inputs"
    for rule in rules.split():
        rows = bench("aggregation", f"--rule={rule}", "--inputs=7", "--inputs=15", "--dimension=1000000", "--seconds=2")
        yield f"`{rule}`", *(f"{1e3 * row['one_thread']['median']:.1f}" for row in rows)


def mda_search():
    """the exact search of `mda` on hard inputs"""
    yield "inputs", "f", "longest of 600 searches"
    for inputs, byzantine in (100, 33), (128, 63):
        rows = bench("search", f"--inputs={inputs}", f"--byzantine={byzantine}", "--graphs=60")
        yield inputs, byzantine, f"{1e3 * max(row['seconds']['highest'] for row in rows):.0f} ms"


TABLES = round_time, flower_simulation, scaling, memory_estimate, rule_speed, mda_search
