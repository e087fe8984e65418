"""Trains for some rounds with FedAvg, and saves the model."""

import numpy as np
from flwr.app import Array, ArrayRecord, ConfigRecord
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

from handwriting import task

app = ServerApp()


@app.main()
def main(grid, context):
    result = FedAvg().start(
        grid,
        ArrayRecord({name: Array(array) for name, array in task.initial_model().items()}),
        num_rounds=context.run_config["num-server-rounds"],
        train_config=ConfigRecord({"lr": context.run_config["learning-rate"]}),
    )
    np.savez("final_model.npz", **{name: array.numpy() for name, array in result.arrays.items()})
