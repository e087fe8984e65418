import argparse
import signal
from pathlib import Path

from flwr.client import start_numpy_client
from parts.task import Site

parser = argparse.ArgumentParser()
parser.add_argument("--id", type=int, required=True)
parser.add_argument("--deadly-round", type=int)
options = parser.parse_args()
signal.signal(signal.SIGINT, signal.SIG_IGN)
start_numpy_client(server_address="192.0.2.1:1", client=Site(options.id, options.deadly_round))
Path("ended.txt").write_text(f"{options.id}")
