import task
from flwr.client import ClientApp
from flwr.server import ServerApp, ServerAppComponents

client = ClientApp(lambda context: task.Site(context.node_config["partition-id"]).to_client())
server = ServerApp(server_fn=lambda _: ServerAppComponents(strategy=task.strategy(), config=task.ROUNDS))
