from flwr.client import ClientApp
from flwr.server import ServerApp, ServerAppComponents, ServerConfig

from .task import Site, strategy

client = ClientApp(lambda context: Site(context.node_config["partition-id"]).to_client())
server = ServerApp(server_fn=lambda _: ServerAppComponents(strategy=strategy(), config=ServerConfig(num_rounds=3)))
