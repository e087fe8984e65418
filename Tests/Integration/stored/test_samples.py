"""What earlier releases have stored gives what it gave then, and their runs continue.

If a change breaks these tests, repair the change. Never replace a sample.
"""

import json
import re
import shutil
import sys
import tarfile
from pathlib import Path

import numpy as np
import pytest
from archive import SAMPLES, SECRET, kinds_in, unpack
from make import ATTACK, NODES, SITE_RUN
from user import User

import byzsgd

RELEASES = sorted(SAMPLES.glob("*.tar.xz"))


@pytest.fixture(params=RELEASES, ids=lambda file: file.name.split(".")[0])
def open_sample(request, tmp_path):
    def open_sample(kind):
        if kind not in kinds_in(request.param):
            pytest.skip("this sample is older than the kind")
        unpack(request.param, kind, tmp_path)
        return User(tmp_path / kind, Path(sys.executable).with_name("byzsgd"))

    return open_sample


def numbers(file):
    content = file.read_bytes()
    return content[8 + int.from_bytes(content[:8], "little") :]


def final_model(user, run="run"):
    user.run(f"export {run} model.safetensors")
    return np.frombuffer(numbers(user.home / "model.safetensors"), np.float32)


def amounts(statement):
    return re.findall(r"\d+\.\d+", statement)


def assert_reads_as_before(user, run="run", is_collected_anew=False):
    def progress(status):
        return status["state"], status["step"], [(node["id"], node["state"], node["step"]) for node in status["nodes"]]

    assert progress(json.loads(user.run(f"status {run} --json"))) == progress(user.json("expected/status.json"))
    assert_reports_as_before(user, run, is_collected_anew)
    user.run(f"export {run} model.safetensors")
    assert numbers(user.home / "model.safetensors") == numbers(user.home / "expected/model.safetensors")


def assert_reports_as_before(user, run, is_collected_anew=False):
    user.run(f"report {run} --format csv --output curves.csv")
    stored = set(user.read("expected/curves.csv").splitlines())
    drawn = set(user.read("curves.csv").splitlines())
    # The files of nodes do not name their release. Without a recorded bound, they get none instead of a wrong one.
    if is_collected_anew and not any(line.startswith("noise,bound,") for line in drawn):
        stored = {line for line in stored if not line.startswith("noise,bound,")}
    assert drawn >= stored


def assert_is_certified_as_before(user, topology):
    """Checks the release's own export, and the new one."""
    expected = user.json("expected/verdict.json")
    for model in "expected/model.safetensors", "model.safetensors":
        verdict = json.loads(user.run(f"verify {model} {topology} --json"))
        for field in "outcome", "model_hash", "topology_digest", "signed_by", "terms":
            assert verdict.get(field) == expected.get(field)
    verdict = json.loads(user.run(f"verify model.safetensors {expected['topology_digest']} --json"))
    assert (verdict["outcome"], verdict["signed_by"]) == (expected["outcome"], expected["signed_by"])


def assert_has_continued(user, steps, run="run"):
    summary = user.json(f"{run}/summary.json")
    assert (summary["outcome"], summary["steps"], summary["lost"]) == ("completed", steps, [])
    metrics = "".join(file.read_text() for file in (user.home / run).glob("nodes/server-*/metrics.jsonl"))
    assert re.search(r'"resumed":[1-9]', metrics)


def export_kept_result(user, run):
    """Exports the result from before `run` was trained further, and returns its directory."""
    [result] = [path.relative_to(user.home) for path in user.home.glob(f"{run}/results/*")]
    user.run(f"export {result} model.safetensors")
    assert numbers(user.home / "model.safetensors") == numbers(user.home / "expected/model.safetensors")
    return result


def test_a_launched_run(open_sample):
    user = open_sample("launched")
    assert_reads_as_before(user)
    assert_is_certified_as_before(user, "run/topology.yaml")
    user.run("export run best.safetensors --best")
    assert numbers(user.home / "best.safetensors") == numbers(user.home / "expected/best.safetensors")
    evaluations = [user.run(f"evaluate {model} --json") for model in ("run", "expected/model.safetensors job.yaml")]
    assert {json.loads(text)["model_hash"] for text in evaluations} == {
        user.json("expected/verdict.json")["model_hash"]
    }
    proof = min(user.home.glob("run/nodes/server-*/evidence-worker-2.json"))
    user.run(f"verify {proof.relative_to(user.home)} run/topology.yaml")
    user.run("simulate job.yaml --set initial_model=expected/model.safetensors --run-directory next")


def test_a_shared_archive(open_sample):
    user = open_sample("launched")
    with tarfile.open(user.home / "shared.tar") as archive:
        archive.extractall(user.home / "received")
    user.run("collect run/topology.yaml received --trusted --run-directory collected")
    user.run("export collected model.safetensors")
    assert_is_certified_as_before(user, "collected/topology.yaml")


def test_a_simulated_run_with_failures(open_sample):
    assert_reads_as_before(open_sample("simulated"))


def test_an_interrupted_run(open_sample):
    user = open_sample("interrupted")
    assert_reads_as_before(user)
    user.run("resume run")
    assert_has_continued(user, 120)
    user.run("export run model.safetensors")
    user.run("verify model.safetensors run/topology.yaml")


def test_nodes_that_were_started_by_hand(open_sample):
    user = open_sample("by_hand")
    assert_reports_as_before(user, "run")
    shutil.rmtree(user.home / "run")
    user.run("collect job.yaml nodes --trusted --run-directory run")
    assert_reads_as_before(user, is_collected_anew=True)
    assert_is_certified_as_before(user, "job.yaml")
    user.run_nodes(NODES, "job.yaml --run-directory nodes --resume --set training.steps=12 --set run_id=longer")
    user.run("collect job.yaml nodes --trusted --run-directory longer --set training.steps=12 --set run_id=longer")
    assert_has_continued(user, 12, "longer")


def test_a_site(open_sample):
    user = open_sample("site")
    assert_reads_as_before(user, SITE_RUN)
    assert_is_certified_as_before(user, f"{SITE_RUN}/topology.yaml")
    user.run("evaluate runs/study", at="hospital")
    if (user.home / "study.proposal").exists():
        user.run("accept accepted.proposal", at="hospital")
        user.run("propose proposer/job.yaml longer.proposal --continue study.proposal --set training.steps=8")
        user.accept("longer.proposal", "--launch")
        assert_has_continued(user, 8, SITE_RUN)
        assert_is_certified_as_before(user, f"{export_kept_result(user, SITE_RUN)}/topology.yaml")


def test_an_interrupted_site(open_sample):
    user = open_sample("interrupted_site")
    assert_reads_as_before(user, SITE_RUN)
    has_proposal = (user.home / "study.proposal").exists()
    command = "accept accepted.proposal --launch" if has_proposal else "resume runs/study --code code/mean.py"
    user.run(command, at="hospital")
    assert_has_continued(user, 120, SITE_RUN)
    user.run(f"export {SITE_RUN} model.safetensors")
    user.run(f"verify model.safetensors {SITE_RUN}/topology.yaml")


def test_the_state_of_an_optimizer(open_sample):
    user = open_sample("optimizer")
    assert_reads_as_before(user)
    assert byzsgd.Run(user.home / "run").summary["steps"] == 3
    user.run("resume run --code classifier.py --set training.steps=5")
    assert_has_continued(user, 5)
    assert not user.json("run/summary.json")["workers"][0].get("resets")
    export_kept_result(user, "run")


def test_a_ledger(open_sample):
    user = open_sample("private")
    assert_reads_as_before(user)
    assert amounts(user.run("ledger records")) == amounts(user.read("expected/ledger.txt"))


def test_ledgers_without_a_limit(open_sample):
    user = open_sample("unlimited")
    expected = user.read("expected/default.txt") + user.read("expected/invented.txt")
    assert amounts(user.run("ledger")) == amounts(expected)


def test_a_private_run_spends_more(open_sample):
    pytest.importorskip("torch.func", reason="private training needs PyTorch 2, as in the tier integrations")
    user = open_sample("private")
    user.environment["BYZSGD_LEDGER"] = "records"
    spent = user.json("run/summary.json")["workers"][0]["epsilon"]
    user.run("resume run --code classifier.py --set training.steps=5")
    assert_has_continued(user, 5)
    assert user.json("run/summary.json")["workers"][0]["epsilon"] > spent


def test_a_sweep(open_sample):
    user = open_sample("sweep")
    assert_reports_as_before(user, "sweep")
    rows = set(user.read("sweep/results.csv").splitlines())
    user.run("sweep grid.yaml --directory sweep")
    assert rows <= {row for file in user.home.glob("sweep/results*.csv") for row in file.read_text().splitlines()}


def test_a_search_for_the_worst_attack(open_sample):
    user = open_sample("attack")
    expected = user.json("expected/worst-case.json")
    assert byzsgd.WorstCases(user.home / "attack").summary == expected
    assert json.loads(user.run(ATTACK))["rules"][0]["worst"]["attack"] == "reversed"


def test_a_run_that_was_trained_further(open_sample):
    user = open_sample("extended")
    assert_reads_as_before(user)
    assert_is_certified_as_before(user, "run/topology.yaml")
    [result] = [path.relative_to(user.home) for path in user.home.glob("run/results/*")]
    user.run(f"export {result} earlier.safetensors")
    assert numbers(user.home / "earlier.safetensors") == numbers(user.home / "expected/earlier.safetensors")
    user.run(f"verify earlier.safetensors {result}/topology.yaml")


def test_a_quantized_run(open_sample):
    user = open_sample("quantized")
    assert_reads_as_before(user)
    user.run("resume run --code padded.py")
    assert_has_continued(user, 120)
    assert "precision: int2" in user.read("run/topology.yaml")
    assert final_model(user) == pytest.approx(np.pad([1, -1], (0, 1022)), abs=0.05)


def test_a_million_parameters(open_sample):
    user = open_sample("large")
    assert_reads_as_before(user)
    digest = user.json("run/summary.json")["topology_digest"]
    user.run("resume run")
    assert_has_continued(user, 40)
    assert "checkpoint:\n  every: 4\n" in user.read("run/topology.yaml")
    assert user.json("run/summary.json")["topology_digest"] == digest
    # This topology leaves the interval to its default.
    user.run("collect job.yaml run --trusted --run-directory collected")
    assert user.json("collected/summary.json")["topology_digest"] == digest


def test_servers_keep_their_rate_for_a_script_with_an_optimizer(open_sample):
    user = open_sample("outer_rate")
    assert_reads_as_before(user)
    user.run("resume run --code descent.py")
    assert_has_continued(user, 120)
    assert list(final_model(user)) == [-120 * 0.5 / 8]


def test_a_site_with_frozen_and_local_layers_that_compares_data(open_sample):
    user = open_sample("fine_tuning_site")
    assert_reads_as_before(user, SITE_RUN)
    findings = user.json("expected/status.json")["findings"]
    assert "oversized_inputs" in findings[0]
    assert json.loads(user.run(f"status {SITE_RUN} --json"))["findings"] == findings
    shares = {file: file.read_text() for file in user.home.glob(f"{SITE_RUN}/nodes/*/shares.json")}
    assert len(shares) == 3
    digest = user.json(f"{SITE_RUN}/summary.json")["topology_digest"]

    user.run("accept accepted.proposal --launch", at="hospital")
    assert_has_continued(user, 60, SITE_RUN)
    summary = user.json(f"{SITE_RUN}/summary.json")
    assert summary["topology_digest"] == digest
    assert findings[0] in summary["findings"]
    assert not any(worker.get("resets") for worker in summary["workers"])
    assert {file: file.read_text() for file in shares} == shares


def test_a_flower_app_remembers_its_state(open_sample):
    pytest.importorskip("flwr", reason="the tier integrations has Flower")
    user = open_sample("flower")
    assert_reads_as_before(user)
    user.run("resume run --code app")
    assert_has_continued(user, 40)
    assert list(final_model(user)) == [sum(range(1, 41))]


def test_an_own_topology_needs_no_sandbox(open_sample):
    open_sample("authored").run("describe job.yaml")


@pytest.mark.parametrize("file", RELEASES, ids=lambda file: file.name)
def test_samples_have_no_secret_key(file):
    with tarfile.open(file) as archive:
        keys = {archive.extractfile(entry).readline() for entry in archive if entry.name.endswith(".secret")}
    assert keys == {b"ed25519-secret-" + SECRET + b"\n"}
