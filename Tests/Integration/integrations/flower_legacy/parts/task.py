"""A linear regression in Flower's legacy API. The other files start it in each possible way."""

import os
import signal
from pathlib import Path

import numpy as np
from flwr.client import NumPyClient
from flwr.server.strategy import FedAvg

TRUTH = np.arange(1.0, 5.0)
# Flower's server never sees the clients' globals, nor they its.
has_strategy = False


class Site(NumPyClient):
    def __init__(self, index, deadly_round=None):
        self.inputs = np.random.default_rng(index).normal(size=(50, 4))
        self.index = index
        self.deadly_round = deadly_round

    def get_parameters(self, config):
        return [np.full(4, -1.0), np.array(7)]

    def fit(self, parameters, config):
        assert not has_strategy
        if config["round"] == self.deadly_round and not os.path.exists("killed"):
            Path("killed").touch()
            # The parent is the process of the app's server, and its parent the node.
            node = Path(f"/proc/{os.getppid()}/stat").read_text().split()[3]
            os.kill(int(node), signal.SIGKILL)
            signal.pause()
        weight, counter = parameters
        gradient = self.inputs @ (weight - TRUTH) @ self.inputs / len(self.inputs)
        return [weight - 0.8 / config["round"] ** 0.5 * gradient, counter], len(self.inputs), {"name": f"{self.index}"}

    def evaluate(self, parameters, config):
        return float(self.index), 10 * (self.index + 1), {"accuracy": 0.5, "name": "a text"}


def evaluate(number, parameters, config):
    np.save(f"round-{number}.npy", parameters[0])
    np.savez("final.npz", weight=parameters[0])
    return np.abs(parameters[0] - TRUTH).max(), {"number": number}


def strategy():
    global has_strategy
    has_strategy = True
    return FedAvg(
        min_available_clients=3,
        min_fit_clients=3,
        on_fit_config_fn=lambda number: {"round": number},
        fit_metrics_aggregation_fn=lambda results: {"names": " ".join(metrics["name"] for _, metrics in results)},
        evaluate_fn=evaluate,
    )
