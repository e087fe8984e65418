"""Trains your own model with your own data in a run of ByzSGD.

`join` keeps your training loop. `train` takes a PyTorch model. `tasks` is the loop beneath it, for NumPy, JAX or other
libraries. Name a program that calls one of them in a topology (`model: {python: program.py}`), or test it with
`byzsgd try program.py`. `load` loads exported parameters into a module.

`launch`, `simulate` and `sweep` start runs, also from a notebook. They return a `Run` or a `Sweep`, which read its
directory. `worst_case` finds the attack that costs a topology most.
"""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from ._client.figures import figures
from ._client.launch import example, launch, resume, simulate, sweep, worst_case
from ._client.rules import aggregate, attack, attacks, pre_aggregations, rules
from ._client.run import Run, Sweep, WorstCases
from ._data.names import Names
from ._data.shares import Worker
from ._errors import ProgramError
from ._node.messages import Poison, Server
from ._node.tasks import EvaluationTask, GradientTask, Task, tasks

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence
    from typing import Any, TypeVar

    import torch

    from ._join.joined_run import JoinedRun

    _Module = TypeVar("_Module", bound=torch.nn.Module)

__all__ = [
    "EvaluationTask",
    "GradientTask",
    "Poison",
    "ProgramError",
    "Run",
    "Server",
    "Sweep",
    "Task",
    "Worker",
    "WorstCases",
    "aggregate",
    "attack",
    "attacks",
    "example",
    "figures",
    "join",
    "launch",
    "load",
    "pre_aggregations",
    "resume",
    "roles",
    "rules",
    "simulate",
    "sweep",
    "tasks",
    "train",
    "worst_case",
]

with open(os.path.join(os.path.dirname(__file__), "VERSION"), encoding="ascii") as _file:
    __version__: str = _file.read().strip()


def train(
    model: Callable[[], torch.nn.Module],
    loss: Callable[[Any, Any], torch.Tensor],
    data: Callable[[Worker], Any],
    test: Callable[[Server], Any] | None = None,
    metrics: Mapping[str, Any] | None = None,
    optimizer: Callable[[list[torch.nn.Parameter]], torch.optim.Optimizer] | None = None,
    scheduler: Callable[..., Any] | None = None,
    collate: Callable[[list[Any]], Any] | None = None,
    validate: Callable[[Worker], Any] | None = None,
    backdoor: Callable[[Any, torch.Tensor, int], tuple[Any, torch.Tensor]] | None = None,
    local: Any = (),
    *,
    columns: Any = None,
    classes: Any = None,
    public: Callable[[str], Any] | None = None,
    predict: Callable[[Any, Any], tuple[torch.Tensor, torch.Tensor]] | None = None,
) -> None:
    """Trains a PyTorch model in the run that started this program.

    Each node runs your program: workers to compute gradients, and servers to evaluate their model. Name the file in a
    topology, as in `model: {python: program.py}`, or test it with `byzsgd try program.py`. The process ends when its
    node needs it no more, so do not put code after this call.

    An example is usually a pair `(input, target)`. For other forms, see
    Documentation/your-model.md#data-and-metrics. If the topology has `training.privacy`, the workers train
    with DP-SGD; for what the program must then avoid, see Documentation/privacy.md.

    Args:
        model: A function without parameters that returns the module. All nodes call it with the same seed. The
            parameters that require a gradient are trained. A part without such parameters, such as a frozen backbone,
            stays in evaluation mode if you return it so. All other parts are put into training mode.
        loss: A function `loss(output, target)`, such as `nn.CrossEntropyLoss()`. It returns the mean over a batch, as a
            tensor of one element.
        data: A function that gets a `byzsgd.Worker`, and returns its training examples. They are a Dataset with a
            length, a DataLoader, or a tuple or dictionary of arrays, tensors, lists or tables with a row for each
            example.
        test: A function that gets a `byzsgd.Server`, and returns the test set in the same forms. Without it, the run
            reports no accuracy.
        metrics: Up to 64 further metrics by name. A function gets the outputs and the targets of the whole test set,
            and returns a number. An object with `reset`, `update` and `compute`, as in torchmetrics, gets them batch by
            batch.
        optimizer: A function that returns an optimizer for a list of parameters, such as
            `lambda parameters: AdamW(parameters, lr=1e-3)`. The worker then takes `training.local_steps` steps at a
            time, and sends the change of the parameters. The optimizer's state stays on the worker. The run's momentum
            is then off, unless the topology sets it.
        scheduler: A function that returns a scheduler for that optimizer, such as
            `lambda optimizer: StepLR(optimizer, 100)`. A second parameter without a default gets the number of
            the optimizer's steps in the whole run. The scheduler advances after each of these steps, and cannot depend
            on measurements, as `ReduceLROnPlateau` does.
        collate: A function that makes a batch from a list of examples, as in a DataLoader. Examples of unequal length
            need it.
        validate: A function like `data` that returns the site's own validation set, or None. The worker measures the
            global model on it every `training.evaluate_every` steps, and writes the results to `validation.jsonl` in
            its directory. `byzsgd evaluate` shows them. A private worker does not validate during the run; see
            Documentation/results.md#evaluate-at-your-site.
        backdoor: Your own trigger for experiments with the fault `backdoor`. `backdoor(inputs, targets, target)` gets
            copies of a batch's tensors and the class that the attacker wants. It returns `(inputs, targets)` in the
            same shapes, with every example changed. `inputs` is a tuple if an example has several. For the default
            trigger, see Documentation/experiments.md#poisoned-data.
        local: The layers that stay at each site: a pattern of names such as `"head.*"`, a class such as
            `nn.BatchNorm2d`, or a list of these. Their parameters need `optimizer`.
        columns: The names of the columns of a table of inputs, in the order that the model expects; for several tables,
            a list for each. Each site's table is put into that order. By default, the names come from the data. A
            private run takes no names from the data, so it must declare them.
        classes: The names of all sites' classes. A target that is a text, a category, or one of the `classes` of a data
            set becomes the position of its name in this list.
        public: A function that gets the path of the file that the topology names in `training.public_examples`, and
            returns its examples in the form of `data`. Every worker adds them to its own; see
            Documentation/non-iid-data.md.
        predict: A function `predict(output, target)` that returns a batch's predicted classes and its true ones, such
            as `lambda output, target: (output.argmax(1), target)`. The accuracy and the recalls follow from them.
            Negative targets do not count. For several labels, predict booleans of shape (examples, labels). By default,
            the predictions are those that `loss` passes to a cross-entropy of PyTorch, and other losses have none.

    Raises:
        ProgramError: An argument, the module or the data cannot be used. The node reports the message.
        SystemExit: No node has started this program.

    Examples:
        ```python
        import byzsgd, torch
        from torch import nn

        def examples(seed):
            inputs = torch.randn(500, 4, generator=torch.Generator().manual_seed(seed))
            return inputs, inputs.argmax(dim=1)    # of shapes (500, 4) and (500,)

        byzsgd.train(
            lambda: nn.Linear(4, 4),
            nn.CrossEntropyLoss(),
            data=lambda worker: examples(worker.index),
            test=lambda server: examples(100),
        )
        ```
    """
    from ._train.program import Program
    from ._train.training import Training

    names = Names.declared(columns, classes)
    program = Program(
        model,
        loss,
        data,
        test,
        metrics or {},
        optimizer,
        scheduler,
        collate,
        validate,
        backdoor,
        local,
        names,
        public,
        predict,
    )
    Training(program).run()


def join(
    model: torch.nn.Module | Sequence[torch.nn.Module] | Mapping[str, torch.nn.Module],
    test: Callable[[], Any] | None = None,
    *,
    epochs: int | None = None,
    local: Any = (),
    trained_later: Any = (),
    validate: Callable[[], Any] | None = None,
    columns: Any = None,
    classes: Any = None,
) -> JoinedRun:
    """Lets your own training loop take part in the run that started this program.

    The topology says how many steps the loop takes. Outside of a run, the script works as before. Servers run the
    script only until this call, so load the training data after it.

    This call seeds the generators of PyTorch, NumPy and Python from a secret of the site, so that other nodes cannot
    predict its batches. Simulations use the run's seed instead.

    Args:
        model: The PyTorch module that you train, or several in a list or a dictionary. The call loads the global model
            into it.
        test: A function without parameters, which servers call with the module in evaluation mode. It returns the
            loss, `(loss, accuracy)` with an accuracy from 0 to 1, or a dictionary of numbers. It cannot use the result
            of this call, which servers never get.
        epochs: The number of epochs of the whole script. It is needed if the script has several loops, or uses the
            length of a loader before its loop.
        local: The layers that stay at each site: a pattern of names such as `"head.*"`, a class such as
            `nn.BatchNorm2d`, a module, a tensor, or a list of these. In Keras, names are paths, such as `"*/head"`.
            Servers evaluate with the initial values of these layers, and do not export them.
        trained_later: Layers that are frozen now and trained later, in the forms of `local`.
        validate: A function like `test` that the worker calls every `training.evaluate_every` steps, with the global
            model and its local layers. The results go to `validation.jsonl` in its directory. If it uses no loss of
            PyTorch, add `predictions`, `targets` or `losses` to its dictionary, as for `byzsgd.GradientTask.validated`.
            A script that uses Opacus itself should pass None, since its epsilon does not cover validations.
        columns: The names of the inputs, in their order. Nodes train together only if theirs are equal.
        classes: The names of all sites' classes, in the order of their numbers. They must be equal at all nodes, and
            `run.loader` compares the `classes` of its data set with them.

    Returns:
        A `JoinedRun`, whose `step` the loop calls.

    Raises:
        ProgramError: An argument cannot be used, or the program has joined with another model before.

    Examples:
        ```python
        run = byzsgd.join(model, test=lambda: evaluate(model))
        loader = run.loader(DataLoader(examples, 32, shuffle=True))
        for epoch in run.epochs(5, optimizer):
            for inputs, targets in loader:
                optimizer.zero_grad()
                loss(model(inputs), targets).backward()
                optimizer.step()
                run.step()
        ```
    """
    from ._join.joined_run import join as joined

    return joined(model, test, epochs, local, trained_later, validate, Names.declared(columns, classes))


def load(module: _Module | Callable[[], _Module], path: str | os.PathLike[str]) -> _Module:
    """Loads the parameters of a file from `byzsgd export` into a PyTorch module.

    Frozen and local tensors that the file lacks stay as they are in the module. Before you load a file from another
    party, compare its hashes; see Documentation/results.md#model-files.

    Args:
        module: The module, several as for `join`, or the function that returns it. The function is called with the
            run's seed, so parts that were not trained are the same, too.
        path: The safetensors file.

    Returns:
        The module, in evaluation mode.

    Raises:
        ProgramError: The file is invalid, lacks tensors of the module, or has tensors that do not fit it.
        OSError: The file cannot be read.

    Examples:
        After `byzsgd export runs/first model.safetensors`:

        ```python
        model = byzsgd.load(lambda: nn.Linear(4, 4), "model.safetensors")
        scores = model(torch.randn(1, 4))
        ```
    """
    from ._model.exported import load as read

    return read(module, path)


def roles(model: torch.nn.Module, local: Any = (), trained_later: Any = ()) -> dict[str, str]:
    """Says what a run would do with each tensor of a model.

    For the meaning of the roles, see Documentation/your-model.md#what-is-trained-and-sent. You can pass
    the result to `byzsgd.aggregate`, `byzsgd.flower.Robust` and `byzsgd.flare.Robust`.

    Args:
        model: A PyTorch module, or a model of Keras on PyTorch.
        local: The layers that stay at each site, as for `byzsgd.join`.
        trained_later: Parameters that are frozen now and will be trained, in the same forms.

    Returns:
        "trained", "statistic", "counter", "frozen" or "local" for each entry of `model.state_dict()`, in its order. For
        Keras, the entries are those of `model.get_weights()`.

    Raises:
        ProgramError: A part of `local` or `trained_later` selects nothing, or the model has lazy layers.

    Examples:
        >>> from torch import nn
        >>> byzsgd.roles(nn.Linear(4, 2), local="bias")
        {'weight': 'trained', 'bias': 'local'}
    """
    from ._model.layout import Layout

    return Layout(model, local, trained_later).roles()
