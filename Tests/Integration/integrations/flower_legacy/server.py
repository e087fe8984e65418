import json
import os
import sys
from pathlib import Path

import flwr
from parts.task import strategy

os.mkdir("results")
config = flwr.server.ServerConfig(num_rounds=int(sys.argv[1]))
history = flwr.server.start_server(server_address="192.0.2.1:1", config=config, strategy=strategy())
Path("results/names.json").write_text(json.dumps(history.metrics_distributed_fit["names"]))
