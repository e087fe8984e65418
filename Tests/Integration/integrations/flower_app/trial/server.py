import importlib
import os

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord, Message, RecordDict
from flwr.serverapp import ServerApp, strategy

app = ServerApp()


class Scheduled(strategy.FedAvg):
    """Halves the rate in every round, and needs a metric that only the ClientApp knows."""

    def __init__(self):
        super().__init__(weighted_by_key="own")

    def configure_train(self, server_round, arrays, config, grid):
        config["rate"] /= 2
        return super().configure_train(server_round, arrays, config, grid)


STRATEGIES = {
    "FedAvg": strategy.FedAvg,
    "Scheduled": Scheduled,
    "FedProx": lambda: strategy.FedProx(proximal_mu=0.2),
    "Waiting": lambda: strategy.FedAvg(min_available_nodes=6, fraction_train=0.1),
    "FedAdagrad": strategy.FedAdagrad,
    "FedAdam": strategy.FedAdam,
    "FedYogi": lambda: strategy.FedYogi(eta=0.05, beta_2=0.9),
    "Scaled": lambda: strategy.FedAvgM(server_learning_rate=0.5),
    "FedAvgM": lambda: strategy.FedAvgM(server_momentum=0.5),
    "FedMedian": lambda: strategy.FedMedian(),
    "CentralPrivacy": lambda: strategy.DifferentialPrivacyServerSideFixedClipping(strategy.FedAvg(), 0.01, 10, 3),
}


@app.main()
def main(grid, context):
    config = context.run_config
    model = importlib.import_module(f"trial.with_{config['library']}").initial()
    if config["quirk"] == "directory":
        os.mkdir("plots")
    if config["quirk"] == "query":
        grid.send_and_receive([Message(RecordDict(), node, "query") for node in grid.get_node_ids()])
    if config["quirk"] == "trees":
        model = {"0": np.zeros(0, np.uint8)}
    if config["quirk"] == "unseeded":
        model["weight"] = np.random.default_rng().normal(size=model["weight"].shape)
    result = STRATEGIES[config["strategy"]]().start(
        grid,
        ArrayRecord({name: Array(array) for name, array in model.items()}),
        num_rounds=config["rounds"],
        train_config=ConfigRecord({"rate": config["optimizer.rate"]}),
    )
    np.savez("final.npz", **{name: array.numpy() for name, array in result.arrays.items()})
