from flwr.simulation import run_simulation
from parts.components import client, server

run_simulation(server, client, num_supernodes=3)
