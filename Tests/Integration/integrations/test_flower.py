"""`byzsgd.flower` with Flower's own strategy loop, messages and apps. Only the network is missing."""

import logging
import unittest

import numpy as np
import torch
from flwr.app import Array, ArrayRecord, Context, Error, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import Grid
from flwr.serverapp.strategy import FedAvg
from flwr.supercore.task_identity import TaskIdentity
from problem import ATTACKER, CLIENTS, WEIGHTS, distance, guide, train

from byzsgd.flower import Robust

# Flower's runtime sets this, and messages need it.
TaskIdentity.run_id = 1
TaskIdentity.node_id = 1
TaskIdentity.task_id = 1
logging.getLogger("flwr").setLevel(logging.CRITICAL)


class Clients(Grid):
    """Clients in this process.

    `attack(content)` is what the attacker sends in place of its reply: other content or an Error.
    """

    run = None
    set_run = None
    create_message = None
    push_messages = None
    pull_messages = None

    def __init__(self, attack=lambda content: content):
        self.attack = attack
        self.app = ClientApp()
        self.app.train()(self.train)
        self.app.evaluate()(self.evaluate)

    def get_node_ids(self):
        return range(1, CLIENTS + 1)

    def send_and_receive(self, messages, *, timeout=None):
        return [
            self.app(message, Context(0, message.metadata.dst_node_id, {}, RecordDict(), {})) for message in messages
        ]

    def train(self, message, context):
        weights, *batches = message.content["arrays"].to_numpy_ndarrays()
        arrays = [train(weights, context.node_id), *(np.asarray(count + 20) for count in batches)]
        return self.reply(message, context, {"arrays": ArrayRecord(arrays)})

    def evaluate(self, message, context):
        self.distance = distance(message.content["arrays"]["0"].numpy())
        return self.reply(message, context, {})

    def reply(self, message, context, records):
        metrics = MetricRecord({"num-examples": 64, "client": context.node_id, "pair": [1, context.node_id]})
        content = RecordDict({**records, "metrics": metrics})
        return Message(self.attack(content) if context.node_id == ATTACKER else content, reply_to=message)


def run(strategy, clients, rounds=3):
    return strategy.start(clients, ArrayRecord([np.zeros_like(WEIGHTS), np.array(7)]), num_rounds=rounds)


def replaced(name, record):
    """An attack that sends another record of this name."""
    return lambda content: RecordDict({**content, name: record})


class FlowerTests(unittest.TestCase):
    def test_an_attacker_does_not_matter(self):
        clients = Clients()
        result = run(Robust("mda", f=1), clients)
        self.assertLess(clients.distance, 0.05)
        self.assertEqual(result.arrays["1"].numpy(), 67)
        for metrics in result.train_metrics_clientapp, result.evaluate_metrics_clientapp:
            self.assertEqual(metrics[3], {"client": 3, "pair": [1, 3]})
        run(FedAvg(), clients)
        self.assertGreater(clients.distance, 100)

    def test_the_guide(self):
        names = {}
        clients = Clients()
        exec(guide("from byzsgd.flower import"), names)
        names["app"](clients, Context(0, 0, {}, RecordDict(), {}))
        self.assertLess(clients.distance, 0.05)

    def test_bad_replies_are_ignored(self):
        count = np.array(2**62)
        empty = Array("float32", (8,), "numpy.ndarray", b"")
        arrays = {
            "shape": np.zeros(3),
            "infinite": np.full(8, np.inf),
            "large": np.full(8, 1e300),
            "text": np.full(8, "a"),
        }
        attacks = {name: replaced("arrays", ArrayRecord([array, count])) for name, array in arrays.items()}
        attacks["no arrays"] = replaced("arrays", ArrayRecord())
        attacks["no data"] = replaced("arrays", ArrayRecord({"0": empty, "1": Array(count)}))
        attacks["no records"] = lambda content: RecordDict()
        attacks["error"] = lambda content: Error(0, "a reason")
        attacks["examples"] = replaced("metrics", MetricRecord({"num-examples": -256}))
        attacks["metrics"] = replaced("metrics", MetricRecord({"client": float("nan"), "pair": 3.0, "other": 1}))
        for name, attack in attacks.items():
            with self.subTest(name):
                clients = Clients(attack)
                result = run(Robust("mda", f=1), clients)
                self.assertLess(clients.distance, 0.05)
                self.assertEqual(result.arrays["1"].numpy(), 67)
                self.assertEqual(set(result.evaluate_metrics_clientapp[3]), {"client", "pair"})

    def test_too_few_models_change_nothing(self):
        clients = Clients(lambda content: Error(0, "a reason"))
        with self.assertLogs("flwr", "WARNING") as log:
            run(Robust("mda", f=2, min_train_nodes=5), clients, rounds=1)
        self.assertEqual(clients.distance, distance(0))
        self.assertIn("The global model stays as it is: mda needs", "".join(log.output))

    def test_arrays_without_names_need_roles(self):
        """The attacker's small change of the variance is the one that the rule would select."""

        class Normalised(Clients):
            def train(self, message, context):
                weight, bias, mean, variance, count = message.content["arrays"].to_numpy_ndarrays()
                if context.node_id == ATTACKER:
                    variance = variance - 6
                else:
                    weight = weight + 20 * np.eye(4, dtype="f4")[context.node_id - 1]
                return self.reply(message, context, {"arrays": ArrayRecord([weight, bias, mean, variance, count])})

        model = torch.nn.BatchNorm1d(4)
        arrays = ArrayRecord([tensor.numpy() for tensor in model.state_dict().values()])
        with self.assertRaisesRegex(ValueError, "no names.*roles=module"):
            Robust(f=1).start(Normalised(), arrays, num_rounds=1)
        result = Robust("mda", f=1, roles=model, fraction_evaluate=0).start(Normalised(), arrays, num_rounds=1)
        self.assertEqual(result.arrays["3"].numpy().tolist(), [1] * 4)

    def test_settings(self):
        self.assertEqual(Robust("mda", f=2).min_train_nodes, 7)
        with self.assertRaisesRegex(ValueError, "no-rule"):
            Robust("no-rule", f=1)
