"""Aggregation rules and attacks as functions.

Drawn calls give what naive versions in NumPy give, or an error that says what is wrong.
"""

import doctest
import inspect
import itertools
import os
import pickle
import random
import re
import signal
import threading
import unittest
import warnings
from math import comb

import numpy as np
import torch
from torch import nn

import byzsgd
from byzsgd._client.federated import Rounds

CALLS = 10_000
THREADS = 4


def squares(x):
    """The squared distances of all pairs."""
    return ((x[:, None] - x[None]) ** 2).sum(2)


def trimmed(x, f):
    return np.sort(x, axis=0)[f : len(x) - f].mean(0)


def around(x, f, centre):
    """The mean of each column's n - f values closest to its centre; of two that are equally close, the smaller one."""
    x = np.sort(x, axis=0)
    return np.take_along_axis(x, np.argsort(np.abs(x - centre), axis=0, kind="stable")[: len(x) - f], axis=0).mean(0)


def krum(x, f, keep=1):
    scores = np.sort(squares(x), axis=1)[:, 1 : len(x) - f - 1].sum(1)
    return x[np.argsort(scores, kind="stable")[:keep]].mean(0)


def mda(x, f):
    distances = squares(x)
    sets = [list(chosen) for chosen in itertools.combinations(range(len(x)), len(x) - f)]
    return x[min(sets, key=lambda chosen: distances[np.ix_(chosen, chosen)].max())].mean(0)


def clip(x, limit):
    norms = np.linalg.norm(x, axis=1, keepdims=True)
    return x * np.minimum(1, limit / np.maximum(norms, 1e-300))


def nearest(x, f):
    return np.stack([x[np.argsort(row, kind="stable")[: len(x) - f]].mean(0) for row in squares(x)])


def arc(x, f):
    return clip(x, np.sort(np.linalg.norm(x, axis=1))[::-1][2 * f * (len(x) - f) // len(x)])


# The naive version of each rule, and the smallest n for f.
RULES = {
    "average": (lambda x, f: x.mean(0), lambda f: f + 1),
    "median": (lambda x, f: np.median(x, axis=0), lambda f: 2 * f + 1),
    "trimmed-mean": (trimmed, lambda f: 2 * f + 1),
    "meamed": (lambda x, f: around(x, f, np.median(x, axis=0)), lambda f: 2 * f + 1),
    "phocas": (lambda x, f: around(x, f, trimmed(x, f)), lambda f: 2 * f + 1),
    "mda": (mda, lambda f: 2 * f + 1),
    "krum": (krum, lambda f: 2 * f + 3),
    "multi-krum": (lambda x, f: krum(x, f, len(x) - f - 2), lambda f: 2 * f + 3),
    "cge": (
        lambda x, f: x[np.argsort(np.linalg.norm(x, axis=1), kind="stable")[: len(x) - f]].mean(0),
        lambda f: 2 * f + 1,
    ),
    "centered-clipping:radius=2": (lambda x, f: clip(x, 2).mean(0), lambda f: 2 * f + 1),
}
STEPS = {"nnm": nearest, "arc": arc, "clip:norm=1.5": lambda x, f: clip(x, 1.5)}

# Wrong arguments, and what the error says.
WRONG = [
    ({"f": -1}, "f must be an integer from 0"),
    ({"f": 1 << 70}, "f must be an integer from 0"),
    ({"f": 99}, "needs n >= |from 0 to n - 1"),
    ({"f": 0.5}, "f must be an integer"),
    ({"f": "2"}, "f must be an integer"),
    ({"rule": "means"}, "there is no rule 'means'; there are: guarded-mda, mda"),
    ({"rule": ""}, "a name, such as"),
    ({"rule": "mda\0x"}, "there is no rule 'mda x'"),
    ({"rule": "nnm"}, "is a pre-aggregation"),
    ({"rule": "mda:keep=1"}, "'mda' has no parameter 'keep'"),
    ({"rule": "multi-krum:keep=nan"}, "is not PARAMETER=NUMBER"),
    ({"rule": "multi-krum:keep=2.5"}, "must be an integer"),
    ({"rule": {"multi-krum": {"keep": -1}}}, "must be from 1 to"),
    ({"rule": 5}, "must be a name"),
    ({"rule": {"geometric-median": 5}}, "must name the parameters"),
    ({"rule": {"rule": "mda", "after": []}}, "must have only 'rule' and 'before'"),
    ({"before": ["clip"]}, "'clip' needs 'norm'"),
    ({"before": "median"}, "there is no pre-aggregation 'median'"),
    ({"rule": "mda", "before": ["bucketing:size=99"], "f": 1}, "needs n >= 2f [+] 1"),
    ({"seed": -1}, "seed must be an integer from 0"),
    ({"threads": 0}, "threads must be from 1"),
    ({"previous": np.zeros(999)}, "previous differs"),
    ({"memory": np.zeros((1, 999), np.float32)}, "memory must be a dictionary"),
    ({"memory": {0: np.zeros(2, np.float32)}}, "is not from vectors of this size"),
    ({"memory": {}, "senders": "aa"}, "senders must have another name for each"),
    ({"vectors": []}, "there are no vectors"),
    ({"vectors": np.zeros((3, 0))}, "no elements"),
    ({"vectors": np.zeros(3)}, "matrix of shape"),
    ({"vectors": np.zeros((3, 2, 2))}, "matrix of shape"),
    ({"vectors": np.float32(1)}, "matrix of shape"),
    ({"vectors": None}, "iterable"),
    ({"vectors": [np.zeros((2, 2))] * 3}, "must have one axis"),
    ({"vectors": ["abc"]}, "must have real numbers"),
    ({"vectors": np.zeros((3, 2), complex)}, "must have real numbers"),
    ({"vectors": torch.zeros(3, 2, dtype=torch.cfloat)}, "must have real numbers"),
    ({"vectors": np.ma.masked_array(np.zeros((3, 2)), True)}, "must have real numbers"),
    ({"vectors": [[None, 1]]}, "must have real numbers"),
    ({"vectors": [np.zeros(3), [np.zeros(3)]]}, "vector 1 differs from vector 0"),
]


class Draw:
    """A drawn call of `aggregate`, and what it has to give."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.generator = np.random.default_rng(seed)
        rule, (naive, least) = self.random.choice(list(RULES.items()))
        f = self.random.randrange(4)
        n = least(f) + self.random.randrange(3)
        d = self.random.choice([1, 2, 3, 7, 40])
        vectors = self.generator.normal(self.generator.normal(size=d), size=(n, d))
        vectors, self.kind, values = self.convert(vectors)
        self.arguments = {"vectors": self.contain(vectors), "rule": rule, "f": f, "threads": self.random.choice([1, 3])}
        self.error = None
        self.largest = np.abs(values).max()
        # After a step, vectors can be so close to each other that rounding decides which ones a rule selects.
        if rule in ("median", "trimmed-mean", "centered-clipping:radius=2") and self.random.random() < 0.5:
            step = self.random.choice(list(STEPS))
            self.arguments["before"] = [step]
            values = STEPS[step](values, f)
        self.expected = naive(values, f)
        if self.random.random() < 0.3:
            self.spoil(vectors, n, d)

    def convert(self, x):
        """These vectors in another type and layout, the type of the result, and the numbers that the rule gets."""
        kind = self.random.choice(["f4", "f4", "f8", "f2", ">f4", "i8", "bfloat16", "tensor", "gradient"])
        if kind in ("bfloat16", "tensor", "gradient"):
            x = torch.from_numpy(x).to(torch.bfloat16 if kind == "bfloat16" else torch.float32)
            x = self.random.choice(
                [lambda: x, lambda: x.t().contiguous().t(), lambda: x.repeat_interleave(2, 1)[:, ::2]]
            )()
            return x.requires_grad_(kind == "gradient"), x.dtype, x.detach().double().numpy()
        x = (1e5 * x if kind == "i8" else x).astype(kind)
        layouts = {
            "plain": lambda: x,
            "fortran": lambda: np.asfortranarray(x),
            "reversed": lambda: x[::-1, ::-1].copy()[::-1, ::-1],
            "strided": lambda: np.repeat(np.repeat(x, 2, 0), 3, 1)[::2, ::3],
            "unaligned": self.unaligned(x),
            "broadcast": lambda: x,
        }
        x = self.random.choice(list(layouts.values()))()
        x.flags.writeable = self.random.random() < 0.5
        return x, np.dtype("f4" if kind == "i8" else kind), x.astype("f4").astype("f8")

    @staticmethod
    def unaligned(x):
        def make():
            memory = np.zeros(x.nbytes + 1, np.uint8)[1:].view(x.dtype).reshape(x.shape)
            memory[...] = x
            return memory

        return make

    def contain(self, x):
        """The rows of `x` in one of the forms that `aggregate` takes."""
        end = self.random.randrange(x.shape[1] + 1)
        return self.random.choice(
            [
                lambda: x,
                lambda: list(x),
                lambda: tuple(x),
                lambda: [[row[:end], row[end:].reshape(-1, 1)] for row in x],
                lambda: [{"weight": row[:end], "bias": row[end:]} for row in x],
            ]
        )()

    def spoil(self, x, n, d):
        """Makes something wrong."""
        if self.random.random() < 0.7:
            changes, self.error = self.random.choice(WRONG)
            self.arguments.update(changes)
        elif self.random.random() < 0.5 or not isinstance(x, np.ndarray) or x.dtype.kind == "i":
            rows = list(x)
            rows[self.random.randrange(1, n) if n > 1 else 0] = x[0][:0]
            self.arguments["vectors"] = rows
            self.error = "differs from vector|no elements"
        else:
            x = x.copy()
            x[self.random.randrange(n), self.random.randrange(d)] = self.random.choice([np.nan, np.inf, -np.inf])
            self.arguments["vectors"] = self.contain(x)
            self.error = "must be finite"

    def check(self):
        """What is wrong with the result; None if it is right."""
        try:
            result = byzsgd.aggregate(**self.arguments)
        except (ValueError, TypeError) as error:
            return (
                None
                if self.error and re.search(self.error, str(error))
                else f"{type(error).__name__}: {error}; expected {self.error}"
            )
        if self.error:
            return f"no error; expected {self.error}"
        layers = result.values() if isinstance(result, dict) else result if isinstance(result, list) else [result]
        if any(layer.dtype != self.kind for layer in layers):
            return f"{[layer.dtype for layer in layers]} instead of {self.kind}"
        numbers = np.concatenate(
            [
                torch.as_tensor(np.asarray(layer, "f8") if isinstance(layer, np.ndarray) else layer).double().ravel()
                for layer in layers
            ]
        )
        precision = {torch.bfloat16: 2**-8, np.dtype("f2"): 2**-10}.get(self.kind, 1e-6)
        error = np.abs(numbers - self.expected).max() / self.largest
        return None if error <= 2 * precision else f"{numbers} instead of {self.expected}"


class Aggregation(unittest.TestCase):
    def test_drawn_calls(self):
        first = int(os.environ.get("BYZSGD_SEED", 1))
        failures = []

        def run(thread):
            for seed in range(first + thread, first + CALLS, THREADS):
                draw = Draw(seed)
                wrong = draw.check()
                if wrong:
                    failures.append(f"Draw({seed}): {wrong}\n{draw.arguments}")

        threads = [threading.Thread(target=run, args=(thread,)) for thread in range(THREADS)]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        if failures:
            self.fail(f"{len(failures)} of {CALLS} calls; the first: {failures[0]}")

    def test_extreme_values(self):
        """Equal, tiny and huge numbers give a finite result with every rule after every step."""
        values = np.array([0, -0.0, 1e-45, -1e-45, 1, 3.4e38, -3.4e38], "f4")
        steps = [[], *([{"clip": 1} if step["name"] == "clip" else step["name"]] for step in byzsgd.pre_aggregations())]
        for rule, before in itertools.product(byzsgd.rules(), steps):
            for seed in range(20):
                generator = np.random.default_rng(seed)
                x = generator.choice(generator.choice(values, 3), size=(14, generator.integers(1, 5)))
                self.assertTrue(
                    np.isfinite(byzsgd.aggregate(x, rule["name"], 1, before=before, seed=seed)).all(),
                    f"{rule['name']}, {before}, {seed}",
                )

    def test_layers(self):
        """Models give the result of their parameters in one vector, whether or not a rule works layer by layer."""
        torch.manual_seed(1)
        models = [nn.Sequential(nn.Linear(3, 40), nn.BatchNorm1d(40), nn.Linear(40, 2)) for _ in range(7)]
        for rule in byzsgd.rules():
            with self.subTest(rule["name"]):
                combined = byzsgd.aggregate([model.state_dict() for model in models], rule["name"], 1)
                flat = byzsgd.aggregate(
                    [nn.utils.parameters_to_vector(model.parameters()) for model in models], rule["name"], 1
                )
                models[0].load_state_dict(combined)
                self.assertTrue(torch.equal(nn.utils.parameters_to_vector(models[0].parameters()), flat))

    def test_large_layers(self):
        """These go to the library one by one."""
        layers = np.random.default_rng(1).normal(size=(7, 3, 20_000)).astype("f4")
        np.testing.assert_array_equal(byzsgd.aggregate(map(list, layers), "median"), np.median(layers, axis=0))

    def test_the_layer_that_is_not_finite(self):
        for rule in "median", "mda":
            with self.assertRaisesRegex(
                ValueError, "vector 2 must be finite, but in layer 1 there is a NaN or an infinity"
            ):
                byzsgd.aggregate(
                    [[np.zeros(5), np.float64(0)], [np.zeros(5), np.float64(0)], [np.zeros(5), np.float64(1e300)]], rule
                )

    def test_children(self):
        """A process may fork while its other threads aggregate."""
        x = np.random.default_rng(1).normal(size=(9, 50_000)).astype("f4")
        isDone = threading.Event()
        expected = byzsgd.aggregate(x, "mda", 2, threads=2)

        def work():
            while not isDone.is_set():
                byzsgd.aggregate(x, "mda", 2, threads=2)

        thread = threading.Thread(target=work)
        thread.start()
        try:
            for _ in range(20):
                child = os.fork()
                if child == 0:
                    status = 1
                    try:
                        # Ends a child that waits for a lock of its parent.
                        signal.alarm(60)
                        status = int(not np.array_equal(byzsgd.aggregate(x, "mda", 2, threads=2), expected))
                    finally:
                        os._exit(status)
                self.assertEqual(os.waitpid(child, 0)[1], 0)
        finally:
            isDone.set()
            thread.join()

    def test_documentation(self):
        """The examples of the docstrings run, and print what they say."""
        for module in byzsgd, inspect.getmodule(byzsgd.aggregate):
            results = doctest.testmod(module, globs={"byzsgd": byzsgd})
            self.assertGreater(results.attempted, 0)
            self.assertEqual(results.failed, 0)

    def test_the_default_tolerates_the_most_that_the_rule_permits(self):
        x = np.random.default_rng(0).normal(size=(10, 3))
        for rule, f in ("mda", 3), ("trimmed-mean", 3), ("bulyan", 1):
            np.testing.assert_array_equal(byzsgd.aggregate(x, rule), byzsgd.aggregate(x, rule, f))

    def test_a_plain_average_causes_a_warning(self):
        x = np.eye(3)
        with self.assertWarnsRegex(UserWarning, "mda is a plain average, since f is 0"):
            byzsgd.aggregate(x, "mda")
        with warnings.catch_warnings():
            warnings.simplefilter("error")
            byzsgd.aggregate(x, "mda", 0)
            byzsgd.aggregate(x[:1], "mda")
            byzsgd.aggregate(x, "median")
            byzsgd.aggregate(x, "average")

    def test_adapters_warn_once_of_a_plain_average(self):
        models = {client: ({"weight": row}, False) for client, row in enumerate(np.eye(3))}
        for f, count in (0, 1), (1, 0):
            logged = []
            rounds = Rounds("mda", f, (), np.asarray, logged.append)
            for seed in range(2):
                rounds.combine({"weight": np.zeros(3)}, models, seed)
            self.assertEqual(["plain average" in line for line in logged], [True] * count)

    def test_adapters_remember_lasting_deviations_by_client(self):
        x = np.random.default_rng(1).normal(size=(3, 4, 6)).astype(np.float32)
        rounds = Rounds("guarded-mda", 1, (), np.asarray, self.fail)
        memory = {}
        for seed, vectors in enumerate(x):
            expected = byzsgd.aggregate(vectors, "guarded-mda", 1, memory=memory)
            models = {client: ({"weight": vectors[client]}, True) for client in np.roll(range(4), seed)}
            combined = rounds.combine({"weight": np.zeros(6, np.float32)}, models, seed)
            np.testing.assert_array_equal(combined["weight"], expected)
        self.assertFalse(np.array_equal(expected, byzsgd.aggregate(x[-1], "guarded-mda", 1)))

    def test_the_memory_follows_the_senders(self):
        x = np.random.default_rng(1).normal(size=(5, 4, 7)).astype(np.float32)
        by_index = {}
        by_name = {}
        for turn, vectors in enumerate(x):
            order = np.roll(range(4), turn)
            expected = byzsgd.aggregate(vectors, "guarded-mda", 1, memory=by_index)
            found = byzsgd.aggregate(
                vectors[order], "guarded-mda", 1, memory=by_name, senders=["abcd"[i] for i in order]
            )
            np.testing.assert_allclose(found, expected, atol=1e-5)
        self.assertEqual(sorted(by_name), list("abcd"))

    def test_a_harmful_sender_loses_its_weight_although_it_skips_every_other_round(self):
        """It is as far from the others as they are from each other, but it holds the first element back."""
        random = np.random.default_rng(1)
        memory = {}
        gains = []
        for turn in range(61):
            vectors = random.normal(size=(5, 20)).astype(np.float32)
            vectors[:, 0] += [3, 3, 3, 3, -2]
            vectors = vectors[: 5 - turn % 2]
            result = byzsgd.aggregate(vectors, "guarded-mda:weight=0", 1, memory=memory)
            memory = pickle.loads(pickle.dumps(memory))
            if turn > 20 and turn % 2 == 0:
                gains.append(result[0] - byzsgd.aggregate(vectors, "guarded-mda", 1)[0])
        self.assertGreater(np.mean(gains), 0.25)

    def test_a_failed_call_leaves_the_memory_unchanged(self):
        memory = {}
        byzsgd.aggregate(np.eye(4), "guarded-mda", 1, memory=memory)
        before = pickle.dumps(memory)
        with self.assertRaisesRegex(ValueError, "momentum must be from 0 to below 1"):
            byzsgd.aggregate(np.eye(4), "guarded-mda", 1, memory=memory, momentum=1)
        self.assertEqual(pickle.dumps(memory), before)

    def test_state_that_the_rule_would_not_read_is_refused(self):
        for rule, state, error in (
            ("mda", {"memory": {}}, "memory is only for guarded-mda, but the rule is mda"),
            ("multi-krum:keep=1", {"previous": np.zeros(5)}, "previous is only for centered-clipping"),
            ("guarded-mda", {"senders": "abcde"}, "senders is only for memory"),
        ):
            with self.assertRaisesRegex(ValueError, error):
                byzsgd.aggregate(np.eye(5), rule, 1, **state)

    def test_adapters_clip_around_the_previous_aggregate(self):
        rounds = Rounds({"centered-clipping": {"radius": 2}}, 0, (), np.asarray, lambda warning: None)
        models = {"only": ({"weight": np.float32([100])}, True)}
        changes = [rounds.combine({"weight": np.float32([0])}, models, seed)["weight"][0] for seed in range(2)]
        np.testing.assert_allclose(changes[1] - changes[0], 2)

    def test_each_layer_has_its_own_allowance(self):
        """The weighted mean is above 10, and the clamp gives 1. The second layer needs none of its large allowance."""
        rows = np.float32([[0, -100], [1, 100], [900, 0]])
        by_layer = byzsgd.aggregate([np.split(row, 2) for row in rows], "guarded-mda", 1)
        np.testing.assert_allclose(by_layer, [[1.3], [0]], atol=1e-5)
        np.testing.assert_allclose(byzsgd.aggregate(rows, "guarded-mda", 1), [2, 0], atol=1e-5)

    def test_many_vectors(self):
        x = np.random.default_rng(1).normal(size=(5_001, 2))
        self.assertLess(np.abs(byzsgd.aggregate(x[:5_000], "median", 2_000) - np.median(x[:5_000], axis=0)).max(), 1e-6)
        with self.assertRaisesRegex(ValueError, "from 1 to 5000 vectors, not 5001"):
            byzsgd.aggregate(x, "median")


class Catalogue(unittest.TestCase):
    def test_conditions(self):
        """The text of each condition agrees with what the rule permits."""
        sizes = [(n, f) for n in (*range(1, 14), 131, 500) for f in range(n) if f < 14 or f in (64, 65)]
        for n, f in sizes:
            for rule in byzsgd.rules(n, f):
                text = (
                    rule["condition"]
                    .replace(", keep <= n - f - 2", "")
                    .replace("C(n, f)", "comb(n,f)")
                    .replace(", ", " and ")
                    .replace("^", "**")
                )
                condition = re.sub(r"(?<=[0-9)]) ?(?=[f(])|(?<=f) (?=n)", "*", text)
                self.assertEqual(
                    eval(condition, {"comb": comb, "n": n, "f": f}),
                    rule["violation"] is None,
                    f"{rule} for {n} and {f}",
                )

    def test_guarantees(self):
        kappa = {rule["name"]: rule["kappa"] for rule in byzsgd.rules(10, 3)}
        self.assertAlmostEqual(kappa["trimmed-mean"], 3 / (10 - 2 * 3))
        self.assertIsNone(kappa["average"])
        mixed = {rule["name"]: rule["kappa"] for rule in byzsgd.rules(10, 3, before="nnm")}
        self.assertAlmostEqual(mixed["trimmed-mean"], 8 * 3 / 7 * (kappa["trimmed-mean"] + 1))
        self.assertEqual([step["name"] for step in byzsgd.pre_aggregations()], ["nnm", "bucketing", "clip", "arc"])
        for n, f in (3, 3), (0, 0):
            with self.assertRaisesRegex(ValueError, f"f from 0 to n - 1 .*, but n = {n}"):
                byzsgd.rules(n, f)
        with self.assertRaisesRegex(ValueError, "which need n"):
            byzsgd.rules(f=2)


class Attacks(unittest.TestCase):
    HONEST = np.random.default_rng(1).normal(size=(7, 5)).astype("f4")

    def test_formulas(self):
        mean = self.HONEST.mean(0)
        deviation = self.HONEST.std(0, ddof=1)
        for name, expected in {
            "little-is-enough:z=1.5": mean - 1.5 * deviation,
            "fall-of-empires": -0.1 * mean,
            "mimic": self.HONEST[0],
            "sign-flip": -mean,
            "reversed:scale=3": -3 * mean,
            "bias": mean + 1,
            "zero": 0 * mean,
            "nan": mean * np.nan,
            "infinite": mean * 0 + np.inf,
            "anti-cge": -mean / np.linalg.norm(mean) * np.linalg.norm(self.HONEST, axis=1).min(),
            # Of 10 workers, 3 are Byzantine. 3 of the 7 honest ones have to be farther away.
            "little-is-enough": mean - 0.1800124 * deviation,
        }.items():
            with self.subTest(name):
                np.testing.assert_allclose(byzsgd.attack(name, self.HONEST), expected, rtol=1e-5, atol=1e-6)
        self.assertEqual(
            {attack["name"] for attack in byzsgd.attacks()} - {"random", "partial-drop", "huge-norm"},
            {
                "min-max",
                "min-sum",
                "fang",
                "smoothed-fang",
                "little-is-enough",
                "fall-of-empires",
                "mimic",
                "sign-flip",
                "reversed",
                "bias",
                "zero",
                "nan",
                "infinite",
                "anti-cge",
            },
        )

    def test_a_search_does_more_damage(self):
        def damage(name):
            forged = byzsgd.attack(name, self.HONEST, n=9, f=2, rule="trimmed-mean")
            return np.linalg.norm(
                byzsgd.aggregate([*self.HONEST, forged, forged], "trimmed-mean", 2) - self.HONEST.mean(0)
            )

        self.assertGreater(damage("little-is-enough:search=1"), damage("little-is-enough"))

    def test_errors(self):
        for arguments, error in [
            ({"name": "crash:step=1"}, "there is no attack 'crash'; there are: little-is-enough"),
            ({"name": "burst-inflation"}, "other faults work only in a run"),
            ({"name": "mimic:until=3"}, "has no parameter 'until'"),
            ({"name": "little-is-enough:search=1,z=2"}, "conflicts with search=1"),
            ({"n": 8, "f": 2}, "7 honest vectors need n >= 7 [+] f"),
            ({"n": 7}, "f >= 1"),
            ({"name": "fall-of-empires:search=1", "rule": "bulyan"}, "bulyan needs n >= 4f [+] 3"),
        ]:
            with self.subTest(arguments), self.assertRaisesRegex(ValueError, error):
                byzsgd.attack(**{"name": "mimic", "honest": self.HONEST, **arguments})
