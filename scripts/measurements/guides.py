"""The remaining tables, and the pictures."""

import json
import sys
import tempfile

from pages import ROOT
from runs import (
    MNIST,
    PROGRAM,
    QUADRATIC,
    fields,
    grouped,
    output,
    percent,
    simulate,
    sweep,
)
from worst_cases import IID, SKEWED, without_and_worst


def privacy_cost():
    """the accuracy with differential privacy, without attack and under the worst of five"""
    rules = "guarded-mda", "smea", "caf"
    program = f"--code={ROOT}/topologies/examples/digits/private.py"
    plain = "none,resonant-inflation,burst-inflation,min-max,little-is-enough,early lock-out"
    delaying = "delays and resonant-inflation,delays and burst-inflation,delays and min-max"
    yield "epsilon", *(f"`{rule}`" for rule in rules), f"`{rules[0]}`, attacked with delays"
    with tempfile.TemporaryDirectory() as state:
        output(PROGRAM, "ledger", "grid", "--limit=none", XDG_STATE_HOME=state)

        def accuracies(epsilon, rule, attacks):
            only = {"training.privacy.epsilon": epsilon, "training.aggregation": rule, "attack": attacks}
            _, rows = sweep("privacy", program, only=only, XDG_STATE_HOME=state, BYZSGD_LEDGER="grid")
            return grouped(rows, "training.aggregation")[rule,]

        def cell(epsilon, rule):
            unattacked, *attacked = accuracies(epsilon, rule, plain)
            return f"{percent(unattacked)}; {percent(min(attacked))}"

        for epsilon in 3, 1.2, 0.5:
            cells = [cell(epsilon, rule) for rule in rules]
            yield epsilon, *cells, percent(min(accuracies(epsilon, rules[0], delaying)))


def server_optimizers():
    """attacks on Adam and Yogi at the servers"""
    yield "data", "the default momentum", "Adam", "Yogi"
    for name, data in (IID, "iid"), (SKEWED, "dirichlet-0.3"):
        cases = [{"data": data, "optimizer": optimizer} for optimizer in ("default", "adam", "yogi")]
        yield name, *(without_and_worst(sweep("server-optimizers", only=case)[1]) for case in cases)


def slow_links():
    """`int2` and local steps on links of 20 Mbit/s"""
    plain = MNIST[:1] + fields("simulation.mbit_per_s=20")
    rounded = plain + fields("training.precision=int2")
    rates = fields("training.learning_rate=0.4", "training.local_learning_rate=0.2")
    jobs = {
        "the default (only the command's first line)": plain,
        "`int2` (its first two lines)": rounded,
        "`int2` and local steps (the whole command)": rounded
        + fields("training.local_steps=10", "training.steps=100")
        + rates,
    }
    yield "settings", "steps", "simulated time", "test accuracy"
    for name, job in jobs.items():
        summary = simulate(job)
        yield name, summary["steps"], f"{summary['seconds'] / 60:.1f} min", percent(summary["accuracy"])


def restarts():
    """the time that a restart costs beside a dead server"""
    job = QUADRATIC + fields("training.steps=12", "servers.count=4", "workers={count: 4, byzantine: 1}")
    job += fields("simulation.gradient_ms=60000", "simulation.delay_ms={from: 5, to: 20}")
    dead = ["--fault=server-3=crash:step=2"]
    site = [{"node": node, "at_ms": 510_000, "after_ms": 30_000, "disk": True} for node in ("server-0", "worker-0")]
    restart = fields(f"simulation.restarts={json.dumps(site)}")
    cases = {
        "without the restarts": dead,
        "with the restarts, but no dead server": restart,
        "with both": dead + restart,
        "with both, and `quorum.grace_share: 0.25`": dead + restart + fields("quorum.grace_share=0.25"),
    }
    yield "run", "simulated time"
    for name, options in cases.items():
        yield name, f"{simulate(job + options)['seconds'] / 60:.1f} min"


def pictures():
    """all other pictures, and the last points of the README's chart; installs Chromium"""
    yield "curve", "accuracy after 500 steps"
    output(ROOT / "scripts/setup", "chromium")
    output(sys.executable, ROOT / "scripts/documentation/concept_pictures.py")
    printed = output(sys.executable, ROOT / "scripts/documentation/pictures.py", PROGRAM)
    for label, value in json.loads(printed.splitlines()[-1]).items():
        yield label, f"{value:.1f} %"


TABLES = privacy_cost, server_optimizers, slow_links, restarts, pictures
