"""Runs the app in the working directory with Flower alone: `python flower_alone.py SITES RUN_CONFIG_AS_JSON`."""

import contextlib
import copy
import json
import os
import sys

import tomllib
from flwr.app import Context, RecordDict

sys.path.insert(0, os.getcwd())
from trial import client, server

with contextlib.suppress(ImportError):
    from flwr.supercore.task_identity import TaskIdentity

    TaskIdentity.run_id = 1
    TaskIdentity.node_id = 1
    TaskIdentity.task_id = 1

sites = int(sys.argv[1])
with open("pyproject.toml", "rb") as file:
    config = tomllib.load(file)["tool"]["flwr"]["app"]["config"]
config = {**config, "optimizer.rate": config["optimizer"]["rate"], **json.loads(sys.argv[2])}
contexts = [Context(1, index, {"partition-id": index}, RecordDict(), config) for index in range(sites)]


class Sites:
    def get_node_ids(self):
        return range(sites)

    def send_and_receive(self, messages, timeout):
        return [client.app(copy.deepcopy(message), contexts[message.metadata.dst_node_id]) for message in messages]


server.app(Sites(), Context(1, 0, {}, RecordDict(), config))
