"""How often a run names a site with wrong data."""

from itertools import product

from runs import FOUR_SITES, data_directory, dirichlet, fields, in_parallel, own, simulate

# The limits of the checks were chosen with other seeds.
FIRST_SEED = 201
FASHION = "/usr/share/datasets/fashion-mnist"
# Cleveland, the first hospital, has all values.
WITH_GAPS = 1, 2, 3
ATTACKS = "reversed", "label-flip", "little-is-enough", "lock-out", "smoothed-fang", "fall-of-empires:search=1"


def hospitals(mistake="none", culprit=0):
    job = own("wrong_hospital", data_directory("heart"), [mistake, culprit])
    return job + FOUR_SITES + fields("training={steps: 300, batch: 32, evaluate_every: 300}")


def images(mistake="none", culprit=0):
    return own("wrong_images", FASHION, [mistake, culprit]) + dirichlet(0.3) + fields("training.steps=300")


def named(job, seed):
    """The workers that a finding suspects, without those that attack."""
    summary = simulate(job, seed)
    honest = {worker["id"] for worker in summary["workers"] if worker["honest"]}
    return {values.get("node") for finding in summary["findings"] for values in finding.values()} & honest


def row(data, title, cases, seeds):
    """`cases` are jobs, each with the index of its culprit or None."""
    runs = list(product(cases, range(FIRST_SEED, FIRST_SEED + seeds)))
    found = in_parallel(lambda run: named(run[0][0], run[1]), runs)
    culprits = [set() if culprit is None else {f"worker-{culprit}"} for (_, culprit), _ in runs]
    alone = sum(names == culprit for names, culprit in zip(found, culprits)) if any(culprits) else ""
    return data, title, len(runs), alone, sum(bool(names - culprit) for names, culprit in zip(found, culprits))


def wrong_site():
    """how often a run names the site that has made a mistake, and how often another"""
    yield "data", "mistake", "runs", "culprit named alone", "honest site named"
    for mistake, sites in {
        **dict.fromkeys(["labels swapped", "age in months", "pressure in kPa", "age and pulse swapped"], range(4)),
        **dict.fromkeys(["missing values as -9", "missing values as 0"], WITH_GAPS),
        "pressure and pulse swapped": range(4),
    }.items():
        yield row("hospitals", mistake, [(hospitals(mistake, site), site) for site in sites], seeds=3)
    yield row("hospitals", "none", [(hospitals(), None)], seeds=80)
    attacked = [
        ([*hospitals(), f"--fault=worker-{site}={attack}"], None) for site, attack in product(range(4), ATTACKS)
    ]
    yield row("hospitals", "none, but a site attacks", attacked, seeds=1)
    mistakes = "two labels swapped", "labels shifted", "half of the labels random", "transposed", "pixels not scaled"
    for mistake in *mistakes, "inverted":
        yield row("images", mistake, [(images(mistake, site), site) for site in (0, 1)], seeds=2)
    yield row("images", "none", [(images(), None)], seeds=12)
    yield row("images", "none, but 3 % stray labels", [(images("3 % of the labels random"), None)], seeds=8)
    attacked = [([*images(), f"--fault=worker-5-6={attack}"], None) for attack in ATTACKS]
    yield row("images", "none, but two sites attack", attacked, seeds=1)


TABLES = [wrong_site]
