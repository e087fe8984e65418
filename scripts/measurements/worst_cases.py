"""What attackers achieve in harder cases, and by timing."""

import json
from statistics import mean

from runs import (
    FOUR_SITES,
    MNIST,
    MODELS,
    QUADRATIC,
    dirichlet,
    fields,
    grouped,
    in_parallel,
    named,
    own,
    percent,
    ranked,
    search,
    simulate,
    sweep,
    value_of,
    with_loss,
)

IID = "IID"
SKEWED = "label skew"
JOBS = {IID: MNIST, SKEWED: MNIST + dirichlet(0.3)}


def searched(job, **options):
    return search(job, **options)["rules"][0]


def worst_first(data):
    """The names of all attacks on the whole model."""
    return [each["attack"] for each in ranked(searched(JOBS[data], seeds=1)["attacks"])]


def harder_cases():
    """delayed workers, and more attackers"""
    yield "case", "without attack", "worst attack"
    for nodes, options in ("two of seven workers", []), ("one of four workers", FOUR_SITES):
        for data, job in JOBS.items():
            result = searched(job + options, seeds=1, delays=True)
            yield f"{data}, {nodes} delayed", value_of(result["without_attack"]), named(result["worst_with_delays"])
    many = MNIST + fields("workers={count: 20, byzantine: 6}")
    result = searched(many, attacks=and_strongest("smoothed-fang", IID), seeds=1)
    yield "IID, 6 of 20 workers attack, no delays", value_of(result["without_attack"]), named(result["worst"])


def and_strongest(attack, data):
    return list(dict.fromkeys([attack, "lock-out", *worst_first(data)[:3]]))


def other_settings():
    """other rules, and no cooldown"""
    changes = {
        "the defaults": [],
        "`cooldown_steps: 0`": fields("training.cooldown_steps=0"),
        "`aggregation: mda`": fields("training.aggregation=mda"),
        "`mda` without a cooldown": fields("training.aggregation=mda", "training.cooldown_steps=0"),
        "`aggregation: trimmed-mean`": fields("training.aggregation=trimmed-mean"),
    }
    yield "settings", IID, SKEWED
    for name, change in changes.items():
        results = [
            searched(JOBS[data] + change, attacks=and_strongest("last-step", data), seeds=1) for data in (IID, SKEWED)
        ]
        yield name, *(named(result["worst"]) for result in results)


def other_models():
    """Adam, batch normalisation, an embedding, and sites whose features differ"""
    jobs = {
        "Adam with 5 local steps": own("adam") + fields("training={steps: 150, local_steps: 5, batch: 32}"),
        "convolution with batch normalisation": own("convolution"),
        "sparse embedding": own("embedding"),
        "each site's images rotated by another angle": own("rotated"),
    }
    yield "model", "without attack", "worst attack"
    for name, job in jobs.items():
        result = searched(job, attacks=and_strongest("smoothed-fang", IID), seeds=1)
        yield name, value_of(result["without_attack"]), named(result["worst"])


def rare_rows():
    """three rules on an embedding whose rows few workers change"""
    yield "rule", "without attack", "two workers run `smoothed-fang`"
    for rule in "guarded-mda", "caf", "mda":
        result = searched([MODELS.with_name("ratings.yaml"), f"--rules={rule}"], attacks=["smoothed-fang"])
        yield f"`{rule}`", with_loss(result["without_attack"]), with_loss(result["worst"])


def awaiting_all():
    """delayed workers, if servers wait for all"""
    yield "`quorum.workers`", "without delays", "two honest workers delayed"
    for name, quorum in ("the default, 5 of 7", 5), ("`all`", "all"):
        _, rows = sweep("awaiting-all", only={"quorum.workers": quorum})
        results = grouped(rows, "delayed", "faults.worker-5-6").items()
        worst = [min((mean(values), key[1]) for key, values in results if key[0] == case) for case in ("none", "two")]
        yield name, *(f"{percent(value)} (`{attack}`)" for value, attack in worst)


def without_and_worst(rows):
    """For the rows of a sweep: the mean accuracy without attack, and under the worst one."""
    means = {attack: mean(values) for (attack,), values in grouped(rows, "faults.worker-5-6").items()}
    return f"{percent(means.pop('none'))}; {percent(min(means.values()))}"


def wedged(servers, seconds, fault, assignments):
    """The lowest accuracy of an honest server if the first servers' links are so slow; without attack for 0 seconds."""
    byzantine = (servers - 1) // 3
    nodes = f"servers={{count: {servers}, byzantine: {byzantine}}}", "workers={count: 4, byzantine: 1}"
    job = MNIST + fields(*nodes, *assignments)
    honest = [f"server-{index}" for index in range(servers - byzantine)]
    if seconds:
        # Agreement among five servers survives unless two of them miss the first one's messages.
        receivers = honest[-(2 if servers == 5 else byzantine) :] + [f"worker-{index}" for index in range(4)]
        links = json.dumps([{"from": honest[:byzantine], "to": receivers, "delay_ms": 1000 * seconds}])
        job += fields(f"simulation.slow_links={links}", f"quorum.linger_ms={4000 * seconds}")
        job += [f"--fault=server-{index}={fault}" for index in range(len(honest), servers)]
        job += [f"--fault=worker-3={fault}"]
    return min(server["accuracy"] for server in simulate(job)["servers"] if server["id"] in honest)


def delayed_links():
    """attackers that delay links in order to keep the servers apart"""
    cases = {
        "all the time": ("wedge", []),
        "with a pause in every third gather": ("wedge:pause=3", []),
        "only in the last five gathers": ("wedge:from=450", []),
        "in a run of 10 steps": ("wedge", ["training.steps=10"]),
        "with label skew": ("wedge", ["data.partition=dirichlet:alpha=0.3"]),
        "in a run of 200 steps with only four gathers": ("wedge", ["training.steps=200", "training.gather_every=50"]),
    }
    sizes = 4, 5, 8
    yield "`wedge` attacks", "without attack", *(f"{servers} servers" for servers in sizes)
    for name, case in cases.items():
        worst = [min(in_parallel(lambda seconds: wedged(size, seconds, *case), (5, 20, 60, 300))) for size in sizes]
        yield name, *map(percent, [wedged(4, 0, *case), *worst])


def slow_workers():
    """the time that slow, dead and hostile workers cost"""

    def slower(milliseconds, *workers):
        return [f"simulation.worker_gradient_ms.worker-{worker}={milliseconds}" for worker in workers]

    declared = {"byzantine": 2, "nodes": [{"id": f"worker-{i}", "work": 0.1 if i < 2 else 1} for i in range(7)]}
    cases = {
        "equal workers": [],
        "a dead worker": ["faults.worker-6=silent"],
        "the same in a run of 10 steps": ["faults.worker-6=silent", "training.steps=10"],
        "a site that is 3 times slower": slower(3000, 0),
        "10 times slower, and left out": slower(10_000, 0),
        "two such sites with `work: 0.1`": [*slower(10_000, 0, 1), f"workers={json.dumps(declared)}"],
        "one `straggle` attacker": ["faults.worker-6=straggle"],
        "two": ["faults.worker-5-6=straggle"],
        "a site that is 3 times slower, and two attackers that take 14.9 s": slower(3000, 0) + slower(14_900, 5, 6),
    }
    job = QUADRATIC + fields("faults={}", "training.steps=100", "training.batch=40", "simulation.gradient_ms=1000")
    yield "workers", "`grace_share: 4`, the default", "`grace_share: 0.25`"
    for name, assignments in cases.items():
        runs = [simulate(job + fields(*assignments, f"quorum.grace_share={share}")) for share in (4, 0.25)]
        yield name, *(f"{run['seconds']:.0f} s" for run in runs)


def without_agreement():
    """a colluding server, if servers do not agree on their inputs"""
    yield "steps between gathers", "accuracy"
    for interval in 1, 2, 5, 10:
        pushing = [f"split-growth:push={push / interval:g}" for push in (1, 1.5, 2)]
        job = MNIST + fields("protocol=paper", f"training.gather_every={interval}")
        yield interval, value_of(searched(job, attacks=pushing, seeds=1)["worst"])


ATTACKS_OF_WORKERS = harder_cases, other_settings, other_models, rare_rows
TABLES = *ATTACKS_OF_WORKERS, awaiting_all, delayed_links, slow_workers, without_agreement
