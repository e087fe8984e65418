"""A regression behind a batch normalisation, at four sites of very different sizes."""

import numpy as np
from flwr.client import NumPyClient
from flwr.common import ndarrays_to_parameters
from flwr.server import ServerConfig
from flwr.server.strategy import FedAvg

SIZES = [6400, 300, 64, 0]
ROUNDS = ServerConfig(num_rounds=3)
# The scale, the offset, the running mean and the running variance.
INITIAL = [np.full(3, value, np.float32) for value in (1, 0, 0, 1)]


def train(arrays, site):
    if SIZES[site] == 0:
        return [np.full_like(array, 99) for array in arrays]
    scale, offset, mean, variance = arrays
    inputs = np.random.default_rng(site).normal(site, 1 + site, (SIZES[site], 3)).astype(np.float32)
    normalised = (inputs - inputs.mean(0)) / inputs.std(0)
    errors = scale * normalised + offset - 2 * inputs
    trained = [scale - 0.3 * (errors * normalised).mean(0), offset - 0.3 * errors.mean(0)]
    return [*trained, (mean + inputs.mean(0)) / 2, (variance + inputs.var(0)) / 2]


class Site(NumPyClient):
    def __init__(self, site):
        self.site = site

    def fit(self, parameters, config):
        return train(parameters, self.site), SIZES[self.site], {}


def strategy():
    return FedAvg(
        min_available_clients=4,
        min_fit_clients=4,
        fraction_evaluate=0,
        initial_parameters=ndarrays_to_parameters(INITIAL),
        evaluate_fn=lambda number, arrays, config: np.save("final.npy", arrays),
    )
