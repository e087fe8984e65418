"""Programs that compute gradients in a loop over `byzsgd.tasks`."""

import numpy as np
import pytest
from node import Failed, Node

import byzsgd


def program(work):
    def loop():
        for task in byzsgd.tasks({"w": np.zeros(3), "b": np.zeros(())}):
            task.gradient["b"] = 0
            work(task)
            task.answer(loss=0)

    return loop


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


def test_a_state_belongs_to_its_step(tmp_path):
    def count(task):
        with open(task.state or "/dev/null") as file:
            total = int(file.read() or 0) + 1
            task.gradient["w"] = total
        task.save(lambda file: file.write(str(total).encode()))

    with Node(program(count), state=str(tmp_path)) as node:
        assert [node.gradient(np.zeros(4), step)[0][0] for step in (0, 1, 2, 3, 2, 0)] == [1, 2, 3, 4, 3, 1]
