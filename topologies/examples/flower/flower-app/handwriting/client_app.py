"""What each site does with a model that it gets."""

from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp

from handwriting import task

app = ClientApp()


def model_in(message):
    return {name: array.numpy() for name, array in message.content["arrays"].items()}


def examples(context, part):
    node = context.node_config
    return task.load_share(context.run_config["data-directory"], part, node["partition-id"], node["num-partitions"])


@app.train()
def train(message, context):
    model = model_in(message)
    images, labels = examples(context, "train")
    for _ in range(context.run_config["local-epochs"]):
        loss = task.train_epoch(
            model, images, labels, context.run_config["batch-size"], message.content["config"]["lr"]
        )
    arrays = ArrayRecord({name: Array(array) for name, array in model.items()})
    metrics = MetricRecord({"train_loss": loss, "num-examples": len(labels)})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)


@app.evaluate()
def evaluate(message, context):
    images, labels = examples(context, "t10k")
    loss, accuracy = task.measure(model_in(message), images, labels)
    metrics = MetricRecord({"eval_loss": loss, "eval_acc": accuracy, "num-examples": len(labels)})
    return Message(RecordDict({"metrics": metrics}), reply_to=message)
