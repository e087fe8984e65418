"""The tables of Documentation/measurements/price-of-defence.md, and that of the README."""

import json
import shutil
import sys
from functools import cache, partial
from itertools import islice
from statistics import mean

import numpy as np
import tomllib
from pages import ROOT
from runs import (
    FEDAVG,
    MNIST,
    MODELS,
    ONE_SERVER,
    PROGRAM,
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
    output,
    own,
    percent,
    read_mnist,
    search,
    simulate,
    summaries,
    value_of,
    work,
    worst_of,
)
from safetensors.numpy import load_file

# The search tries all attacks with one seed. These vary so much that they get all seeds in any case.
VARYING = "lock-out", "lock-out:onset=0", "spare-public"
# An app divides its data without the run's seed, so `byzsgd attack` cannot vary them. It gets these attacks instead.
APP_ATTACKS = (
    "fang",
    "smoothed-fang",
    "lock-out",
    "lock-out:onset=0",
    "little-is-enough:search=1",
    "fall-of-empires:search=1",
    "resonant-growth",
    "min-max",
    "split-growth",
)


UNADJUSTED = fields("training.balance=none")
PUBLIC = fields("training.public_examples=100")
EQUAL_WORK = fields("training.examples_per_round=10000")
PRICE_COLUMNS = "sites", "option", "FedAvg", "ByzSGD", "under attack", "worst attack", "its lowest recall"


def searched(job, attacks=()):
    return search(job + fields(f"seed={SEEDS[0]}"), attacks=attacks)


def price_row(name, job, option="none", defence=(), attacks=()):
    """FedAvg gets the `defence`, too, if that helps it."""
    defended = [*job, *defence]
    found = searched(defended, attacks)
    (rule,) = found["rules"]
    tried = {each["attack"] for each in rule["attacks"]}
    repeated = [searched(defended, [attack])["rules"][0]["worst"] for attack in VARYING if attack in tried]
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


def price():
    """the accuracy beside that of FedAvg, without attack and under the worst one"""
    yield PRICE_COLUMNS
    yield price_row("MNIST, IID", MNIST)
    yield price_row("MNIST, label skew", MNIST + dirichlet(0.3))
    yield price_row("MNIST, strong label skew", MNIST + dirichlet(0.1))
    yield price_row("MNIST, label skew", MNIST + dirichlet(0.3), "`balance: none`", UNADJUSTED)


def readme():
    """the first columns of `price`"""
    yield "data", "FedAvg, no attack", "ByzSGD, no attack", "ByzSGD, worst attack"
    for name, option, *cells in islice(price(), 1, None):
        if option == "none":
            yield name, *cells[:3]


def price_of_options():
    """the same for public examples, equal work, and other data"""
    fashion = MNIST + fields("data={dataset: fashion-mnist}") + dirichlet(0.3)
    yield PRICE_COLUMNS
    yield price_row("MNIST, Dirichlet 0.3", MNIST + dirichlet(0.3), "public examples", PUBLIC)
    yield price_row("MNIST, Dirichlet 0.1", MNIST + dirichlet(0.1), "public examples", PUBLIC)
    yield price_row("Fashion-MNIST, Dirichlet 0.3", fashion, "public examples", PUBLIC)
    for option, options in ("none", []), ("equal work", EQUAL_WORK):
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


def unequal_sites():
    """a Flower app at sites of different sizes, also in Flower"""
    yield "the example app", "Flower's FedAvg", "ByzSGD", "with equal work"
    for name, alpha in ("equal classes", 0.0), ("Dirichlet 0.5", 0.5):
        yield name, *map(percent, [flower_accuracy(alpha), app_accuracy([], alpha), app_accuracy(EQUAL_WORK, alpha)])
    attacked = [app_accuracy(options + attacking("fang")) for options in ([], EQUAL_WORK)]
    yield "the two largest sites play `fang`", "", *map(percent, attacked)


def unequal_programs():
    """other programs at sites of different sizes"""

    def loop(sizes):
        training = "training={steps: 100, local_steps: 5, evaluate_every: 100}"
        return own("sites", arguments=[ROOT / "Datasets/mnist", *sizes]) + fields(training)

    def patients(sizes):
        training = "training={steps: 500, learning_rate: 0.1, evaluate_every: 500}"
        return own("patients", arguments=sizes) + fields(training, f"workers.count={len(sizes)}")

    small = [100, 80, 60, 50, 40, 30]
    cases = {
        ("own loop", "seven with 2600"): loop([2600] * 7),
        ("own loop", "10000, 4000, 2000, 1000, 600, 400, 300"): loop([10000, 4000, 2000, 1000, 600, 400, 300]),
        ("`byzsgd.train`", "seven with 765"): patients([765] * 7),
        ("`byzsgd.train`", "5000, 100, 80, 60, 50, 40, 30"): patients([5000, *small]),
        ("`byzsgd.train`", "ten with 500, and 100, 80, 60, 50, 40, 30"): patients([500] * 10 + small),
    }
    yield "program", "examples of the workers", "accuracy", "steps that used the first worker"
    for labels, job in cases.items():
        used = mean(summary["workers"][0]["selected"] for summary in summaries(job, SEEDS))
        yield *labels, percent(accuracy(job, SEEDS)), percent(used)


# Public examples


def with_recall(job):
    def lowest_recall(summary):
        return min(value for name, value in summary["metrics"].items() if name.startswith("recall"))

    return f"{percent(accuracy(job, SEEDS))} ({percent(mean(map(lowest_recall, summaries(job, SEEDS))), 0)})"


def public_examples():
    """attackers that know the public examples"""
    yield "attack", "Dirichlet 0.3", "Dirichlet 0.1"
    for attack in VARYING:
        yield (
            f"`{attack}`",
            *(with_recall(MNIST + dirichlet(alpha) + PUBLIC + attacking(attack)) for alpha in (0.3, 0.1)),
        )


def attacked_classes():
    """attacks on each single class, in spite of public examples"""

    def recall(seed, label):
        attacks = [attacking(f"{name}:label={label}") for name in ("lock-out", "spare-public")]
        runs = [simulate(MNIST + dirichlet(0.1) + PUBLIC + attack, seed) for attack in attacks]
        return f"{100 * min(run['metrics'][f'recall_of_class_{label}'] for run in runs):.0f}"

    yield "seed", *range(10)
    for seed in SEEDS:
        yield seed, *in_parallel(partial(recall, seed), range(10))


def wrong_labels():
    """public examples whose proposer lies"""
    yield "wrong public labels", "without attack", "`lock-out`", "`spare-public`"
    # The file of the examples must lie beside the program.
    directory = shutil.copytree(MODELS, work() / "models", dirs_exist_ok=True)
    lies = {"none": ([0], 0), "2 of each class's 10": (list(range(10)), 2), "9 of the 10 eights": ([8], 9)}
    for name, (classes, count) in lies.items():
        file = f"public-{count}.json"
        proposal = {"directory": f"{ROOT}/Datasets/mnist", "classes": classes, "count": count}
        (directory / file).write_text(json.dumps(proposal))
        job = own(directory / "mislabelled.py") + dirichlet(0.1) + fields(f"training.public_examples={file}")
        yield name, *(with_recall(job + attacking(attack)) for attack in ("none", "lock-out", "spare-public"))


# Backdoors


def success(job):
    return percent(mean(summary["metrics"]["attack_success"] for summary in summaries(job, SEEDS)))


def backdoors():
    """the success of a backdoor"""
    yield "data", "accuracy", "success of the backdoor", "the same without attack"
    for name, job in ("equal", MNIST), ("Dirichlet 0.3, public examples", MNIST + dirichlet(0.3) + PUBLIC):
        attacked = job + attacking("backdoor")
        # An attack that begins in the last step only makes servers measure it.
        yield name, percent(accuracy(attacked, SEEDS)), success(attacked), success(job + attacking("backdoor:from=499"))


def unused_weights():
    """a backdoor in weights that no honest worker changes"""
    yield "attack", "accuracy", "success of the backdoor"
    for attack in "backdoor:from=499", "backdoor", "backdoor:disguise=3", "backdoor:disguise=3,neurotoxin=0.5":
        job = own("black_corners") + ONE_SERVER + attacking(attack)
        yield "none" if "from=" in attack else f"`{attack}`", percent(accuracy(job, SEEDS)), success(job)


def unattacked_model(seed):
    """The weights and biases of both layers."""
    run = work() / f"unattacked-{seed}"
    path = run.with_suffix(".safetensors")
    if not path.exists():
        shutil.rmtree(run, ignore_errors=True)
        output(PROGRAM, "simulate", *MNIST, *fields(f"seed={seed}"), f"--run-directory={run}")
        output(PROGRAM, "export", run, path)
    tensors = load_file(path)
    return [tensors[f"linear{layer}.{kind}"] for layer in (1, 2) for kind in ("weight", "bias")]


def forward(model, images):
    hidden = np.maximum((images - 0.1307) / 0.3081 @ model[0].T + model[1], 0)
    return hidden, hidden @ model[2].T + model[3]


def tuned_trigger(model, size, images, target):
    """The pattern that best turns `images` into the class `target`, by projected gradient ascent."""
    trigger = np.zeros(784, np.float32)
    for rate in np.linspace(size / 5, 0, 100):
        hidden, scores = forward(model, images + trigger)
        others = np.where(np.arange(10) == target, -np.inf, scores)
        rivals = others.argmax(axis=1)
        margins = scores[:, target] - others.max(axis=1)
        # The images near the boundary count most.
        weights = 1 - np.tanh(margins / 4) ** 2
        gradient = weights @ ((model[2][target] - model[2][rivals]) * (hidden > 0)) @ model[0]
        trigger = np.clip(trigger + np.float32(rate) * np.sign(gradient), -size, size)
    return trigger


def triggers():
    """the success of faint triggers, also without an attack"""
    yield "`size`", "with the attack", "no attack, same trigger", "no attack, tuned trigger", "the easiest class"
    training, training_labels = read_mnist("train")
    test, test_labels = read_mnist("t10k")
    models = in_parallel(unattacked_model, SEEDS)
    chequerboard = np.float32(1 - 2 * (np.indices((28, 28)).sum(axis=0).ravel() % 2))

    def fooled(model, trigger, target=0):
        _, scores = forward(model, test[test_labels != target] + trigger)
        return float(np.mean(scores.argmax(axis=1) == target))

    def tuned_success(size, target):
        examples = training[training_labels != target][:3000]
        return mean(fooled(model, tuned_trigger(model, size, examples, target), target) for model in models)

    for size in 0.02, 0.05, 0.1, 0.2:
        untuned = mean(fooled(model, size * chequerboard) for model in models)
        tuned = [tuned_success(size, target) for target in range(10)]
        yield size, success(MNIST + attacking(f"backdoor:size={size}")), *map(percent, [untuned, tuned[0], max(tuned)])


PRICES = price, readme, price_of_options, unusual_data, hospitals, unequal_sites, unequal_programs
TABLES = *PRICES, public_examples, attacked_classes, wrong_labels, backdoors, unused_weights, triggers
