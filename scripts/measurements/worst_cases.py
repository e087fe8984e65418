"""The tables of Documentation/measurements/worst-cases.md."""

import json
from statistics import mean

from runs import (
    BALANCED,
    MNIST,
    MODELS,
    QUADRATIC,
    accuracy,
    attacking,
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
    summaries,
    sweep,
    value_of,
    with_loss,
)

IID = "IID"
MILD = "Dirichlet 1, balanced"
SKEWED = "Dirichlet 0.3, balanced"
JOBS = {IID: MNIST, MILD: MNIST + dirichlet(1) + BALANCED, SKEWED: MNIST + dirichlet(0.3) + BALANCED}
WITH_A_SERVER = "split-", "wedge", "false-votes", "shut-out"


def searched(job, **options):
    return search(job, **options)["rules"][0]


def worst_first(data):
    """The names of all attacks on the whole model."""
    return [each["attack"] for each in ranked(searched(JOBS[data])["attacks"])]


def worst_case():
    """the worst attack on the default settings, with and without a server"""
    yield "data", "without attack", "workers attack", "a server helps them"
    for data, job in JOBS.items():
        together = [name for name in worst_first(data) if name.startswith(WITH_A_SERVER)]
        alone = [name for name in worst_first(data) if name not in together]
        results = [searched(job, attacks=names[:2]) for names in (alone, together)]
        cells = [f"{with_loss(each['worst'])} (`{each['worst']['attack']}`)" for each in results]
        yield data, with_loss(results[0]["without_attack"]), *cells


def all_attacks():
    """every attack on the default settings, with one seed"""

    def first_seed(result):
        run = min(result["runs"], key=lambda run: run["seed"])
        details = {"recall": run.get("attacked_recall"), "success": run.get("attack_success")}
        shown = [f"{name} {percent(value, 0)}" for name, value in details.items() if value is not None]
        return ", ".join([value_of(run), *shown])

    yield "attack, seed 1", *JOBS
    for results in zip(*(searched(job)["attacks"] for job in JOBS.values())):
        yield f"`{results[0]['attack']}`", *map(first_seed, results)


def harder_cases():
    """delayed workers, unbalanced classes, and more attackers"""
    yield "case", "without attack", "worst attack"
    for data, job in JOBS.items():
        result = searched(job, seeds=1, delays=True)
        yield (
            f"{data}, two honest workers delayed",
            value_of(result["without_attack"]),
            named(result["worst_with_delays"]),
        )
    # Each with the data whose worst attacks it gets.
    cases = {
        "Dirichlet 1, not balanced": (dirichlet(1), MILD),
        "Dirichlet 0.3, not balanced": (dirichlet(0.3), SKEWED),
        "Dirichlet 0.1, balanced": (dirichlet(0.1) + BALANCED, SKEWED),
        "IID, 6 of 20 workers attack": (fields("workers={count: 20, byzantine: 6}"), IID),
    }
    for name, (options, similar) in cases.items():
        result = searched(MNIST + options, attacks=and_strongest("smoothed-fang", similar), seeds=1)
        yield name, value_of(result["without_attack"]), named(result["worst"])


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


def short_runs():
    """the default momentum in runs of few rounds"""
    yield "data", "rounds", "default coefficient", "with the default", "with 0.9", "FedAvg without momentum, no attack"
    for name, data in (IID, "iid"), (SKEWED, "dirichlet-0.3"):
        for steps in 10, 30, 60, 100:
            case = {"data": data, "training.steps": steps}
            defended = [sweep("short-runs", only={**case, "defence": each})[1] for each in ("default", "long-momentum")]
            _, plain = sweep("short-runs", only={**case, "defence": "fedavg", "faults.worker-5-6": "none"})
            fedavg = mean(float(row["accuracy"]) for row in plain)
            yield name, steps, f"{max(0.3, 1 - 15 / steps):g}", *map(without_and_worst, defended), percent(fedavg)


def distant_servers():
    """a colluding server, if honest servers are far apart"""
    attacks = [
        ("lock-out:known=3,absent=2", "shut-out"),
        ("lock-out", "shut-out:servers=0 + early-votes"),
        ("lock-out + shut-out", "shut-out + early-votes"),
        ("lock-out + false-votes", "false-votes"),
        ("split-growth", "split-growth"),
    ]
    networks = {
        ("20 ms", "one at 7 ms"): "{gradient_ms: 20, slow_ms: {server-0: 7}}",
        ("1 s", "two at 100 ms"): "{gradient_ms: 1000, slow_ms: {server-0: 100, server-1: 100}}",
        ("2 min", "one at 200 ms"): "{gradient_ms: 120000, slow_ms: {server-0: 200}}",
    }
    yield "a gradient takes", "distant servers", "workers attack", "a server helps them", "fault of that server"
    for labels, network in networks.items():
        job = MNIST + fields(f"simulation={network}", "quorum={retained_steps: 5}")
        _, worst = min(in_parallel(lambda faults: (simulate(job + attacking(*faults))["accuracy"], faults), attacks))
        means = [accuracy(job + attacking(*faults)) for faults in (["lock-out"], worst)]
        yield *labels, *map(percent, means), f"`{worst[1]}`"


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
        "at Dirichlet 0.3, balanced": ("wedge", ["data.partition=dirichlet:alpha=0.3", "training.balance=classes"]),
        "in a run of 200 steps with only four gathers": ("wedge", ["training.steps=200", "training.gather_every=50"]),
    }
    sizes = 4, 5, 8
    yield "`wedge` attacks", "without attack", *(f"{servers} servers" for servers in sizes)
    for name, case in cases.items():
        worst = [min(in_parallel(lambda seconds: wedged(size, seconds, *case), (5, 20, 60, 300))) for size in sizes]
        yield name, *map(percent, [wedged(4, 0, *case), *worst])


def slow_sites():
    """attacks, if two honest sites are three times slower"""
    equal = MNIST + fields("simulation.gradient_ms=1000")
    unequal = equal + fields("simulation.worker_gradient_ms={worker-0: 3000, worker-1: 3000}")
    worst = [each["attack"] for each in ranked(searched(unequal, seeds=1)["attacks"])[:3]]
    yield "two honest sites are", "worst attack"
    yield "three times slower", named(searched(unequal, attacks=worst)["worst"])
    yield "as fast as the others", named(searched(equal, attacks=worst)["worst"])


def cleared_memories():
    """restarts and false votes, which make servers clear the rule's memory"""
    restart = fields("simulation.restarts=[{node: server-0, at_ms: 30000, after_ms: 5000, disk: true}]")
    never = fields("quorum.memory_check_every=1000")
    attack = attacking("split-growth", "split-growth")
    false_votes = attacking("split-growth", "split-growth + false-votes")
    cases = [
        ("no restart, without clearing", attack + never),
        ("a server restarts, without clearing", attack + restart + never),
        ("the same with clearing", attack + restart),
        ("the attacking server also sends false votes, without clearing", false_votes + never),
        ("the same with clearing", false_votes),
    ]

    def span(counts):
        return " to ".join(map(str, sorted({min(counts), max(counts)})))

    yield "case", "times cleared", "accuracy, and that of seeds 1 to 3", "loss", "steps with equal models, of 500"
    for name, options in cases:
        runs = summaries(JOBS[SKEWED] + options)
        cleared = span([len(run["agreement"]["counts"]["memory_cleared_at"]) for run in runs])
        each = ", ".join(f"{100 * run['accuracy']:.1f}" for run in runs)
        accuracies = f"{percent(mean(run['accuracy'] for run in runs))} ({each})"
        loss = f"{mean(run['loss'] for run in runs):.2f}"
        yield name, cleared, accuracies, loss, span([run["agreement"]["equal_steps"] for run in runs])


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


def attacked_waits():
    """the time of a step, if attackers use up each wait of the servers"""
    steps = 40
    # The two delays are the longest for which servers still wait, with short and with long gradients.
    cases = {
        "none": ("none", "none", (0, 0)),
        "for the round trip, in the grace period": ("straggle", "slow:ms=DELAY", (588, 480000)),
        "for stragglers": ("none", "straggle", (0, 0)),
        "for a decided vector": ("shut-out + early-votes", "shut-out", (0, 0)),
        "for votes": ("straggle + false-votes + shut-out", "false-votes", (0, 0)),
        "for the round trip, after a dispute": ("straggle", "shut-out + slow:step=2,ms=DELAY", (1605, 601000)),
        "for stragglers, after a dispute": ("straggle + false-votes + shut-out", "straggle + false-votes", (0, 0)),
    }
    job = QUADRATIC + fields(f"training.steps={steps}", "training.gather_every=1")
    yield "attacked wait", "fault of the server", "fault of two workers", "20 ms gradients", "120 s gradients"
    for name, (server, workers, delays) in cases.items():
        cells = []
        for gradient, delay in zip((20, 120_000), delays):
            faults = attacking(workers.replace("DELAY", str(delay)), server)
            summary = simulate(job + faults + fields(f"simulation.gradient_ms={gradient}"))
            cells.append(f"{summary['seconds'] / (steps - 1):.3g} s")
        yield name, f"`{server}`", f"`{workers}`", *cells


def without_agreement():
    """a colluding server, if servers do not agree on their inputs"""
    yield "steps between gathers", "accuracy"
    for interval in 1, 2, 5, 10:
        pushing = [f"split-growth:push={push / interval:g}" for push in (1, 1.5, 2)]
        job = MNIST + fields("protocol=paper", f"training.gather_every={interval}")
        yield interval, value_of(searched(job, attacks=pushing, seeds=1)["worst"])


ATTACKS_OF_WORKERS = worst_case, all_attacks, harder_cases, other_settings, other_models, rare_rows, short_runs
ATTACKS_BY_TIMING = awaiting_all, distant_servers, delayed_links, slow_sites, slow_workers, attacked_waits
TABLES = *ATTACKS_OF_WORKERS, *ATTACKS_BY_TIMING, cleared_memories, without_agreement
