"""`byzsgd.flare` in the guide's job, with NVIDIA FLARE's own configuration and controller.

Only the network is missing.
"""

import json
import logging
import os
import tempfile
import unittest
from argparse import Namespace
from unittest import mock

import numpy as np
from nvflare.apis.client import Client
from nvflare.apis.controller_spec import ClientTask
from nvflare.apis.event_type import EventType
from nvflare.apis.fl_constant import ReturnCode
from nvflare.apis.fl_context import FLContextManager
from nvflare.apis.shareable import make_reply
from nvflare.apis.signal import Signal
from nvflare.apis.wf_comm_spec import WFCommSpec
from nvflare.app_common.abstract.fl_model import FLModel
from nvflare.app_common.utils.fl_model_utils import FLModelUtils
from nvflare.app_common.workflows.fedavg import FedAvg
from nvflare.private.fed.server.server_json_config import ServerJsonConfigurator
from nvflare.recipe import SimEnv
from problem import ATTACKER, CLIENTS, distance, guide, train

from byzsgd.flare import Robust

# The recipe wants a file that exists. What the clients do is in `Server`.
JOB = guide("from byzsgd.flare import").replace("client.py", __file__)


class Server(WFCommSpec):
    """Runs a job with the functions that it needs of a server, and with clients in this process.

    directory      for the results
    job         the job's config_fed_server.json
    attack      attack(result): what the attacker sends in place of its result
    difference  whether the clients send differences to the global model
    """

    def __init__(self, directory, job, attack, difference):
        self.attack = attack
        self.difference = difference
        self.get_run_dir = lambda job: directory
        self.get_result_root = lambda job: directory
        self.get_app_custom_dir = lambda job: directory
        configuration = ServerJsonConfigurator(self, job, Namespace(job_id="job", workspace=directory), directory)
        configuration.configure()
        self.get_component = configuration.components.get
        # The others need a network.
        self.handlers = [handler for handler in configuration.handlers if isinstance(handler, Robust)]
        self.controller = configuration.workflows[0].controller
        self.controller.set_communicator(self)
        context = FLContextManager(self, "server", "job").new_context()
        self.fire_event(EventType.START_RUN, context)
        self.controller.initialize(context)
        self.controller.control_flow(Signal(), context)

    def fire_event(self, event, context):
        for handler in self.handlers:
            handler.handle_event(event, context)

    def get_clients(self):
        return [Client(f"site-{number}", "") for number in range(1, CLIENTS + 1)]

    def get_workspace(self):
        return self

    def get_num_standing_tasks(self):
        return 0

    def broadcast(self, task, context, *_):
        old = FLModelUtils.from_shareable(task.data).params["numpy_key"]
        for number, client in enumerate(self.get_clients(), 1):
            client_task = ClientTask(client, task)
            task.before_task_sent_cb(client_task, context)
            new = train(old, number)
            kind, array = ("DIFF", new - old) if self.difference else ("FULL", new)
            result = FLModelUtils.to_shareable(FLModel(kind, {"numpy_key": array}, metrics={"accuracy": number}))
            client_task.result = self.attack(result) if number == ATTACKER else result
            task.result_received_cb(client_task, context)


def run(job=JOB, arguments=(), attack=lambda result: result, difference=False):
    """Runs a job with more arguments of its controller. Returns the distance of the final model, and the last round."""
    with tempfile.TemporaryDirectory() as directory:
        with mock.patch.object(SimEnv, "deploy", lambda _, job: job.export_job(directory) or job.name):
            exec(job, {})
        assert not os.path.exists(f"{directory}/linear/app/custom/torch"), "an import has led FLARE into PyTorch"
        path = f"{directory}/linear/app/config/config_fed_server.json"
        with open(path) as file:
            configuration = json.load(file)
        configuration["workflows"][0]["args"].update(arguments)
        with open(path, "w") as file:
            json.dump(configuration, file)
        server = Server(directory, path, attack, difference)
        return distance(np.load(f"{directory}/models/server.npy")), server.controller.current_round


class FlareTests(unittest.TestCase):
    def setUp(self):
        logging.disable(logging.CRITICAL)
        self.addCleanup(logging.disable, logging.NOTSET)

    def test_an_attacker_does_not_matter(self):
        average = JOB.replace("aggregator=Robust(f=1)", "")
        for difference in False, True:
            with self.subTest(difference=difference):
                self.assertLess(run(difference=difference)[0], 0.05)
                self.assertGreater(run(average, difference=difference)[0], 100)

    def test_bad_results_are_ignored(self):
        arguments = json.loads(f"{{{guide('byzsgd.flare.Robust')}}}")
        arrays = {
            "shape": np.zeros(3),
            "infinite": np.full(8, np.inf),
            "text": np.full(8, "a"),
            "number": 1.0,
            "nothing": None,
        }
        attacks = {
            name: FLModelUtils.to_shareable(FLModel("FULL", {"numpy_key": array})) for name, array in arrays.items()
        }
        attacks["names"] = FLModelUtils.to_shareable(FLModel("FULL", {"other": np.zeros(8)}))
        attacks["no arrays"] = FLModelUtils.to_shareable(FLModel("FULL", {}))
        attacks["metrics"] = FLModelUtils.to_shareable(FLModel(metrics={"accuracy": 1e9}))
        attacks["error"] = make_reply(ReturnCode.EXECUTION_EXCEPTION)
        for name, result in attacks.items():
            with self.subTest(name):
                self.assertLess(run(arguments=arguments, attack=lambda _: result)[0], 0.05)

    def test_metrics_are_medians(self):
        for limit, last in (3, 0), (3.1, 2):
            self.assertEqual(run(arguments={"stop_cond": f"accuracy >= {limit}"})[1], last)

    def test_roles_are_a_part_of_the_job(self):
        self.assertLess(run(JOB.replace("f=1", "f=1, roles={'numpy_key': 'trained'}"))[0], 0.05)
        # The job ends without a model.
        with mock.patch.object(FedAvg, "panic") as panic, self.assertRaises(FileNotFoundError):
            run(JOB.replace("f=1", "f=1, roles={'numpy_key': 'frozen'}"))
        self.assertIn("no array of the model has the role 'trained'", str(panic.call_args))

    def test_a_server_without_an_initial_model(self):
        aggregator = Robust(f=0)
        aggregator.fl_ctx = FLContextManager().new_context()
        aggregator.accept_model(FLModel("FULL", {"weight": np.ones(3)}, meta={"client_name": "site-1"}))
        with self.assertRaisesRegex(ValueError, "the server has no initial model"):
            aggregator.aggregate_model()
