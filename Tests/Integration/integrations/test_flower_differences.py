"""Each app here would silently compute something else than in Flower, unless the run prevents or names that."""

import json
import re
import shutil
import textwrap
from unittest.mock import Mock

import pytest
from flower_project import Project
from flwr.app import ConfigRecord, RecordDict

from byzsgd._flower.checksums import Checksums
from byzsgd._flower.metrics import take
from byzsgd._node.metrics import measurement

APP = """
import json, multiprocessing, random
from pathlib import Path
import numpy as np
from flwr.app import Array, ArrayRecord, Message, MetricRecord, RecordDict
from flwr.clientapp import ClientApp
from flwr.serverapp import ServerApp
from flwr.serverapp.strategy import FedAvg

client, server = ClientApp(), ServerApp()
ZERO = ArrayRecord([np.zeros(1)])
change = 1.0
spread = 0
sizes = [5, 5, 5]
multiprocessing.set_start_method("spawn")

def value(arrays):
    return float(arrays["0"].numpy()[0])

def personal(node):
    return Message(RecordDict({"arrays": ArrayRecord([np.full(1, float(node))])}), node, "train")

@client.train()
def train(message, context):
    random.seed(), np.random.seed()
    site = context.node_config["partition-id"]
    arrays = ArrayRecord([np.full(1, value(message.content["arrays"]) + change + spread * site)])
    metrics = MetricRecord({"num-examples": sizes[site], "site": site})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)

@server.main()
def main(grid, context):
    Path("result.json").write_text(json.dumps(serve(grid)))

def serve(grid):
    def start(kind=FedAvg, arrays=ZERO, rounds=3, **options):
        return kind(fraction_evaluate=0).start(grid, arrays, num_rounds=rounds, **options)
"""


@pytest.fixture
def run(tmp_path):
    """Runs the app with the rest of `serve`. Returns what is printed, and the result of `serve` at each site."""
    project = Project(tmp_path)
    project.edit("pyproject.toml", "trial.server:app", "app:server")
    project.edit("pyproject.toml", "trial.client:app", "app:client")
    project.write()

    def run(body, *options, status=0, constants=""):
        (tmp_path / "app/app.py").write_text(APP + textwrap.indent(textwrap.dedent(body), "    ") + f"\n{constants}")
        shutil.rmtree(tmp_path / "run", ignore_errors=True)
        printed = project.run("simulate", *options, status=status)
        return printed, [json.loads(path.read_text()) for path in sorted(tmp_path.glob("run/*/*/output/result.json"))]

    return run


def test_server_and_client_share_neither_globals_nor_generators(run):
    printed, results = run("""
        global change
        change = 100
        np.random.seed(4)
        model = value(start().arrays)
        is_unused = np.random.rand() == np.random.RandomState(4).rand()
        return model, is_unused, (random.random(), hash("a"))
    """)
    assert results == [[3, True, results[0][2]]] * 3
    assert "different configurations" not in printed
    assert "only one reply" not in printed


def test_a_strategy_sees_only_its_own_site_and_cannot_discard_the_global_model(run):
    printed, results = run("""
        seen = []
        class Picky(FedAvg):
            def aggregate_train(self, number, replies):
                seen[:] = [(each.metadata.src_node_id, each.content["metrics"]["site"]) for each in replies]
                kept = [each for each in replies if each.content["metrics"]["site"] < 2]
                return super().aggregate_train(number, kept)
        return value(start(Picky).arrays), [(grid.get_node_ids().index(node), site) for node, site in seen]
    """)
    assert results == [[3, [[site, site]]] for site in range(3)]
    # Before the run, and in its summary, which goes to another stream here.
    assert printed.count("Picky.aggregate_train will see only one reply") == 2
    assert "discards a round" in printed


def test_a_strategy_that_only_saves_the_average_gets_no_warning(run):
    printed, _ = run("""
        class Saving(FedAvg):
            def aggregate_train(self, number, replies):
                return super().aggregate_train(number, replies=replies) if replies else (None, None)
        start(lambda **options: Saving(train_metrics_aggr_fn=lambda *_: MetricRecord(), **options))
    """)
    assert "only one reply" not in printed


def test_a_configuration_that_follows_from_the_sites_own_metrics_is_named(run, tmp_path):
    printed, _ = run("""
        class Adapting(FedAvg):
            rate = 1.0
            def configure_train(self, number, arrays, config, grid):
                config.update(rate=self.rate, decay=0.9**number)
                return super().configure_train(number, arrays, config, grid)
            def aggregate_train(self, number, replies):
                arrays, metrics = super().aggregate_train(number, replies)
                if number == 2 and metrics["site"] > 1:
                    self.rate /= 2
                return arrays, metrics
        start(Adapting, rounds=4)
    """)
    assert "different configurations at different workers, first seen in round 3: rate\n" in printed
    assert "byzsgd.config" not in printed
    summary = json.loads((tmp_path / "run/summary.json").read_text())
    assert not any("validation" in worker for worker in summary["workers"])


def checksums_of(*rounds):
    """Each round is a dictionary with the configuration for each node."""
    checksums = Checksums()
    for number, configs in enumerate(rounds):
        contents = {node: RecordDict({"config": ConfigRecord(config)}) for node, config in configs.items()}
        checksums.add(
            [Mock(content=content, metadata=Mock(dst_node_id=node)) for node, content in contents.items()], number
        )
    return checksums.added_to(None)["metrics"]


@pytest.mark.parametrize(
    "first, second, are_equal",
    [
        ({2: {"rate": 0.3}, 3: {"rate": 0.3}}, {4: {"rate": 0.1 + 0.2}}, True),
        ({2: {"rate": 1}, 3: {"rate": 2}}, {3: {"rate": 2}, 2: {"rate": 1}}, True),
        ({2: {"rate": 1}, 3: {"rate": 2}}, {2: {"rate": 2}, 3: {"rate": 1}}, False),
        ({2: {"größe" * 20: [0.5]}}, {2: {"größe" * 20: [0.25]}}, False),
        ({2: {}}, {2: {"freeze": True}}, False),
        ({2: {f"{key:02}": 0 for key in range(99)}}, {2: {f"{key:02}": key // 98 for key in range(99)}}, False),
    ],
)
def test_checksums_differ_from_the_round_on_in_which_a_node_gets_another_value(first, second, are_equal):
    later = {2: {"rate": 1}}
    metrics = checksums_of(first, later)
    assert (metrics == checksums_of(second, later)) == are_equal
    assert measurement(None, **metrics)["metrics"] == metrics


OWN_OR_DEMONSTRATION_DATA = """
client = ClientApp()

@client.train()
def train(message, context):
    Path("seen.json").write_text(json.dumps(context.node_config))
    is_simulated = "partition-id" in context.node_config
    data = -3 if is_simulated else float(Path(context.node_config.get("file", "default.txt")).read_text())
    content = {"arrays": ArrayRecord([np.full(1, float(data))]), "metrics": MetricRecord({"num-examples": 1})}
    return Message(RecordDict(content), reply_to=message)
"""


def test_a_worker_with_data_of_its_own_gets_only_the_stated_configuration(run, tmp_path):
    (tmp_path / "ward").mkdir()
    (tmp_path / "ward/default.txt").write_text("30")
    (tmp_path / "app/named.txt").write_text("60")
    nodes = "[{id: worker-0}, {id: worker-1, data: ward}, {id: worker-2, node_config: {file: named.txt}}]"
    options = "--set", f"workers={{byzantine: 0, nodes: {nodes}}}"
    printed, results = run("return value(start(rounds=1).arrays)", *options, constants=OWN_OR_DEMONSTRATION_DATA)
    assert results == [(-3 + 30 + 60) / 3] * 3
    seen = [json.loads(path.read_text()) for path in sorted(tmp_path.glob("run/*/*/output/seen.json"))]
    assert seen == [{"partition-id": 0, "num-partitions": 3}, {}, {"file": "named.txt"}]
    assert "clients get partition-id, as in Flower's simulation" in printed


def test_the_advice_for_a_missing_partition_gives_each_worker_its_share(run, tmp_path):
    body = "return value(start(rounds=1).arrays)"
    run(body, "--set", "model.node_config.device=cpu", status=1)
    reasons = "\n".join(json.loads((tmp_path / "run/summary.json").read_text())["reasons"])
    advised = re.findall(r"node_config has device\. .* model.node_config: ({.*})", reasons)[0]
    assert run(body, "--set", f"model.node_config={advised}", constants="spread = 3")[1] == [4] * 3


def test_the_weights_are_the_apps_own(run):
    body = "return value(start(lambda **options: FedAvg(weighted_by_key='site', **options), rounds=1).arrays)"
    assert "only the rule fedavg has weights" in run(body, "--set", "training.aggregation=median", status=64)[0]
    assert run(body, constants="spread = 3")[1] == [(1 * 4 + 2 * 7) / 3] * 3


@pytest.mark.parametrize(
    "rule, sizes, model, sentence",
    [
        ("fedavg", "[-5, 1, 2]", 6, "num-examples is negative"),
        ("fedavg", "[float('nan'), 1e39, 2]", 7, "num-examples is not a finite"),
        ("median", "[5, 0, 5]", 1, "num-examples is 0"),
    ],
)
def test_a_site_without_a_usable_weight_sends_no_change(run, rule, sizes, model, sentence):
    options = "--set", f"training.aggregation={rule}"
    printed, results = run("return value(start(rounds=1).arrays)", *options, constants=f"spread = 3; sizes = {sizes}")
    assert results == [model] * 3
    assert sentence in printed


def test_a_federated_mean_has_the_apps_weights_even_if_they_count_batches(run):
    evaluation = """
        import torch

        @client.evaluate()
        def evaluate(message, context):
            site = context.node_config["partition-id"]
            batch_loss = torch.nn.functional.l1_loss(torch.zeros(32), torch.ones(32)).item()
            # Only the loss of the first site is the mean of the observed examples.
            metrics = MetricRecord({"loss": batch_loss + 3 * site, "num-examples": 1 + site})
            return Message(RecordDict({"metrics": metrics}), reply_to=message)
    """
    printed, _ = run("FedAvg().start(grid, ZERO, num_rounds=1)", constants=textwrap.dedent(evaluation))
    assert re.search(rf" 1 +3 +{(1 * 1 + 2 * 4 + 3 * 7) / 6:.3f}", printed)


def test_an_unweighted_mean_needs_the_rule_average(run):
    body = """
        class Equal(FedAvg):
            def aggregate_train(self, number, replies):
                return ArrayRecord([np.mean([[value(each.content["arrays"])] for each in replies], axis=0)]), None
        start(Equal)
    """
    assert "training: {aggregation: average}" in run(body, status=64)[0]
    run(body, "--set", "training.aggregation=average")


STATISTICS_OF_SITES = """
client = ClientApp()

def normalisation(*values):
    return ArrayRecord({name: Array(np.full(1, float(each))) for name, each in zip(("0", "a.running_var"), values)})

@client.train()
def train(message, context):
    arrays = normalisation(1, [2, 3, 13][context.node_config["partition-id"]])
    return Message(RecordDict({"arrays": arrays, "metrics": MetricRecord({"num-examples": 1})}), reply_to=message)
"""


def test_the_rule_average_gives_means_of_statistics(run):
    body = "return start(arrays=normalisation(0, 1), rounds=1).arrays['a.running_var'].numpy().item()"
    assert run(body, "--set", "training.aggregation=average", constants=STATISTICS_OF_SITES)[1] == [6] * 3


FALLING_LOSS = """
client = ClientApp()

@client.train()
def train(message, context):
    arrays = ArrayRecord([np.full(1, value(message.content["arrays"]) + message.content["config"]["rate"])])
    metrics = MetricRecord({"num-examples": 1, "loss": 1 / (1 + value(arrays))})
    return Message(RecordDict({"arrays": arrays, "metrics": metrics}), reply_to=message)
"""


@pytest.mark.parametrize(
    "rate, rounds, refusal",
    [
        ("0.5 ** sum(later > earlier for earlier, later in zip(self.losses, self.losses[1:]))", "True", "(rate)"),
        ("1.0", "self.losses[-1:] <= self.losses[:1]", "the number of rounds)"),
        ("0.5 ** number", "True", None),
    ],
    ids=["plateau", "early stop", "schedule"],
)
def test_the_clients_metrics_must_not_steer_the_training(run, rate, rounds, refusal):
    body = f"""
        import os, uuid
        class Steering(FedAvg):
            losses = []
            def configure_train(self, number, arrays, config, grid):
                config.update(rate={rate}, started=os.getpid(), id=str(uuid.uuid4()))
                return super().configure_train(number, arrays, config, grid) if {rounds} else []
            def aggregate_train(self, number, replies):
                arrays, metrics = super().aggregate_train(number, replies)
                self.losses += [metrics["loss"]] if metrics else []
                return arrays, metrics
        return value(start(Steering).arrays)
    """
    printed, results = run(body, status=64 if refusal else 0, constants=FALLING_LOSS)
    assert refusal in printed if refusal else results == [0.875] * 3


@pytest.mark.parametrize(
    "metrics, meaning, expected",
    [
        ({"mse_loss": 2.0}, "loss", 2),
        ({"mse_loss": 2.0, "kl_loss": 3.0}, "loss", None),
        ({"mean_accuracy": 0.5}, "accuracy", 0.5),
        ({"top5_accuracy": 0.5}, "accuracy", None),
    ],
)
def test_another_name_counts_if_it_is_the_only_one(metrics, meaning, expected):
    assert take(metrics, meaning) == expected


WRITING_CLIENT = """
client = ClientApp()

@client.train()
def train_with_files(message, context):
    site = context.node_config["partition-id"]
    if not Path("cache").exists():
        Path("cache").write_text("examples")
    for path in [Path("cache"), *Path().glob(f"control-{%s}")]:
        path.read_text()
    Path(f"control-{site}").write_text("1")
    return train(message, context)
"""


def test_clients_may_read_a_cache_and_their_own_files_but_not_those_of_others(run):
    assert run("return value(start().arrays)", constants=WRITING_CLIENT % "site")[1] == [3] * 3
    printed, _ = run("return value(start().arrays)", status=64, constants=WRITING_CLIENT % "'*'")
    assert "reads control-1, which another one has written" in printed


def test_the_order_of_a_reply_does_not_decide_which_metric_is_the_loss():
    assert take({"val_loss": 1.0, "loss": 2.0}, "loss") == 2
    assert take({"loss": 2.0, "train_loss": 3.0}, "train_loss") == 3


def test_a_metric_gets_its_meaning_from_the_topology(run):
    body = "start(evaluate_fn=lambda *_: MetricRecord({'top1': 0.75, 'best_loss': 3.0}))"
    assert "accuracy" not in run(body)[0]
    assert "accuracy" in run(body, "--set", "model.metric_names={accuracy: top1}")[0]


def test_an_own_loop_needs_its_number_of_rounds(run):
    loop = """
        arrays = ZERO
        for number in range(1, 21):
            arrays = start(arrays=arrays, rounds=1).arrays
            if number > 2 and value(arrays) < 1:
                break
        return value(arrays)
    """
    assert "set training.steps to its largest number of rounds" in run(loop, status=64)[0]
    assert run(loop, "--set", "training.steps=20")[1] == [20] * 3


@pytest.mark.parametrize("sign", "+-")
def test_a_strategy_that_applies_changes_is_told_to_use_models(run, sign):
    body = f"""
        class Applying(FedAvg):
            model = 100.0
            def aggregate_train(self, number, replies):
                self.model {sign}= value(super().aggregate_train(number, replies)[0])
                return ArrayRecord([np.full(1, self.model)]), None
        start(Applying, ArrayRecord([np.full(1, 100.0)]))
    """
    assert "let the clients return their trained arrays" in run(body, status=64)[0]


def test_the_number_of_nodes_is_true(run):
    assert run("return [len(grid.get_node_ids()) for _ in range(20)], start() and 0")[1] == [[[3] * 20, 0]] * 3


@pytest.mark.parametrize(
    "body, status, sentence",
    [
        ("start(lambda **options: FedAvg(fraction_train=0.1, **options))", 0, "worker-2 sent identical updates"),
        ("grid.send_and_receive([personal(grid.get_node_ids()[0])])", 64, "the app chooses which clients train"),
        ("start(arrays=ArrayRecord([np.full(1, 1e9)]))", 64, "a run has 32-bit floats"),
        ("start(arrays=ArrayRecord({'0': Array('float64', (1,), 'numpy.ndarray', bytes(8))}))", 64, "Array(ndarray)"),
        ("start()", 0, "worker-2 sent identical updates"),
        ("start(evaluate_fn=lambda *_: MetricRecord({'loss': ord(Path.cwd().parent.name[-1])}))", 0, "from 48 to 50"),
        ("open('../data/table.csv')", 64, "The app runs in a copy of its directory"),
        ("grid.send_and_receive(map(personal, grid.get_node_ids()))", 64, "personalised models"),
        ("while len(grid.get_node_ids()) < 4: pass", 64, "at least 4 clients (a loop around grid.get_node_ids)"),
    ],
)
def test_a_difference_is_named(run, body, status, sentence):
    assert sentence in run(body, status=status)[0]
