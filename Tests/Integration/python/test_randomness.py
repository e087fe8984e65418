"""What other nodes can know of a worker's random numbers."""

import random

import numpy as np
import pytest
import torch
from node import Failed, Node, elsewhere
from test_join import COMMON, counting, said, say
from torch import nn

import byzsgd
from byzsgd._model import generators


def draws():
    return torch.rand(1, dtype=torch.float64).item(), np.random.rand(), random.random()


def drawing(run, step, _):
    say("split", *draws())
    for _ in run.epochs(40):
        say("noise", *draws())
        step()


def drawing_without_epochs(run, step, model):
    say("split", *draws())
    while True:
        model.weight.sum().backward()
        say("noise", *draws())
        step()


def drawn(program, directory, step=0, **facts):
    """The numbers that a new process draws before its loop, and in its first step."""
    with Node(program, state=str(directory), **facts) as node:
        node.gradient(COMMON, step)
        return said(node, "split")[0], said(node, "noise")[0]


def are_unrelated(first, second):
    return not set(first) & set(second)


@pytest.mark.parametrize("body", [drawing, drawing_without_epochs])
def test_a_restart_repeats_the_split_and_never_the_noise(tmp_path, body):
    first, again, other = [drawn(counting(body), tmp_path / site, reproducible=False) for site in "aab"]
    assert first[0] == again[0] and are_unrelated(first[0], other[0])
    assert are_unrelated(first[1], again[1])
    assert (tmp_path / "a" / "secret").stat().st_mode & 0o777 == 0o600


def test_a_saved_state_has_no_generator(tmp_path):
    with Node(counting(drawing), state=str(tmp_path), reproducible=False) as node:
        node.train(3)
    assert (tmp_path / "state-2").stat().st_size < 1000


def test_the_switch_of_a_site(tmp_path, monkeypatch):
    monkeypatch.setenv("BYZSGD_REPRODUCIBLE", "1")

    def program():
        generators.seed_all(5)
        counting(drawing)()

    assert drawn(program, tmp_path / "a", reproducible=False) == drawn(program, tmp_path / "b")


def test_the_state_does_not_follow_from_a_seed():
    """A server can try all 32 bits that `torch.manual_seed` uses."""

    def numbers():
        generators.fill_all("key")
        filled = torch.rand(4).tolist()
        seed = torch.initial_seed()
        torch.manual_seed(seed)
        return filled, torch.rand(4).tolist()

    assert are_unrelated(*elsewhere(numbers))


def test_poisson_sampling_is_not_repeated(tmp_path):
    class Poisson:
        sample_rate = 0.5

        def __iter__(self):
            yield (torch.rand(99) < 0.5).nonzero()[:, 0].tolist()

    def body(run, step, _):
        say("split")
        loader = run.loader(torch.utils.data.DataLoader(range(99), batch_sampler=Poisson()))
        for _ in run.epochs(1):
            for rows in loader:
                say("noise", *rows.tolist())
                step()

    assert len({drawn(counting(body), tmp_path, reproducible=False) for _ in range(2)}) == 2


def test_a_seed_after_join_does_not_repeat_the_noise(tmp_path):
    def body(*arguments):
        torch.manual_seed(1)
        drawing(*arguments)

    first, again = [drawn(counting(body), tmp_path, reproducible=False) for _ in range(2)]
    assert first[0][0] == again[0][0] and are_unrelated(first[1], again[1])


@pytest.mark.parametrize("loads", [True, False])
def test_train_draws_other_noise_after_a_restart(tmp_path, loads):
    def loss(output, _):
        if output.requires_grad:
            say("noise", *draws())
        return output.sum()

    def program():
        say("split")
        rows = torch.utils.data.TensorDataset(torch.ones(8, 4), torch.ones(8))
        byzsgd.train(lambda: nn.Linear(4, 1), loss, lambda _: torch.utils.data.DataLoader(rows, 8) if loads else rows)

    def noise():
        with Node(program, state=str(tmp_path), reproducible=False) as node:
            node.train(3)
            return [number for each in said(node, "noise") for number in each]

    first = noise()
    assert len(set(first)) == 9 and are_unrelated(first, noise())


def test_a_damaged_secret(tmp_path):
    (tmp_path / "secret").write_bytes(b"")
    with pytest.raises(Failed, match="secret is damaged"):
        drawn(counting(drawing), tmp_path, reproducible=False)
