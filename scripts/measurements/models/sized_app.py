"""The ClientApp of topologies/examples/flower/flower-app with sites of different sizes.

It belongs into a copy of that app.
`python sized_app.py RUN_CONFIG_AS_JSON` prints the accuracy with Flower alone.
"""

import copy
import functools
import json
import sys

import numpy as np
from flwr.app import Context, RecordDict
from handwriting import client_app, server_app, task

SIZES = 300, 400, 600, 1000, 2000, 4000, 10000


@functools.cache
def share(directory, site, alpha, seed):
    """With an `alpha` above 0, each site's class frequencies are from a Dirichlet distribution."""
    images, labels = task.load_share.__wrapped__(directory, "train", 0, 1)
    random = np.random.default_rng(seed)
    is_free = np.ones(len(labels))
    for size in SIZES[: site + 1]:
        weights = is_free * (random.dirichlet([alpha] * task.CLASSES)[labels] if alpha else 1)
        rows = random.choice(len(labels), size, replace=False, p=weights / weights.sum())
        is_free[rows] = 0
    return images[rows], labels[rows]


def examples(context, part):
    config = context.run_config
    if part == "t10k":
        return task.load_share(config["data-directory"], part, 0, 1)
    return share(config["data-directory"], context.node_config["partition-id"], config["alpha"], config["seed"])


client_app.examples = examples
app = client_app.app


class Sites:
    """Flower's `Grid`, with all sites in this process."""

    def __init__(self, config):
        self.contexts = [Context(1, site, {"partition-id": site}, RecordDict(), config) for site in range(len(SIZES))]

    def get_node_ids(self):
        return range(len(SIZES))

    def send_and_receive(self, messages, timeout):
        ordered = sorted(messages, key=lambda message: message.metadata.dst_node_id)
        self.replies = [app(copy.deepcopy(each), self.contexts[each.metadata.dst_node_id]) for each in ordered]
        return self.replies


if __name__ == "__main__":
    from flwr.supercore.task_identity import TaskIdentity

    TaskIdentity.run_id = 1
    TaskIdentity.node_id = 1
    TaskIdentity.task_id = 1
    config = json.loads(sys.argv[1])
    np.random.seed(config["seed"])
    sites = Sites(config)
    server_app.app(sites, Context(1, 0, {}, RecordDict(), config))
    print(sites.replies[0].content["metrics"]["eval_acc"])
