"""`python server.py ADDRESS ROUNDS`: a Flower server that runs FedAvg with four clients, without evaluation."""

import json
import sys
import time

import numpy as np
from flwr.common import ndarrays_to_parameters
from flwr.server import ServerConfig, start_server
from flwr.server.strategy import FedAvg

SITES = 4


def report_previous_round(server_round):
    print(json.dumps({"step": server_round - 1, "seconds": time.monotonic()}), flush=True)
    return {}


if __name__ == "__main__":
    strategy = FedAvg(
        min_fit_clients=SITES,
        min_available_clients=SITES,
        fraction_evaluate=0,
        on_fit_config_fn=report_previous_round,
        initial_parameters=ndarrays_to_parameters(list(np.load("initial.npz").values())),
    )
    start_server(server_address=sys.argv[1], config=ServerConfig(num_rounds=int(sys.argv[2])), strategy=strategy)
