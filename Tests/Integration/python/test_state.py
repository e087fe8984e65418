"""State that a module or an optimizer keeps between steps: with one process, several processes, and after a restart."""

import functools
import itertools
import math
import os
import shutil
import tempfile
import unittest

import numpy as np
import torch
from modules import CASES, Scale
from node import Failed, Node
from test_data import rows
from torch import nn
from torch.nn import functional

import byzsgd


class Counting(nn.Module):
    """Has state that is not sent to other nodes."""

    def __init__(self, kind):
        super().__init__()
        self.kind = kind
        self.layer = nn.Linear(4, 1)
        self.total = 0.0
        self.register_buffer("queue", torch.zeros(3, dtype=torch.int64))
        self.register_buffer("cache", torch.zeros(()), persistent=False)
        self.frozen = nn.Parameter(torch.zeros(3), requires_grad=False)

    def forward(self, x):
        if self.training:
            if self.kind == "queue":
                self.queue += 1
            elif self.kind == "total":
                self.total = self.total + float(x.abs().mean())
            elif self.kind == "cache":
                self.cache += x.abs().mean()
            elif self.kind == "frozen":
                self.frozen.data += 1
            elif self.kind == "seen":
                # Harmless, because the output does not depend on it.
                self.seen = x.detach()
        return self.layer(x) + self.total + self.cache


class Sites(unittest.TestCase):
    def test_validation_measures_the_global_model_and_changes_no_gradient(self):
        def held_out(_):
            return tuple(part[:9] for part in rows())

        def program():
            byzsgd.train(
                lambda: nn.Sequential(nn.BatchNorm1d(4), nn.Dropout(), nn.Linear(4, 1)),
                functional.mse_loss,
                lambda _: rows(),
                held_out,
                validate=held_out,
            )

        with Node(program) as node:
            model = node.train(3)
            expected, _ = node.gradient(model, 3)
            node.gradient_facts["validates"] = True
            node.begin_gradient(model, 3)
            loss = node.answer()["validation"]["loss"]
            np.testing.assert_array_equal(node.vectors[1], expected)
            self.assertEqual(loss, node.evaluate(model)["loss"])

    def test_a_site_without_examples_validates_the_final_model_and_cannot_train(self):
        def program():
            byzsgd.train(
                lambda: nn.Linear(4, 1), functional.mse_loss, lambda _: [], lambda _: rows(), validate=lambda _: rows()
            )

        with Node(program) as node:
            model = node.start() + 1
            node.gradient_facts["validates"] = True
            node.begin_gradient(model, 3, task="finish")
            self.assertEqual(node.answer()["validation"]["loss"], node.evaluate(model)["loss"])
            with self.assertRaisesRegex(Exception, "only validates needs no node"):
                node.gradient(model)

    def test_a_site_may_have_no_validation_set(self):
        def program():
            byzsgd.train(lambda: nn.Linear(4, 1), functional.mse_loss, lambda _: rows(), validate=lambda _: None)

        with Node(program) as node:
            model = node.train(1)
            node.gradient_facts["validates"] = True
            node.begin_gradient(model, 1)
            self.assertNotIn("validation", node.answer())

    def test_reduced_work_has_smaller_batches_and_keeps_the_schedule(self):
        def program():
            # The gradient of the bias is the size of the batch, and the learning rate is the number of the step.
            byzsgd.train(
                lambda: nn.Linear(1, 1),
                lambda output, _: output.sum(),
                lambda _: torch.utils.data.DataLoader([(torch.zeros(1), 0)] * 40, 20),
                optimizer=lambda parameters: torch.optim.SGD(parameters, 1),
                scheduler=lambda optimizer: torch.optim.lr_scheduler.LambdaLR(optimizer, lambda step: step + 1),
            )

        with Node(program, batch=8, local_steps=4) as node:
            node.facts["batch"] = 2
            node.gradient_facts["local_steps"] = 1
            self.assertEqual([node.gradient(np.zeros(2), step)[0][1] for step in range(3)], [5 * 1, 5 * 5, 5 * 9])


class Modules(unittest.TestCase):
    def test_state_that_is_not_sent(self):
        def program(kind):
            return lambda: byzsgd.train(lambda: Counting(kind), functional.mse_loss, lambda worker: rows())

        for kind in ("queue", "total", "cache", "frozen"):
            with (
                self.subTest(kind),
                Node(program(kind)) as node,
                self.assertRaisesRegex(Failed, f"training changes {kind} in the model"),
            ):
                node.train(1)
        for kind in ("seen", "nothing"):
            with self.subTest(kind), Node(program(kind)) as node:
                node.train(5)

    def test_counters_are_sent(self):
        """A worker that starts in the middle continues the count."""

        class Counter(nn.Linear):
            def __init__(self):
                super().__init__(4, 1)
                self.register_buffer("steps", torch.zeros((), dtype=torch.int64))

            def forward(self, x):
                self.steps += self.training
                return super().forward(x)

        def program():
            byzsgd.train(Counter, functional.mse_loss, lambda worker: rows())

        with Node(program) as node:
            half = node.train(5)
        with Node(program) as node:
            self.assertEqual(node.tensors(node.train(5, parameters=half, first=5))["steps"], 10)

    def test_state_from_the_first_batch(self):
        """Servers have another first batch."""

        class First(nn.Linear):
            middle = None

            def forward(self, x):
                if self.middle is None:
                    self.middle = x.mean(0).detach()
                return super().forward(x - self.middle)

        with (
            Node(lambda: byzsgd.train(lambda: First(4, 1), functional.mse_loss, lambda worker: rows()), seed=2) as node,
            self.assertRaisesRegex(Failed, "training changes middle in the model"),
        ):
            node.train(1)

    def test_a_counter_outside_buffers(self):
        """It only affects training, and is lost with the process."""

        class Counting(nn.Linear):
            steps = 0

            def forward(self, x):
                self.steps += self.training
                return super().forward(x)

        with (
            tempfile.TemporaryDirectory() as directory,
            Node(
                lambda: byzsgd.train(lambda: Counting(4, 1), functional.mse_loss, lambda worker: rows()),
                state=f"{directory}/state",
            ) as node,
        ):
            node.train(4)
            self.assertEqual(node.printed().count("training changes steps in the model, which is lost"), 1)

    def test_nodes_of_one_process(self):
        """A simulation has all nodes in one process. Each worker has its own module, with the same results as alone."""

        class Stepping(nn.Linear):
            """Reduces its output by its own count of steps."""

            steps = 0

            def forward(self, x):
                self.steps += self.training
                return super().forward(x) if not self.training else super().forward(x) / self.steps

        def program():
            byzsgd.train(
                lambda: Stepping(4, 1), functional.mse_loss, lambda worker: rows(worker.index), lambda server: rows()
            )

        def gradients(workers):
            with Node(program, workers=3) as node:
                start = node.start()
                return {
                    (worker, step): node.gradient(start, step, worker)[0] for step in range(3) for worker in workers
                }

        together = gradients(range(3))
        for worker in range(3):
            for key, gradient in gradients([worker]).items():
                np.testing.assert_array_equal(gradient, together[key])

    def test_export_and_load(self):
        """A compiled module's parameters have the same names as before the compilation."""
        if hasattr(torch, "compile"):
            with Node(
                lambda: byzsgd.train(CASES["compiled"].model, functional.mse_loss, lambda worker: rows())
            ) as node:
                self.assertEqual(
                    [name for name, _ in node.description["tensors"]], ["0.weight", "0.bias", "2.weight", "2.bias"]
                )

    def test_lazy_layers(self):
        with self.assertRaisesRegex(Failed, "lazy layers"):
            Node(lambda: byzsgd.train(lambda: nn.LazyLinear(1), functional.mse_loss, lambda worker: rows()))


class Optimizers(unittest.TestCase):
    def continued(self, after, **options):
        """Takes 20 steps, once in one process, and once with a second process from step 10 on.

        The second process has the options `after`.
        """

        def program(options):
            return lambda: byzsgd.train(
                lambda: nn.Sequential(Scale(False), nn.Linear(4, 1)),
                functional.mse_loss,
                lambda worker: rows(),
                **options,
            )

        with (
            tempfile.TemporaryDirectory() as directory,
            Node(program(options), state=os.path.join(directory, "state")) as node,
        ):
            half = node.train(10)
            state = os.path.join(directory, "copy")
            shutil.copytree(os.path.join(directory, "state"), state)
            whole = node.train(10, parameters=half, first=10)
            with Node(program(after or options), state=state) as second:
                return whole, second.train(10, parameters=half, first=10), second.printed()

    def test_schedules_continue(self):
        step = torch.optim.lr_scheduler.StepLR

        def adam(parameters):
            return torch.optim.Adam(parameters, 0.1)

        for name, options in {
            "steps": dict(optimizer=adam, scheduler=lambda optimizer: step(optimizer, 4, 0.3)),
            "all steps": dict(
                optimizer=adam,
                scheduler=lambda optimizer, steps: torch.optim.lr_scheduler.OneCycleLR(
                    optimizer, 0.1, total_steps=steps
                ),
            ),
            "formula": dict(
                optimizer=adam, scheduler=lambda optimizer: torch.optim.lr_scheduler.CosineAnnealingLR(optimizer, 25)
            ),
            "one cycle": dict(
                optimizer=adam,
                scheduler=lambda optimizer: torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=30),
            ),
            "two after each other": dict(
                optimizer=adam,
                scheduler=lambda optimizer: torch.optim.lr_scheduler.SequentialLR(
                    optimizer,
                    [
                        torch.optim.lr_scheduler.ConstantLR(optimizer, 0.1, 5),
                        torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9),
                    ],
                    [7],
                ),
            ),
        }.items():
            with self.subTest(name):
                whole, continued, printed = self.continued(None, **options)
                np.testing.assert_array_equal(continued, whole)
                self.assertNotIn("is reset", printed)

    def test_optimizers_continue(self):
        for kind, options in {
            "SGD": dict(momentum=0.9),
            "AdamW": dict(amsgrad=True),
            "Adagrad": {},
            "RMSprop": dict(momentum=0.5),
            "LBFGS": dict(max_iter=4),
        }.items():
            with self.subTest(kind):
                make = functools.partial(getattr(torch.optim, kind), lr=0.01, **options)
                whole, continued, printed = self.continued(None, optimizer=make)
                np.testing.assert_array_equal(continued, whole)
                self.assertEqual(printed, "continues at step 10 with the state of step 10\n")

    def test_hostile_states(self):
        def huge(path):
            with open(path, "wb") as file:
                file.truncate(1 << 40)

        def program():
            byzsgd.train(lambda: nn.Linear(4, 1), functional.mse_loss, lambda _: rows(), optimizer=torch.optim.Adam)

        for lay in lambda path: os.symlink("/dev/zero", path), os.mkfifo, huge:
            with tempfile.TemporaryDirectory() as directory, Node(program, state=directory) as node:
                lay(f"{directory}/state-3")
                node.begin_gradient(node.start(), 3)
                answer = node.answer()
                self.assertIn("cannot use the saved state state-3", answer["warnings"][0])
                self.assertEqual(answer["resets"], 1)

    def test_a_scheduler_in_the_function_of_the_optimizer(self):
        def hidden(parameters):
            return torch.optim.lr_scheduler.ExponentialLR(torch.optim.SGD(parameters, 0.1), 0.5).optimizer

        with self.assertRaisesRegex(Failed, "return it from scheduler="):
            self.continued(None, optimizer=hidden)

    def test_repeated_steps(self):
        """After a restart of all nodes, a worker's saved state may be ahead of the servers.

        A schedule of 40 steps has no step 41.
        """
        for chained in (
            lambda schedule: schedule,
            lambda schedule: torch.optim.lr_scheduler.ChainedScheduler([schedule]),
        ):

            def program():
                byzsgd.train(
                    lambda: nn.Linear(4, 1),
                    functional.mse_loss,
                    lambda worker: rows(),
                    optimizer=lambda parameters: torch.optim.SGD(parameters, 0.1),
                    scheduler=lambda optimizer, steps: chained(
                        torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.1, total_steps=steps)
                    ),
                )

            with tempfile.TemporaryDirectory() as directory:
                state = os.path.join(directory, "state")
                with Node(program, state=state) as node:
                    half = node.train(10)
                with Node(program, state=state) as node:
                    self.assertTrue(np.isfinite(node.train(33, parameters=half, first=7)).all())

    def test_an_optimizer_around_another(self):
        """As in sharpness-aware minimisation, which needs gradients at two points.

        The inner optimizer has the state.
        """

        class Sharp(torch.optim.Optimizer):
            def __init__(self, parameters):
                super().__init__(parameters, dict(rho=0.05))
                self.base = torch.optim.Adam(self.param_groups, 0.1)
                self.param_groups = self.base.param_groups

            def step(self, closure=None):
                if closure is None:
                    raise RuntimeError("this optimizer requires a closure")
                moves = [
                    0.05 * tensor.grad / (tensor.grad.norm() + 1e-12)
                    for group in self.param_groups
                    for tensor in group["params"]
                ]
                for sign in (1, -1):
                    with torch.no_grad():
                        for tensor, move in zip(
                            (tensor for group in self.param_groups for tensor in group["params"]), moves
                        ):
                            tensor.add_(move, alpha=sign)
                    if sign == 1:
                        closure()
                self.base.step()

        whole, continued, printed = self.continued(None, optimizer=Sharp)
        np.testing.assert_array_equal(continued, whole)
        self.assertNotIn("warning", printed)

    def test_a_batch_without_an_example_costs_no_state(self):
        """The batch has no usable example. The optimizer continues with its state, and the schedule with the run."""
        x, y = rows()
        # The second batch has a loss above the largest 32-bit number.
        y[30:] = 1e30
        data = torch.utils.data.TensorDataset(torch.tensor(x), torch.tensor(y))

        def program():
            byzsgd.train(
                lambda: nn.Linear(4, 1),
                functional.mse_loss,
                lambda worker: torch.utils.data.DataLoader(data, batch_size=30),
                optimizer=lambda parameters: torch.optim.SGD(parameters, 0.1),
                scheduler=lambda optimizer: torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.5),
            )

        with Node(program) as node:
            start = node.start()
            first = node.gradient(start, 0)[0]
            self.assertTrue(np.isnan(node.gradient(start, 1)[0]).all())
            np.testing.assert_allclose(node.gradient(start, 2)[0], first / 4, rtol=1e-4)

    def test_skipped_local_steps_have_a_limit(self):
        losses = itertools.cycle([1, math.nan, math.nan])

        def loss(output, _):
            return output.mean() * (next(losses) if output.requires_grad else 1)

        def program():
            byzsgd.train(lambda: nn.Linear(4, 1), loss, lambda _: rows(), optimizer=lambda all: torch.optim.SGD(all, 1))

        with Node(program, local_steps=9) as node, self.assertRaisesRegex(Failed, "half of the last 100 local steps"):
            node.train(10)

    def test_a_new_setting_wins(self):
        whole, continued, printed = self.continued(
            dict(
                optimizer=lambda parameters: torch.optim.SGD(parameters, 0.0),
                scheduler=lambda optimizer: torch.optim.lr_scheduler.StepLR(optimizer, 4, 0.3),
            ),
            optimizer=lambda parameters: torch.optim.SGD(parameters, 0.1),
            scheduler=lambda optimizer: torch.optim.lr_scheduler.StepLR(optimizer, 4, 0.3),
        )
        self.assertFalse(np.allclose(continued, whole))
        self.assertIn("the initial lr of SGD has changed from 0.1 to 0.0", printed)
