"""Training in a run has the same result as PyTorch alone, up to rounding."""

import unittest

import numpy as np
import torch
from modules import CASES, Case
from node import Failed, Node, elsewhere
from torch.nn import functional

import byzsgd
from byzsgd._model.layout import plain
from byzsgd._model.tensors import real

STEPS = 20
# Changes its parameters while it computes, so it needs its own optimizer.
CHANGING = "embedding with a largest norm"


def program(case, **options):
    return lambda: byzsgd.train(
        case.model, case.loss, lambda worker: case.loader(), lambda server: case.loader(), **options
    )


def alone(case, **options):
    """The parameters and floating-point buffers by name, trained by PyTorch alone."""
    module = case.alone(STEPS, **options)
    trained = [(name, tensor) for name, tensor in module.named_parameters() if tensor.requires_grad]
    others = [
        (name, tensor)
        for name, tensor in module.named_buffers()
        if (tensor.is_floating_point() or tensor.numel() == 1) and tensor.isfinite().all()
    ]
    return {plain(name): real(tensor.detach()).float().numpy() for name, tensor in trained + others}


class Modules(unittest.TestCase):
    def compare(self, case, trained, tolerance=1e-5, **options):
        expected = elsewhere(alone, case, **options)
        self.assertLessEqual(expected.keys(), trained.keys())
        for name, array in expected.items():
            np.testing.assert_allclose(trained[name], array, rtol=tolerance, atol=tolerance, err_msg=name)

    def test_every_kind(self):
        for name, case in CASES.items():
            if name == CHANGING:
                continue
            with self.subTest(name), Node(program(case)) as node:
                trained = node.tensors(node.train(STEPS))
                self.compare(case, trained)
                self.assertFalse(
                    all(np.array_equal(trained[name], start) for name, start in node.tensors(node.start()).items())
                )

    def test_own_optimizers(self):
        """20 steps, five at a time.

        (Without layers whose gradient consists of rounding errors, which Adam amplifies.)
        """
        usual = "several layers", "layer normalisation", "learned scale in buffers", "long short-term memory", CHANGING
        kinds = {
            "SGD": (lambda parameters: torch.optim.SGD(parameters, 0.1, momentum=0.9, nesterov=True), None),
            "AdamW": (lambda parameters: torch.optim.AdamW(parameters, 1e-2), None),
            "schedule": (
                lambda parameters: torch.optim.Adam(parameters, 1e-1),
                lambda optimizer: torch.optim.lr_scheduler.StepLR(optimizer, 7, 0.1),
            ),
            "cycle": (
                lambda parameters: torch.optim.SGD(parameters, 0.01, momentum=0.9),
                lambda optimizer: torch.optim.lr_scheduler.OneCycleLR(optimizer, 0.02, total_steps=40),
            ),
            "later part of a schedule": (
                lambda parameters: torch.optim.SGD([{"params": parameters, "initial_lr": 0.1}], 0.1),
                lambda optimizer: torch.optim.lr_scheduler.LambdaLR(optimizer, lambda count: 0.9**count, last_epoch=99),
            ),
            "LBFGS": (
                lambda parameters: torch.optim.LBFGS(parameters, 0.5, max_iter=4, line_search_fn="strong_wolfe"),
                None,
            ),
        }
        for kind, (optimizer, scheduler) in kinds.items():
            for name in ["linear"] if kind == "LBFGS" else usual:
                case = CASES[name]
                with (
                    self.subTest(f"{kind}, {name}"),
                    Node(program(case, optimizer=optimizer, scheduler=scheduler), local_steps=5) as node,
                ):
                    trained = node.tensors(node.train(STEPS // 5))
                    self.compare(case, trained, 1e-3, optimizer=optimizer, scheduler=scheduler)

    def test_a_loss_that_overflows(self):
        """The gradient can be finite, and the examples are good, so buffers change."""
        usual = CASES["learned scale in buffers"]
        case = Case(
            usual.model, usual.examples, lambda output, target: functional.mse_loss(output, target) + float("inf")
        )
        with Node(program(case)) as node:
            self.compare(case, node.tensors(node.train(STEPS)))

    def test_a_module_that_changes_its_parameters(self):
        with (
            Node(program(CASES[CHANGING])) as node,
            self.assertRaisesRegex(Failed, "changes its parameter words.weight while it computes.*optimizer="),
        ):
            node.train(1)

    def test_a_module_that_changes_its_parameters_in_a_later_local_step(self):
        class Bounded(torch.nn.Linear):
            def forward(self, inputs):
                self.bias.data.clamp_(max=1)
                return super().forward(inputs)

        def bias_grows():
            examples = torch.utils.data.TensorDataset(torch.zeros(8, 4), torch.full((8, 1), 10.0))
            byzsgd.train(lambda: Bounded(4, 1), functional.mse_loss, lambda worker: examples)

        # The bias starts at 0.5 at most, and a step adds about 2.
        descent = {"rate": 0.1, "decay": 0}
        with Node(bias_grows, local_steps=1, descent=descent) as node:
            node.gradient(node.start())
        with (
            Node(bias_grows, local_steps=2, descent=descent) as node,
            self.assertRaisesRegex(Failed, "changes its parameter bias while it computes"),
        ):
            node.gradient(node.start())
