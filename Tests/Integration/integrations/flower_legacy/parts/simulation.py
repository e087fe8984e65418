import flwr

from .task import Site, strategy


def client_fn(cid):
    return Site(int(cid))


flwr.simulation.start_simulation(
    client_fn=client_fn, num_clients=3, config=flwr.server.ServerConfig(num_rounds=3), strategy=strategy()
)
