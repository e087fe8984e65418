"""Recovers training images from the momentums that a server receives, without and with differential privacy.

Each row of the first layer's gradient is a weighted sum of the batch's images. With more rows than images, the images
lie in the span of the rows. They stand out there, since most of their pixels are 0 and none is negative.
"""

import json
import pathlib
import tempfile
from dataclasses import dataclass

import numpy as np
from inversion_recorder import ATTACKED_STEPS
from matplotlib.figure import Figure
from pages import ROOT
from runs import PROGRAM, fields, output, own, percent, read_mnist

# These describe topologies/mnist.yaml, so every server knows them.
SIDE = 28
PIXELS = SIDE * SIDE
UNITS = 100
BATCH = 32
MOMENTUM = 0.9
PIXEL_MEAN = 0.1307
PIXEL_DEVIATION = 0.3081
# The first pixels of the top row are black in every image.
BLACK = slice(0, 12)

STEPS = 250
RECORDING_WORKER = 6
SEARCH_STARTS = 800
SEARCH_THRESHOLDS = np.geomspace(0.05, 0.002, 100, dtype=np.float32)
SEARCH_INERTIA = 0.8
WHITENING_ROUNDS = 3
PIXEL_WEIGHT_MIN = 0.02
NOISE_MARGIN = 1.5
RECOVERED_CORRELATION_MIN = 0.99
SHOWN_IMAGES = 16

EXACT = "no privacy, `float32`"
WITHOUT_PRIVACY = "no privacy, the default `int8`"
WITH_PRIVACY = "DP-SGD, epsilon 3"
# DP-SGD clips each example's gradient in place of the batch's. 0.1 is the least noise that a topology can set.
SETTINGS = {
    EXACT: ["training.precision=float32"],
    WITHOUT_PRIVACY: [],
    "DP-SGD, noise multiplier 0.1": ["training.gradient_clip=null", "training.privacy={clip: 1, noise: 0.1}"],
    WITH_PRIVACY: ["training.gradient_clip=null", "training.privacy={clip: 1, epsilon: 3, delta: 1.0e-5}"],
}


@dataclass
class Matches:
    """Images as rows, the guess that is most like each, and the correlation of the two."""

    images: np.ndarray
    guesses: np.ndarray
    correlations: np.ndarray


def simulate(settings, directory):
    """Trains without attackers, records the run in `directory`, and returns its summary."""
    recorder = ROOT / "scripts/measurements/inversion_recorder.py"
    # To count its classes, a worker would read images that are in no batch.
    job = own("observed") + fields(f"training.steps={STEPS}", "training.balance=none", *settings)
    job += [
        f"--code={recorder}",
        f"--fault=worker-{RECORDING_WORKER}=python:{recorder}:record:known={RECORDING_WORKER}",
    ]
    # The run must not spend from the user's ledgers.
    variables = {"RECORDING": directory, "XDG_STATE_HOME": directory, "BYZSGD_LEDGER": ""}
    return json.loads(output(PROGRAM, "simulate", *job, "--quiet", "--json", **variables))


def unit_rows(rows):
    return rows / np.maximum(np.linalg.norm(rows, axis=1, keepdims=True), 1e-30)


def correlations(left, right):
    """Pearson's correlation of each row of `left` with each row of `right`."""
    return unit_rows(left - left.mean(axis=1, keepdims=True)) @ unit_rows(right - right.mean(axis=1, keepdims=True)).T


def first_layer(vector):
    """The first layer's rows. Its biases undo the normalization of the inputs, so that a black pixel adds 0."""
    weights = vector[: UNITS * PIXELS].reshape(UNITS, PIXELS).astype(float)
    biases = vector[UNITS * PIXELS :][:UNITS].astype(float)
    return PIXEL_DEVIATION * weights + PIXEL_MEAN * biases[:, None]


def sparse_vectors(basis):
    """Searches the span of orthonormal rows for sparse, non-negative vectors, by thresholding and projecting."""
    lengths = np.linalg.norm(basis, axis=0)
    whitened = basis[:, lengths > PIXEL_WEIGHT_MIN * lengths.max()]
    # Gives all pixels that are in use the same weight, so that fewer searches end at the same image.
    for _ in range(WHITENING_ROUNDS):
        orthonormal, triangle = np.linalg.qr(unit_rows(whitened.T))
        whitened = orthonormal.T
        basis = np.linalg.solve(triangle.T, basis)
    current = unit_rows(np.random.default_rng(0).standard_normal((SEARCH_STARTS, len(basis)), np.float32))
    previous = current
    for threshold in SEARCH_THRESHOLDS:
        pixels = np.maximum((current + SEARCH_INERTIA * (current - previous)) @ whitened, threshold)
        previous = current
        current = unit_rows((pixels - threshold**2 / pixels) @ whitened.T)
    return current @ basis


def invert(gradient, model):
    """Guesses of the images behind any multiple of a gradient."""
    rows = first_layer(gradient)
    weights = first_layer(model)
    # Black pixels have only weight decay and noise, and so reveal the size of both.
    rows -= weights * np.vdot(rows[:, BLACK], weights[:, BLACK]) / np.vdot(weights[:, BLACK], weights[:, BLACK])
    noise_singular_value = rows[:, BLACK].std() * (np.sqrt(UNITS) + np.sqrt(PIXELS))
    _, singular_values, basis = np.linalg.svd(rows, full_matrices=False)
    # Noise and rounding can hide the rank, so the search also tries as many directions as a batch has images, and all.
    rank = np.count_nonzero(singular_values > NOISE_MARGIN * noise_singular_value)
    found = [sparse_vectors(basis[:count].astype(np.float32)) for count in sorted({rank, BATCH, UNITS} - {0})]
    return np.vstack([*found, rows, -rows])


def attack(directory, step):
    """Guesses of the images of all recorded workers in a step, from nothing but what a server has."""
    received = np.load(directory / f"received-{step}.npz")
    momentums = received["momentums"].astype(float)
    previous = np.load(directory / f"received-{step - 1}.npz")["momentums"].astype(float)
    # The recording lacks the senders' names, but a momentum is most like the previous one of its worker.
    previous = previous[correlations(momentums, previous).argmax(axis=1)]
    return np.vstack([invert(gradient, received["model"]) for gradient in momentums - MOMENTUM * previous])


def true_indices(directory, step):
    """The images that the recorded workers have read in a step, worker by worker. Only the scoring knows them."""
    reads = np.unique(np.loadtxt(directory / f"reads-{step}", int), axis=0)
    return reads[reads[:, 0] != RECORDING_WORKER, 1]


def match(images, guesses):
    table = correlations(images, guesses)
    return Matches(images, guesses[table.argmax(axis=1)], table.max(axis=1))


def score(steps):
    """Two cells of the table: the recovered images, and the median correlation."""
    values = np.concatenate([matches.correlations for matches in steps])
    return f"{np.count_nonzero(values >= RECOVERED_CORRELATION_MIN)} of {len(values)}", f"{np.median(values):.2f}"


def measure(name, directory, images):
    """A row of the table, and the matches of the middle step."""
    summary = simulate(SETTINGS[name], directory)
    random = np.random.default_rng(0)
    batches = []
    controls = []
    for step in ATTACKED_STEPS:
        guesses = attack(directory, step)
        used = true_indices(directory, step)
        unused = random.choice(np.setdiff1d(np.arange(len(images)), used), len(used), replace=False)
        batches.append(match(images[used], guesses))
        controls.append(match(images[unused], guesses))
    return (name, *score(batches), *score(controls), percent(summary["accuracy"])), batches[len(batches) // 2]


def draw(shown):
    """Shows the first images of a batch of each run, whether or not they were recovered."""
    figure = Figure(figsize=(9, 4.5), layout="constrained")
    panels = {
        "Without differential privacy, in float32": shown[EXACT],
        "Without differential privacy, in the default int8": shown[WITHOUT_PRIVACY],
        "With differential privacy (epsilon 3)": shown[WITH_PRIVACY],
    }
    for axes, (title, matches) in zip(figure.subplots(len(panels)), panels.items()):
        tiles = [
            [(image / image.max()).reshape(SIDE, SIDE) for image in row[:SHOWN_IMAGES]]
            for row in (matches.images, matches.guesses)
        ]
        axes.imshow(np.block(tiles), cmap="gray_r", vmin=0, vmax=1, interpolation="nearest")
        axes.set_title(title, loc="left", fontweight="bold")
        axes.set_xticks([])
        axes.set_yticks([0.5 * SIDE, 1.5 * SIDE], ["a worker's images", "recovered by a server"])
        axes.tick_params(length=0)
    figure.savefig(ROOT / "Documentation/pictures/inversion.png", dpi=130)


def inversion():
    """the images that a server recovers, with their picture"""
    scores = "images recovered", "median correlation", "control: recovered", "control: median correlation"
    yield "workers use", *scores, "test accuracy"
    images, _ = read_mnist("train")
    shown = {}
    for name in SETTINGS:
        with tempfile.TemporaryDirectory() as directory:
            row, shown[name] = measure(name, pathlib.Path(directory), images)
        yield row
    draw(shown)


TABLES = (inversion,)
