"""Clients with label skew that call `byzsgd.flower.adjust` all learn the mean frequencies."""

import pytest
from flower_project import Project

torch = pytest.importorskip("torch")

NODES = """
servers: {count: 1}
workers: {count: 4, byzantine: 1}
quorum: {workers: all}
"""


@pytest.mark.parametrize(
    "options, expected", [([], [0.3] * 4), (["--set", "training.balance=none"], [0.1, 0.2, 0.4, 0.5])]
)
def test_each_site_learns_the_mean_share_unless_that_is_turned_off(tmp_path, options, expected):
    project = Project(tmp_path, "flower_labels")
    project.write(NODES)
    project.run("simulate", *options)
    learnt = [float(torch.load(project.output(worker) / "share.pt")) for worker in range(4)]
    assert learnt == pytest.approx(expected, abs=0.05)


def test_sites_whose_features_explain_their_classes_learn_the_true_slope(tmp_path):
    project = Project(tmp_path, "flower_ages")
    project.write(NODES + "training: {aggregation: average, balance: adjusted}\n")
    assert "labels not adjusted at worker-0 to 3: the features explain" in project.run("simulate")
    slopes = [float(torch.load(project.output(worker) / "slope.pt")) for worker in range(4)]
    assert sum(slopes) / 4 == pytest.approx(1, abs=0.15)
