import sys

import flwr
import task

flwr.server.start_server(server_address=sys.argv[1], config=task.ROUNDS, strategy=task.strategy())
