"""Programs that compute gradients in a loop over `byzsgd.tasks`."""

import numpy as np
import pytest
from node import Failed, Node

import byzsgd


def program(work, **options):
    def loop():
        for task in byzsgd.tasks({"w": np.zeros(3), "b": np.zeros(())}, **options):
            task.gradient["b"] = 0
            work(task)
            task.answer(loss=0)

    return loop


def program_with_examples(count):
    def work(task):
        assign(task)
        task.training_examples = count

    return program(work)


def assign(task):
    task.gradient["w"] = task.parameters["w"] + 1


def add(task):
    task.gradient["w"] += 1


def write_part(task):
    task.gradient["w"][:2] = 1


def change_parameters(task):
    task.parameters["w"][0] = 1


def replace(task):
    task.gradient = {"w": np.ones(3)}


def transpose(task):
    task.gradient["w"] = np.ones((3, 1))


def test_an_assignment_is_sent():
    with Node(program(assign)) as node:
        assert node.gradient(np.arange(4))[0].tolist() == [1, 2, 3, 0]


@pytest.mark.parametrize(
    "work, message",
    [
        (lambda task: None, r"has not written all of task.gradient\['w'\]"),
        (add, "has not written all"),
        (write_part, "has not written all"),
        (change_parameters, "read-only"),
        (replace, "AttributeError"),
        (transpose, r"needs the shape \[3\], not \[3, 1\]"),
    ],
)
def test_stale_memory_is_never_sent(work, message):
    with Node(program(work)) as node, pytest.raises(Failed, match=message):
        node.gradient(np.arange(4))


@pytest.mark.parametrize("reduces_work", [True, False])
def test_only_a_program_that_says_so_gets_less_work(reduces_work):
    def report(task):
        task.gradient["w"] = [task.batch, task.local_steps, 0]

    with Node(program(report, moves=True, reduces_work=reduces_work), batch=8, local_steps=4) as node:
        node.facts["batch"] = 2
        node.gradient_facts["local_steps"] = 3
        if reduces_work:
            assert node.gradient(np.zeros(4))[0][:2].tolist() == [2, 3]
        else:
            with pytest.raises(Failed, match="worker-0 has the field work"):
                node.gradient(np.zeros(4))


def test_a_state_belongs_to_its_step(tmp_path):
    def count(task):
        with open(task.state or "/dev/null") as file:
            total = int(file.read() or 0) + 1
            task.gradient["w"] = total
        task.save(lambda file: file.write(str(total).encode()))

    with Node(program(count), state=str(tmp_path)) as node:
        assert [node.gradient(np.zeros(4), step)[0][0] for step in (0, 1, 2, 3, 2, 0)] == [1, 2, 3, 4, 3, 1]


@pytest.mark.parametrize("count", [0, np.int64(64)])
def test_the_number_of_examples_is_the_weight(count):
    with Node(program_with_examples(count)) as node:
        node.begin_gradient(np.zeros(4))
        assert node.answer()["weight"] == count


@pytest.mark.parametrize("count", [-4, 0.5, float("nan")])
def test_an_impossible_number_of_examples_is_named(count):
    with Node(program_with_examples(count)) as node, pytest.raises(Failed, match="must be a whole number"):
        node.gradient(np.zeros(4))
