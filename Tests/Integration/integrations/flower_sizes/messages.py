import numpy as np
import task
from flwr.app import ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client = ClientApp()
server = ServerApp()


@client.train()
def train(message, context):
    site = context.node_config["partition-id"]
    arrays = ArrayRecord(task.train(message.content["arrays"].to_numpy_ndarrays(), site))
    metrics = MetricRecord({"num-examples": task.SIZES[site]})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)


@server.main()
def main(grid, context):
    result = FedAvg(fraction_evaluate=0).start(grid, ArrayRecord(task.INITIAL), num_rounds=task.ROUNDS.num_rounds)
    np.save("final.npy", result.arrays.to_numpy_ndarrays())
