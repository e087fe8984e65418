"""Flower apps as the programs of runs. `flower_app` is the app of most tests."""

import base64
import json
import os
import re
import shlex
import shutil
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock, PropertyMock

import numpy as np
import pytest
import yaml
from flower_project import HERE, PARTITIONED, TRUSTED, VERSION, Project, free_port

from byzsgd import ProgramError
from byzsgd._flower import arrays, equal_work


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def needs_strategy(name):
    if name in ("FedProx", "FedAvgM", "FedMedian") and VERSION < (1, 22):
        pytest.skip(f"this Flower has no {name}")


@pytest.mark.parametrize(
    "command, library, strategy",
    [
        ("simulate", "torch", "FedAvg"),
        ("simulate", "sklearn", "FedAvg"),
        ("launch", "arrays", "FedAvg"),
        ("simulate", "arrays", "FedProx"),
        ("simulate", "arrays", "Scheduled"),
    ],
)
def test_plain_averaging_gives_the_model_of_flower(project, command, library, strategy):
    needs_strategy(strategy)
    project.write(library=library, strategy=strategy)
    project.run(command)
    expected = project.model_of_flower(library=library, strategy=strategy)
    for worker in range(3):
        model = project.model(worker)
        assert list(model) == list(expected)
        for name in expected:
            np.testing.assert_allclose(model[name], expected[name], rtol=0, atol=1e-5, err_msg=name)
            assert model[name].dtype == expected[name].dtype
    # Without the library's help, a site would know only the number of examples.
    assert ("classes" in project.summary()["workers"][0]["validation"]["sample"]) == (library != "arrays")


def test_equal_work_repeats_small_sites(project):
    project.write(TRUSTED.replace("count: 3", "count: 4"), rounds=1, quirk="sizes")
    printed = project.run("simulate", "--set", "training.examples_per_round=240")
    assert [len(project.rounds(worker)) for worker in range(4)] == [1, 3, 16, 1]
    assert "if the app adds noise for privacy" in printed


GUARDED = "servers: {count: 4, byzantine: 1}\nworkers: {count: 4, byzantine: 1}\n"


def count_calls(project, *options, command="simulate", line=""):
    """How often each worker trains in a run of two rounds, in which its client also executes `line`."""
    noting = f'    print(config["server-round"], file=open("calls", "a"), flush=True)\n    {line}\n    common ='
    project.edit("trial/client.py", "    common =", noting)
    printed = project.run(command, *options)
    assert [project.rounds(worker) for worker in range(3)] == [[1, 2]] * 3
    return [len((project.output(worker) / "calls").read_text().split()) for worker in range(3)], printed


def test_small_sites_repeat_their_training_by_default(project):
    project.write(GUARDED, rounds=2, quirk="sizes")
    calls, printed = count_calls(project, command="launch")
    assert calls == [1 + 1, 1 + 3, 1 + 16]
    assert "it trains 3 times in a round" in printed


def test_a_false_size_multiplies_the_work_by_at_most_four(project):
    project.write(GUARDED, rounds=2)
    assert count_calls(project, "--fault=worker-3=false-size", "--fault=server-3=false-size")[0] == [1 + 4] * 3


@pytest.mark.parametrize(
    "line, count, warning",
    [
        ('__import__("sys").modules["opacus"] = os', 2, "spends its privacy budget"),
        ('assert len(Path("calls").read_text().split()) <= 2', 3, "fails if it trains again"),
    ],
    ids=["noise", "failure"],
)
def test_a_false_size_neither_spends_a_budget_nor_ends_a_worker(project, line, count, warning):
    project.write(GUARDED, rounds=2)
    calls, printed = count_calls(project, "--fault=worker-3=false-size", line=line)
    assert calls == [count] * 3
    assert warning in printed


@pytest.mark.parametrize("shares, calls", [([0.1, 0.2, 0.3], 3), ([0.2, 0.4], 1)])
def test_repetitions_end_well_before_the_time_limit(shares, calls):
    node = Mock(request=Mock(examples_per_round=None, target_examples=40, max_train_calls=16))
    type(node).used_time_share = PropertyMock(side_effect=shares)
    client = Mock(adds_noise=False, train=lambda message, count, node, keeps_state: (None, count + 1))
    assert equal_work.train_further(client, None, 0, 10, node) == calls


def test_equal_work_continues_from_each_result(project):
    alone = TRUSTED.replace("count: 3", "count: 1")
    project.write(alone, rounds=3)
    project.run("simulate", directory="rounds")
    project.write(alone, rounds=1)
    project.run("simulate", "--set", "training.examples_per_round=720")
    expected = np.load(project.output(directory="rounds") / "final.npz")
    np.testing.assert_allclose(project.model()["weight"], expected["weight"], rtol=0, atol=1e-5)


def test_a_new_normalisation_of_keras_is_recognised_without_names():
    values = [np.full((3, 2), -0.5), *(np.full(2, value) for value in (0.0, 1.0, 0.0, 0.0, 1.0))]
    roles = arrays.roles_of({str(position): array for position, array in enumerate(values)}, {})
    assert list(roles.values()) == ["trained"] * 4 + ["statistic"] * 2


def test_a_trained_normalisation_of_pytorch_is_recognised_by_its_counter():
    values = [np.full((3, 2), -0.5), *(np.full(2, value) for value in (0.9, 0.1, 0.2, 0.7)), np.array(5)]
    roles = arrays.roles_of({str(position): array for position, array in enumerate(values)}, {})
    assert list(roles.values()) == ["trained"] * 3 + ["statistic"] * 2 + ["counter"]


def test_statistics_follow_from_their_names_whatever_a_pattern_says(project):
    project.write(model=", roles: {'*_var': trained}", library="torch")
    assert "the app's number of rounds is 3" in project.byzsgd("describe", "run.yaml")
    statistics = '{"1.running_mean": [8], "1.running_var": [8], "1.num_batches_tracked": []}'
    assert f"statistics: {statistics}" in (project.path / "run.yaml").read_text()


def test_a_run_survives_attackers_a_killed_worker_and_a_slow_one(project):
    fifo = project.path / ".fifo"
    os.mkfifo(fifo)
    nodes = """
servers: {count: 5, byzantine: 1}
workers: {count: 7, byzantine: 2}
quorum: {start_grace_ms: 120000, linger_ms: 120000}
faults: {server-4: reversed, worker-5: "reversed:scale=10", worker-6: "reversed:scale=10"}
"""
    project.write(nodes, rounds=12, quirk="disturbed", fifo=str(fifo))
    # While it is open here, neither worker has to wait for the other one to open it.
    with open(fifo, "r+b", buffering=0):
        project.run("launch")
    killed, slow, *others = project.summary()["workers"][:5]
    assert killed["restarts"] == 1
    assert project.rounds(0)[0] == 1
    assert project.rounds(1)[0] == 1
    assert 2 <= len(project.rounds(1)) < 12
    for index, worker in enumerate([killed, slow, *others]):
        assert worker["validation"]["step"] == 12
        assert worker["validation"]["accuracy"] > 0.9
        np.testing.assert_allclose(project.model(index)["weight"], project.model(2)["weight"], atol=0.02)


def test_a_run_is_resumed_exported_and_evaluated(project):
    project.write(strategy="Scheduled", quirk="directory")
    project.run("launch")
    longer = "--set", "training.steps=5", "--set", "model.run_config.rounds=5"
    assert "add --code " in project.byzsgd("resume", "run", *longer, status=64)
    project.byzsgd("resume", "run", *longer, "--code", "app")
    assert project.rounds() == [1, 2, 3, 4, 5]
    expected = project.model_of_flower(strategy="Scheduled", rounds=5)
    np.testing.assert_allclose(project.model()["weight"], expected["weight"], rtol=0, atol=1e-5)

    project.byzsgd("export", "run", "model.safetensors")
    accuracy = project.summary()["workers"][0]["validation"]["accuracy"]
    assert f"accuracy {accuracy:.4f}" in project.byzsgd("evaluate", "model.safetensors", "app")
    assert f"accuracy {accuracy:.4f}" in project.byzsgd("evaluate", "run", "app")
    project.write(quirk="no evaluation")
    assert "KeyError: 'no test data'" in project.byzsgd("evaluate", "model.safetensors", "run.yaml", status=1)


def test_the_noise_of_a_mod_does_not_follow_from_the_seed(project):
    project.write(TRUSTED.replace("count: 3", "count: 1"), rounds=2, quirk="noise")

    def noise(command, directory):
        project.run(command, directory=directory)
        lines = (project.output(directory=directory) / "noise.jsonl").read_text().splitlines()
        return [value for line in lines for value in json.loads(line).values()]

    simulated = noise("simulate", "first")
    assert noise("simulate", "second") == simulated
    drawn = simulated + noise("launch", "third") + noise("launch", "fourth")
    # Three runs, with two messages in each of two rounds, and three generators.
    assert len(set(drawn)) == 3 * 2 * 2 * 3


@pytest.mark.parametrize(
    "config, sentence",
    [
        ({"strategy": "FedAdagrad"}, "the strategy changes the average"),
        ({"strategy": "Waiting"}, "at least 6 clients (min_available_nodes), but the run has 3 workers"),
        ({"quirk": "growing"}, "changed the shape of the array 'weight' from [4] to [5]"),
        ({"strategy": "FedMedian"}, "the strategy changes the average"),
        ({"strategy": "CentralPrivacy"}, "central differential privacy"),
        ({"quirk": "query"}, "sends query messages"),
        ({"quirk": "trees"}, "a model of floating-point arrays"),
        ({"round": 2}, "has no key 'round'; did you mean rounds?"),
        ({"rounds": 0}, "without a train message"),
    ],
    ids=str,
)
def test_what_cannot_work_is_refused_before_the_run(project, config, sentence):
    needs_strategy(config.get("strategy"))
    project.write(**config)
    printed = project.run("launch", status=64)
    assert sentence in printed
    assert "Traceback" not in printed
    assert not (project.path / "run").exists()


@pytest.mark.parametrize(
    "shapes, sentence",
    [
        ({"head": 2}, "has left out the arrays base, .* remove them from the initial arrays"),
        ({"head": 2, "base": 3, "tree": 1}, "has added the arrays tree, .* add them to the initial arrays"),
        ({"head": 9, "base": 3}, r"'head' from \[2\] to \[9\], .* give it to the initial one"),
    ],
)
def test_the_advice_on_other_arrays_fits_their_difference(shapes, sentence):
    layout = arrays.Layout({"head": np.zeros(2), "base": np.zeros(3)}, {}, "fedavg")
    with pytest.raises(ProgramError, match=sentence):
        layout.check({name: np.zeros(size) for name, size in shapes.items()}, "client")


def test_the_advised_roles_are_complete():
    layer = [np.full((3, 2), -0.5), np.full(2, 0.9), np.full(2, -0.1), np.full(2, -0.2), np.full(2, 0.7)]
    model = {str(position): array for position, array in enumerate(layer * 9)}
    with pytest.raises(ProgramError) as refusal:
        arrays.roles_of(model, {})
    advised = yaml.load(str(refusal.value).rpartition("roles: ")[2], yaml.BaseLoader)
    assert list(arrays.roles_of(model, advised).values()) == (["trained"] * 3 + ["statistic"] * 2) * 9
    assert set(arrays.roles_of(model, {}, rule="fedavg").values()) == {"trained"}


def test_the_advised_momentum_gives_the_model_of_fedavgm(project):
    needs_strategy("FedAvgM")
    project.write(strategy="FedAvgM", library="torch")
    (momentum,) = re.findall(r"momentum: ({.*?})", project.run("simulate", status=64))
    options = "--set", f"training.momentum={momentum}"
    (roles,) = re.findall(r"optimizer to statistics.* roles: ({.*?})", project.run("simulate", *options, status=64))
    project.run("simulate", *options, "--set", f"model.roles={roles}")
    expected = project.model_of_flower(strategy="FedAvgM", library="torch")
    for name in "0.weight", "1.running_mean":
        np.testing.assert_allclose(project.model()[name], expected[name], rtol=0, atol=1e-5)


@pytest.mark.parametrize("strategy, command", [("FedAdam", "launch"), ("FedYogi", "launch"), ("Scaled", "simulate")])
def test_the_advised_optimizer_gives_the_model_of_flower(project, strategy, command):
    needs_strategy("FedAvgM")
    nodes = "servers: {count: 4, byzantine: 1}\nworkers: {count: 3, byzantine: 0}\nfaults: {server-3: reversed}\n"
    project.write(nodes, strategy=strategy, quirk="sizes")
    (training,) = re.findall(r"--set 'training=(.*})'", project.run(command, status=64))
    project.write(f"{nodes}training: {training}", strategy=strategy, quirk="sizes")
    project.run(command)
    rounds = 3
    if command == "launch":
        rounds = 6
        project.byzsgd("resume", "run", "--set=training.steps=6", "--set=model.run_config.rounds=6", "--code", "app")
    for name, expected in project.model_of_flower(strategy=strategy, quirk="sizes", rounds=rounds).items():
        np.testing.assert_allclose(project.model()[name], expected, rtol=0, atol=1e-5)


def test_a_strategy_is_also_checked_in_a_run_of_a_described_topology(project):
    project.write(TRUSTED.replace("{aggregation", "{steps: 3, aggregation"))
    project.byzsgd("describe", "run.yaml")
    printed = project.run("simulate", "--set", "model.run_config.strategy=FedAdagrad", status=1)
    assert "the strategy changes the average" in printed


def test_another_length_than_the_apps_is_named(project):
    project.write(TRUSTED.replace("count: 3", "count: 1"))
    printed = project.run("simulate", "--set", "training.steps=4", directory="longer", status=3)
    assert "training.steps is 4, but the app has 3 rounds" in printed
    assert "more rounds than training.steps, which is 2" in project.run("simulate", "--set", "training.steps=2")
    assert project.rounds() == [1, 2]


@pytest.mark.parametrize(
    "config, warning",
    [
        ({"quirk": "no evaluation"}, "has not evaluated the model: KeyError: 'no test data'"),
        ({"quirk": "unseeded"}, "draws another initial model at each start"),
    ],
    ids=str,
)
def test_a_run_completes_with_a_warning(project, config, warning):
    project.write(**config)
    assert warning in project.run("simulate")


def test_each_worker_has_its_own_configuration_and_files(project):
    nodes = """
data: {path: common}
servers: {count: 1, byzantine: 0}
workers:
  byzantine: 0
  nodes: [{id: worker-0}, {id: worker-1, data: other/own, node_config: {partition-id: 7, name: 'a "b" ü'}}]
"""
    model = ", node_config: {name: '1', on: true, partition-id: '{index}', file: '{index}-of-{count}.csv'}"
    project.write(nodes, model=model, quirk="files", optimizer={"rate": 1e-2})
    inputs = {
        "app/words.txt": "app's, ",
        "common/own.txt": "common",
        "other/own/own.txt": "own",
        # An earlier run has left these.
        "app/final.npz": "old",
        "app/results/read.txt": "old",
    }
    for name, text in inputs.items():
        (project.path / name).parent.mkdir(parents=True, exist_ok=True)
        (project.path / name).write_text(text)
    project.run("simulate")
    assert {name: (project.path / name).read_text() for name in inputs} == inputs
    assert (project.output(0) / "results/read.txt").read_text() == "app's, common"
    assert (project.output(1) / "results/read.txt").read_text() == "app's, own"
    assert "there is no directory" in project.run("simulate", "--set", "data.path=typo", directory="other", status=64)
    first, run_config = json.loads((project.output(0) / "seen.json").read_text())
    second, _ = json.loads((project.output(1) / "seen.json").read_text())
    assert first == {"partition-id": 0, "file": "0-of-2.csv", "name": "1", "on": True}
    assert second == {"partition-id": 7, "file": "1-of-2.csv", "name": 'a "b" ü', "on": True}
    assert run_config["optimizer.rate"] == 0.01


def test_a_dry_run_overwrites_no_model_beside_the_code(project):
    model = project.path / "app/trial/model.txt"
    model.write_text("trained")
    with open(project.path / "app/trial/client.py", "a") as module:
        module.write('Path(__file__).with_name("model.txt").write_text("invented")\n')
    project.write()
    project.byzsgd("describe", "run.yaml")
    assert model.read_text() == "trained"


def test_neither_a_dry_run_nor_a_run_overwrites_data(project):
    earlier = project.path / "data/final.npz"
    earlier.parent.mkdir()
    earlier.write_text("trained")
    project.write(TRUSTED.replace("count: 3", "count: 1") + "data: {path: data}\n")
    project.byzsgd("describe", "run.yaml")
    assert earlier.read_text() == "trained"
    project.run("launch")
    assert earlier.read_text() == "trained"
    assert project.model()


def test_a_site_without_examples_takes_part(project):
    project.write(quirk="empty site")
    project.run("simulate")
    assert ["validation" in worker for worker in project.summary()["workers"]] == [False, True, True]


def test_links_in_a_run_directory_do_not_direct_the_apps_writes(project):
    project.write(TRUSTED.replace("count: 3", "count: 1"))
    project.run("launch")
    victim = project.path / "victim.txt"
    victim.write_text("intact")
    (project.output() / "rounds.json").unlink()
    (project.output() / "rounds.json").symlink_to(victim)
    project.byzsgd("resume", "run", "--set", "training.steps=4", "--set", "model.run_config.rounds=4", "--code", "app")
    assert victim.read_text() == "intact"


def test_attacks_are_compared_by_the_workers_evaluations(project):
    project.write("servers: {count: 1, byzantine: 0}\nworkers: {count: 4, byzantine: 1}\n")
    options = (
        "--rules",
        "average",
        "--attacks",
        "reversed:scale=10",
        "--seeds",
        "1",
        "--no-delays",
        "--directory",
        "all",
    )
    printed = project.byzsgd("attack", "run.yaml", *options, "--min-accuracy", "0.5", status=1)
    assert re.search(r"without attackers\n +fedavg +0\.9.*\n +average +0\.9", printed)
    assert re.search(r"average under reversed:scale=10 by worker-\d: accuracy 0\.0", printed)


def agree_on_terms(project, *options, library="sklearn"):
    """Prepares a run of the site alpha alone, and returns what `accept` prints."""
    nodes = f"""
data: {{path: data}}
training: {{steps: 3}}
servers: {{byzantine: 0, nodes: [{{id: server-0, site: alpha, address: "tcp://127.0.0.1:{free_port()}"}}]}}
workers: {{byzantine: 0, nodes: [{{id: worker-0, site: alpha}}]}}
"""
    project.write(nodes, model=PARTITIONED, library=library)
    return project.accept(*options)


def test_a_site_compares_the_apps_files_and_judges_the_model(project):
    assert "after 3 steps alone" in agree_on_terms(project, library="arrays")
    node = "node", "worker-0", "topology.yaml", "--run-directory", "refused"
    # No import statement names this module.
    module = project.path / "program-1/trial/with_sklearn.py"
    source = module.read_text()
    module.chmod(0o644)
    module.write_text(f"{source}# changed\n")
    assert '+ file "trial/with_sklearn.py"' in project.byzsgd(*node, status=64)
    module.write_text(source)
    assert "rounds=4" in project.byzsgd(*node, "--set", "model.run_config.rounds=4", status=64)
    project.byzsgd("accept", "run.proposal", "--launch")
    assert "training alone" in project.byzsgd("evaluate", "runs/run", "--compare-alone")
    project.byzsgd("evaluate", "runs/run", "--recorded", "--require", "accuracy>=0.8")
    assert project.rounds(directory="runs/run") == [1, 2, 3]


def test_nodes_find_the_app_and_its_terms_in_the_volume_of_a_pod(project):
    agree_on_terms(project, "--no-trial")
    options = "--image", "any", "--no-sandbox", "--data", project.path / "data"
    printed = project.byzsgd("manifests", "topology.yaml", "--site", "alpha", *options)
    objects = {each["kind"]: each for each in yaml.safe_load_all(printed[printed.index("---\n") :])}
    texts = {key: base64.b64decode(data).decode() for key, data in objects["ConfigMap"].get("binaryData", {}).items()}
    texts.update(objects["ConfigMap"]["data"])
    # The kubelet writes the files into a hidden directory, and links its entries.
    volume = project.path / "volume"
    for item in objects["Job"]["spec"]["template"]["spec"]["volumes"][0]["configMap"]["items"]:
        path = volume / "..data" / item["path"]
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(texts[item["key"]].replace("/etc/byzsgd", str(volume)))
    for name in os.listdir(volume / "..data"):
        (volume / name).symlink_to(f"..data/{name}")

    def run_node(node):
        grants = objects["Job"]["spec"]["template"]["spec"]["containers"][0]["args"][-3:]
        project.byzsgd("node", node, volume / "topology.yaml", "--keys", "keys", "--run-directory", "run", *grants)

    with ThreadPoolExecutor() as pool:
        list(pool.map(run_node, ["server-0", "worker-0"]))
    assert project.rounds() == [1, 2, 3]


def test_hosts_get_the_app_over_ssh(project):
    ssh = project.fake_ssh()
    nodes = "--host", "127.0.0.1", "--servers", "1", "--port", free_port()
    project.byzsgd("init", *nodes, "--model", "app", "--output", "run.yaml")
    project.byzsgd("keys", "run.yaml")
    printed = project.run("launch", "--over", "ssh", "--ssh", ssh)
    assert "app/trial/data.py" in printed
    assert project.summary()["workers"][0]["validation"]["accuracy"] > 0.9


def test_the_commands_of_the_guide_work(project):
    root = HERE.parents[2]
    page = (root / "Documentation/flower.md").read_text()
    topology = (root / "topologies/examples/flower/flower.yaml").read_text()
    assert topology.partition("\n")[2] in page
    shutil.copytree(
        root / "topologies/examples/flower/flower-app", project.path / "topologies/examples/flower/flower-app"
    )
    (project.path / "topologies/examples/flower/flower.yaml").write_text(topology.replace("rounds: 10", "rounds: 1"))
    (project.path / "Datasets").symlink_to(root / "Datasets")
    commands = re.findall(r"^byzsgd (.*)", page.replace("\\\n", ""), re.MULTILINE)
    assert len(commands) == 4
    for command in commands:
        # On a busy host, a node may start after the only round.
        patience = ["--set", "quorum.linger_ms=120000"] * command.startswith("launch")
        project.byzsgd(*shlex.split(command), *patience)
    assert (project.output(directory="runs/flower") / "final_model.npz").exists()
