"""Runs the example app with seven sites in Flower's own simulation: `python flower_simulation.py ROUNDS`."""

import os
import sys

import tomllib
from flwr.app import Context
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.simulation import run_simulation
from handwriting import client_app, server_app
from pages import ROOT

APP = ROOT / "topologies/examples/flower/flower-app"
SITES = 7


def simulate_with_flower(rounds):
    """Flower's function takes no run configuration, so two small apps pass it on to the example."""
    config = tomllib.loads((APP / "pyproject.toml").read_text())["tool"]["flwr"]["app"]["config"]
    config["num-server-rounds"] = rounds
    config["data-directory"] = str(ROOT / "Datasets/mnist")

    def configured(context):
        return Context(context.run_id, context.node_id, context.node_config, context.state, config)

    def answer(message, context):
        return client_app.app(message, configured(context))

    client = ClientApp()
    client.train()(answer)
    client.evaluate()(answer)
    server = ServerApp()
    server.main()(lambda grid, context: server_app.app(grid, configured(context)))
    run_simulation(server, client, SITES, backend_config={"client_resources": {"num_cpus": 1, "num_gpus": 0}})
    assert os.path.exists("final_model.npz")


if __name__ == "__main__":
    simulate_with_flower(int(sys.argv[1]))
