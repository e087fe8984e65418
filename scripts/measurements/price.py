"""The accuracy beside that of FedAvg, without attack and under the worst one."""

import json
import shutil
import sys
from functools import cache, partial
from statistics import mean

import tomllib
from pages import ROOT
from runs import (
    FEDAVG,
    FOUR_SITES,
    MNIST,
    MODELS,
    ONE_SERVER,
    SEEDS,
    accuracy,
    attacking,
    data_directory,
    digest,
    dirichlet,
    fields,
    in_parallel,
    kept,
    mean_of,
    own,
    percent,
    search,
    simulate,
    summaries,
    value_of,
    work,
    worst_of,
)

# The search tries all attacks with one seed. These vary so much that they get all seeds in any case.
VARYING = "lock-out", "lock-out:onset=0", "spare-public"
# An app divides its data without the run's seed, so `byzsgd attack` cannot vary them. It gets these attacks instead.
APP_ATTACKS = (
    "fang",
    "smoothed-fang",
    "lock-out",
    "lock-out:onset=0",
    "lock-out:onset=0 + false-size",
    "little-is-enough:search=1",
    "fall-of-empires:search=1",
    "resonant-growth",
    "min-max",
    "split-growth",
)


UNADJUSTED = fields("training.balance=none")
BALANCED = fields("training.balance=classes")
PUBLIC = fields("training.public_examples=100")
ONCE = fields("training.examples_per_round=1")
PRICE_COLUMNS = "data", "option", "FedAvg", "ByzSGD", "under attack", "worst attack", "its lowest recall"


def price_row(name, job, option="none", defence=()):
    """FedAvg gets the `defence`, too, if that helps it."""
    defended = [*job, *defence]
    found = search(defended)
    (rule,) = found["rules"]
    tried = {each["attack"] for each in rule["attacks"]}
    repeated = [search(defended, attacks=[attack])["rules"][0]["worst"] for attack in VARYING if attack in tried]
    worst = min([rule["worst"], *repeated], key=lambda result: result.get("value", 0))
    fedavg = found["fedavg"]["value"]
    if defence:
        fedavg = max(fedavg, accuracy(job + FEDAVG, SEEDS))
    recall = percent(worst["lowest_recall"]) if "lowest_recall" in worst else ""
    return (
        name,
        option,
        percent(fedavg),
        value_of(rule["without_attack"]),
        value_of(worst),
        f"`{worst['attack']}`",
        recall,
    )


def default_rows(nodes):
    for name, partition in ("IID", []), ("label skew", dirichlet(0.3)), ("strong label skew", dirichlet(0.1)):
        yield price_row(f"MNIST, {name}", MNIST + partition + nodes)


def price():
    """the accuracy beside that of FedAvg, without attack and under the worst one"""
    yield PRICE_COLUMNS
    yield from default_rows([])
    yield price_row("MNIST, label skew", MNIST + dirichlet(0.3), "`balance: none`", UNADJUSTED)


def four_sites():
    """the same for four servers and four workers"""
    yield PRICE_COLUMNS[0], *PRICE_COLUMNS[2:]
    for name, _, *cells in default_rows(FOUR_SITES):
        yield name, *cells


def few_rounds():
    """the same for twelve long rounds at four sites, without momentum or adjusted labels"""
    rounds = "steps: 12, local_steps: 25, batch: 32, learning_rate: 0.1, momentum: {at: none}, balance: none"
    job = MNIST + ONE_SERVER + fields("workers={count: 4, byzantine: 1}", f"training={{{rounds}, evaluate_every: 12}}")
    yield "data", "average", *PRICE_COLUMNS[2:6]
    for name, alpha in ("label skew", 0.3), ("strong label skew", 0.1):
        skewed = job + dirichlet(alpha)
        average = accuracy(skewed + fields("training.aggregation=average"), SEEDS)
        yield f"MNIST, {name}", percent(average), *price_row(name, skewed)[2:6]


def readme():
    """the first columns of `price` and `four-sites`"""
    yield "data", "servers and workers", "FedAvg, no attack", "ByzSGD, no attack", "ByzSGD, worst attack"
    for counts, nodes in ("4 and 4", FOUR_SITES), ("5 and 7", []):
        for name, _, *cells in default_rows(nodes):
            yield name, counts, *cells[:3]


def tuned_attack():
    """`spare-public` against public examples, also with the seeds on which it was tuned"""
    job = MNIST + dirichlet(0.1) + PUBLIC + attacking("spare-public")
    yield "seeds", "accuracy of each run"
    for name, seeds in ("1 to 3", (1, 2, 3)), (f"{SEEDS[0]} to {SEEDS[-1]}", SEEDS):
        yield name, "; ".join(percent(summary["accuracy"]) for summary in summaries(job, seeds))


def price_of_options():
    """the columns of `price` for balanced classes, public examples, unequal work, and other data"""
    fashion = MNIST + fields("data={dataset: fashion-mnist}") + dirichlet(0.3)
    yield PRICE_COLUMNS
    yield price_row("MNIST, label skew", MNIST + dirichlet(0.3), "`balance: classes`", BALANCED)
    yield price_row("MNIST, label skew", MNIST + dirichlet(0.3), "public examples", PUBLIC)
    yield price_row("MNIST, strong label skew", MNIST + dirichlet(0.1), "public examples", PUBLIC)
    yield price_row("Fashion-MNIST, label skew", fashion, "public examples", PUBLIC)
    for option, options in ("none", []), ("`examples_per_round: 1`", ONCE):
        value, attack = worst_app_attack(options)
        accuracies = map(percent, [flower_accuracy(), app_accuracy(options), value])
        yield "MNIST, different sizes", option, *accuracies, f"`{attack}`", ""


# Data as sites have them

# For models without a hidden layer.
LINEAR_ATTACKS = "lock-out:onset=0", "smoothed-fang", "smoothed-fang:disguise=3", "fall-of-empires:search=1"


def unusual_data():
    """a rare class, stray labels, and long-tailed classes"""
    yield "data", "metric", "FedAvg", "ByzSGD", "under attack"
    rare = own("rare_class") + ONE_SERVER + fields("training={steps: 300, batch: 32, evaluate_every: 300}")
    recall = "recall_of_class_1"
    value, attack = worst_of(recall, {name: rare + attacking(name) for name in LINEAR_ATTACKS})
    recalls = [percent(mean_of(recall, job)) for job in (rare + FEDAVG, rare)]
    yield "a class of 0.3 %, IID", "its recall", *recalls, f"{percent(value)} (`{attack}`)"
    stray = own("stray_labels") + ONE_SERVER + dirichlet(0.1)
    accuracies = [percent(accuracy(job, SEEDS)) for job in (stray + FEDAVG, stray)]
    yield "MNIST, strong label skew, 3 % random labels", "accuracy", *accuracies, ""
    tail = own("long_tail") + ONE_SERVER
    yield (
        "MNIST, long-tailed classes, IID",
        "loss",
        *(f"{mean_of('loss', job):.3f}" for job in (tail + FEDAVG, tail)),
        "",
    )


def hospitals():
    """four real hospitals, with each as the attacker"""
    short = "training={steps: 200, learning_rate: 0.1, evaluate_every: 200}"
    job = own("hospitals", data_directory("heart")) + ONE_SERVER + fields(short, "workers={count: 4, byzantine: 1}")
    yield "rule", "attacker", "accuracy", "worst attack"
    yield "FedAvg", "none", percent(accuracy(job + FEDAVG, SEEDS)), ""
    yield "the default", "none", percent(accuracy(job, SEEDS)), ""
    for index, name in enumerate(["Switzerland", "Long Beach", "Hungary", "Cleveland"]):
        jobs = {attack: [*job, f"--fault=worker-{index}={attack}"] for attack in LINEAR_ATTACKS}
        value, attack = worst_of("accuracy", jobs)
        yield "the default", name, percent(value), f"`{attack}`"


# Sites of different sizes


@cache
def sized_app():
    """A copy of the example app that has the sites of sized_app.py."""
    example = ROOT / "topologies/examples/flower/flower-app"
    files = [MODELS / "sized_app.py", example / "pyproject.toml", *sorted(example.rglob("*.py"))]
    app = work() / f"app-{digest([path.read_bytes() for path in files])}"
    shutil.copytree(example, app, dirs_exist_ok=True)
    shutil.copy(MODELS / "sized_app.py", app)
    project = (app / "pyproject.toml").read_text().replace("handwriting.client_app:", "sized_app:")
    project = project.replace('data-directory = "."', f'data-directory = "{ROOT}/Datasets/mnist"')
    (app / "pyproject.toml").write_text(project + "alpha = 0.0\nseed = 0\n")
    return app


def app_run(app, options, alpha, seed):
    node_config = {"partition-id": "{index}", "num-partitions": "{count}"}
    model = json.dumps({"flower": str(app), "run_config": {"alpha": alpha, "seed": seed}, "node_config": node_config})
    job = [ROOT / "topologies/examples/flower/flower.yaml", *fields(f"model={model}"), f"--code={app}", *options]
    # This worker never attacks.
    return simulate(job, seed)["workers"][3]["validation"]["accuracy"]


def app_accuracy(options, alpha=0.0):
    return mean(in_parallel(partial(app_run, sized_app(), options, alpha), SEEDS))


def flower_accuracy(alpha=0.0):
    app = sized_app()
    config = tomllib.loads((app / "pyproject.toml").read_text())["tool"]["flwr"]["app"]["config"]
    configs = [json.dumps({**config, "alpha": alpha, "seed": seed}) for seed in SEEDS]
    return mean(in_parallel(partial(kept, sys.executable, app / "sized_app.py"), configs))


def worst_app_attack(options):
    """All attacks get one seed, and the worst two get all."""
    app = sized_app()
    jobs = {name: options + attacking(name, name if name == "split-growth" else "none") for name in APP_ATTACKS}
    screened = in_parallel(lambda name: (app_run(app, jobs[name], 0.0, SEEDS[0]), name), APP_ATTACKS)
    return min((app_accuracy(jobs[name]), name) for _, name in sorted(screened)[:2])


# Backdoors


def success(job):
    return percent(mean(summary["metrics"]["attack_success"] for summary in summaries(job, SEEDS)))


def backdoors():
    """the success of a backdoor"""
    yield "data", "accuracy", "success of the backdoor", "the same without attack"
    for name, job in ("IID", MNIST), ("label skew, public examples", MNIST + dirichlet(0.3) + PUBLIC):
        attacked = job + attacking("backdoor")
        # An attack that begins in the last step only makes servers measure it.
        yield name, percent(accuracy(attacked, SEEDS)), success(attacked), success(job + attacking("backdoor:from=499"))


TABLES = price, four_sites, few_rounds, readme, price_of_options, tuned_attack, unusual_data, hospitals, backdoors
