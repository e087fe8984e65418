"""Trains PyTorch modules with a node's tasks."""

import inspect
import math
import warnings

import numpy as np
import torch

from .._errors import ProgramError
from .._node.bridge import Bridge
from .._node.turns import in_turn
from .classes import ClassMetrics
from .descent import Descent
from .examples import Examples, describe, seed_all, seeded
from .network import Network
from .optimizer import Optimizer, is_finite


def train(model, loss, data, test, metrics, optimizer, scheduler, collate, validate, backdoor):
    bridge = Bridge.open()
    # PyTorch only warns if a loss compares every example with every other one, which ruins the training.
    warnings.filterwarnings("error", message="Using a target size")
    if isinstance(model, torch.nn.Module):
        raise ProgramError(
            "model= must be a function that returns the model, not the model: it is called with the run's seed"
        )
    for name, value in dict(
        data=data,
        test=test,
        optimizer=optimizer,
        scheduler=scheduler,
        collate=collate,
        validate=validate,
        backdoor=backdoor,
    ).items():
        if value is not None and not callable(value):
            raise ProgramError(f"{name}= must be a function, not {describe(value)}")
    if isinstance(loss, type):
        raise ProgramError(f"loss= must be an object, not the class {loss.__name__}: write {loss.__name__}()")
    if scheduler and not optimizer:
        raise ProgramError("scheduler= needs optimizer=")
    takes_steps = (
        inspect.isfunction(scheduler)
        and len([each for each in inspect.signature(scheduler).parameters.values() if each.default is each.empty]) == 2
    )

    def make_network():
        return Network(seeded(bridge.seed, model), loss, sharing=next(iter(networks.values()), None), backdoor=backdoor)

    networks, examples, optimizers = {}, {}, {}
    networks[""] = make_network()

    def network_of(node):
        """The network of one node.

        In a real run, this process has one node. In a simulation, nodes must not share a module's state.
        """
        if "" in networks:
            networks[node] = networks.pop("")
        elif node not in networks:
            networks[node] = make_network()
        return networks[node]

    def examples_of(node, key, function, name, is_optional=False):
        def load():
            found = seeded(bridge.seed, function, node)
            return None if found is None and is_optional else Examples(found, name, collate)

        if key not in examples:
            examples[key] = in_turn(f"{name.partition(' ')[0]} {node.path}", load)
        return examples[key]

    def save(vector, path):
        network = network_of("servers")
        if not hasattr(network.module, "save_pretrained"):
            raise ProgramError(
                "its model has no save_pretrained: leave out the program to write the parameters to a file"
            )
        network.load(vector)
        network.module.save_pretrained(path)

    def optimize(network, batches, task):
        """Like `differentiate`, but writes how far the user's optimizer moves the parameters."""
        # Each worker has an optimizer, and so has each extra batch of an attack.
        key = task.worker.index, task.draw
        if key not in optimizers:
            make_scheduler = scheduler and (lambda made: scheduler(made, *[task.steps] * takes_steps))
            optimizers[key] = Optimizer(
                optimizer, make_scheduler, list(network.trained.values()), None if task.draw else task.state
            )
        losses = [seeded(batch.seed, optimizers[key].step, batch.differentiate, batch.number) for batch in batches]
        for omitted in range(task.local_steps, task.full_local_steps):
            optimizers[key].advance(task.step * task.full_local_steps + omitted)
        # The optimizer has skipped steps with another loss.
        losses = [each for each in losses if math.isfinite(each)]
        network.write(task.result, moved_from=task.vector)
        if not np.isfinite(task.result.flat).all():
            # The optimizer's state is invalid, too.
            del optimizers[key]
        elif task.saves_state:
            optimizers[key].save(task)
        if not losses:
            task.result.flat[:] = math.nan
        return sum(losses) / len(losses) if losses else math.nan

    trained, others = networks[""].start()
    descends = optimizer is None and Descent.suits(networks[""])
    for task in bridge.tasks(
        trained, others, getattr(loss, "__name__", type(loss).__name__), optimizer is not None, save, descends=descends
    ):
        if torch.get_num_threads() != task.threads:
            torch.set_num_threads(task.threads)
        if task.worker:
            worker = task.worker
            own = examples_of(worker, worker.index, data, f"data(worker) for worker-{worker.index}")
            network = network_of(worker.index)
            network.load(task.vector)
            if validate:
                # Loaded with the first gradient, so that errors appear at once.
                held_out = examples_of(
                    worker,
                    ("validate", worker.index),
                    validate,
                    f"validate(worker) for worker-{worker.index}",
                    is_optional=True,
                )
                if task.validates and held_out is not None:
                    task.validated(**network.measure(held_out, metrics, task.full_batch, bridge.seed))
                    network.load(task.vector)
            # Reduced work omits the batches that the node would omit.
            first = task.full_local_steps - task.local_steps if task.descent else 0
            # All at once, since that is much quicker than between the gradients, which fill the caches.
            batches = [
                Batch(network, own, task, first + local_step, make_network) for local_step in range(task.local_steps)
            ]
            loss_of_task = (optimize if optimizer else descend if task.descent else differentiate)(
                network, batches, task
            )
            network.forget_gradients()
            task.left_out = len(own.skipped)
            network.check(task)
            task.answer(loss=loss_of_task)
        elif test is None:
            task.answer(loss=math.nan)
        else:
            tested = examples_of(task.server, "test", test, "test(server)")
            network = network_of("servers")
            network.load(task.vector)
            task.answer(**network.measure(tested, metrics, task.batch, bridge.seed, ClassMetrics(task.poison)))


def differentiate(network, batches, task):
    """Writes the gradient of a task's only batch, and returns the loss."""
    (batch,) = batches
    loss = seeded(batch.seed, batch.differentiate)
    network.write(task.result)
    if network.is_checked:
        network.check_parameters(task.vector)
    return loss


def descend(network, batches, task):
    """Like `differentiate`, but writes the mean gradient of local steps."""
    descent = Descent(network, task)
    losses = [seeded(batch.seed, descent.step, batch.differentiate) for batch in batches]
    descent.write(task.result)
    return sum(losses) / len(losses)


class Batch:
    """A worker's mini-batch. Seed, worker, step and draw determine its examples and all other random numbers."""

    def __init__(self, network, examples, task, local_step, make):
        self.network, self.examples, self.task, self.make = network, examples, task, make
        self.poison = task.poison
        self.number = task.step * task.full_local_steps + local_step
        rows = examples.order([task.worker.seed, 2, task.worker.index, task.draw], self.number)
        if local_step:
            task.begin(local_step)
        self.seed = int(task.random.integers(2**63))
        if rows is not None and task.batch < task.full_batch:
            # A random part, since a DataLoader may have the same order in every epoch.
            rows = task.random.permutation(rows)[: max(2, len(rows) * task.batch // task.full_batch)]
        self.rows = task.random.integers(len(examples), size=task.batch) if rows is None else rows

    def differentiate(self):
        """Stores the gradient of the loss in the parameters, and returns the loss.

        Both are NaN if no example can be used.
        """
        trained = self.network.trained.values()
        count, loss = self.examples.compute(
            self.rows, self.gradient, lambda loss: is_finite(loss, trained), replaces=True
        )
        if count:
            return loss
        for tensor in trained:
            tensor.grad = torch.full_like(tensor, math.nan)
        return math.nan

    def gradient(self, batch):
        if self.network.probe is None and self.task.draw == 0:
            self.network.begin_probe(batch, self.task.vector, self.make)
            seed_all(self.seed)
        return self.network.differentiate(batch, self.poison)
