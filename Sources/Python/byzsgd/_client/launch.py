"""Runs and sweeps, which the program `byzsgd` carries out."""

from __future__ import annotations

import itertools
import os
import pathlib
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any

from .program import executable

if TYPE_CHECKING:
    from .run import Run, Sweep, WorstCases

# The functions return a text only with rare options. `Run | Any` spares callers the check that `Run | str` would need.


def example(name: str) -> str:
    """Returns the path of an example that comes with ByzSGD.

    Args:
        name: Its path in the directory `topologies`, such as "mnist.yaml" or "examples/digits/digits.yaml".

    Raises:
        FileNotFoundError: There is no such example, or the program is not installed.
    """
    program = pathlib.Path(executable()).resolve()
    # An installed program has the examples beside it. In a clone, they are above the directory of the build.
    paths = [parent / "topologies" / name for parent in itertools.islice(program.parents, 4)]
    found = next((path for path in paths if path.is_file()), None)
    if found is None:
        raise FileNotFoundError(f"there is no example {name!r} in {paths[0].parent}")
    return str(found)


def launch(
    topology: str | os.PathLike[str] | dict[str, Any],
    steps: int | None = None,
    set: Mapping[str, Any] | None = None,
    faults: Mapping[str, Any] | None = None,
    **options: Any,
) -> Run | Any:
    """Runs all nodes of a topology as processes.

    Wherever a topology names Python code, you can pass a function, also one from a notebook: for `model` a function
    that calls `byzsgd.train`, for `training.aggregation` a rule, and for a worker's fault an attack. Each node gets a
    copy of the function, and of the data that it refers to. This needs cloudpickle. The functions are kept in
    `runs/.code`, for `resume`.

    Args:
        topology: The path of a YAML file, the YAML text itself, or a dictionary with the same fields. Paths in a text
            or a dictionary are relative to the current directory.
        steps: Short for `set={"training.steps": ...}`.
        set: Fields that replace those of the topology, as in `{"training.aggregation": "average", "data.path":
            "mnist"}`.
        faults: Faults by node, as in `{"worker-3": "reversed"}`.
        **options: Those of `byzsgd launch`, with underscores: `run_directory="runs/first"`, `no_restart=True`. A list
            repeats an option. `arguments=["--epochs", 5]` is what follows `--`: the arguments of the Python program.

    Returns:
        The `Run`, also if its model diverged, since that can be the result of an experiment; see
        `run.summary["outcome"]`. If the options make `byzsgd launch` print something other than a summary, such as a
        script for Slurm, the result is that text.

    Raises:
        ValueError: An argument or the topology is invalid.
        RuntimeError: The run failed.
        KeyboardInterrupt: After an interrupt. The nodes have saved their state, and the message says how to continue.
        FileNotFoundError: The program `byzsgd` is not installed.

    Examples:
        ```python
        topology = byzsgd.example("mnist.yaml")
        run = byzsgd.launch(topology, steps=100, set={"training.aggregation": "median"})
        print(run.summary["accuracy"])    # from 0 to 1
        ```
    """
    from .start import start

    return start("launch", topology, steps, set, faults, options)


def simulate(
    topology: str | os.PathLike[str] | dict[str, Any],
    steps: int | None = None,
    set: Mapping[str, Any] | None = None,
    faults: Mapping[str, Any] | None = None,
    **options: Any,
) -> Run | Any:
    """Simulates all nodes of a topology in one process under virtual time.

    Equal seeds give equal runs, which suits experiments. If the model or a rule is a Python function, all nodes share a
    process for it.

    Args:
        topology: A file, a text or a dictionary, as for `byzsgd.launch`.
        steps: As for `byzsgd.launch`.
        set: As for `byzsgd.launch`.
        faults: As for `byzsgd.launch`.
        **options: Those of `byzsgd simulate`, with underscores, such as `run_directory="runs/first"`.

    Returns:
        The `byzsgd.Run`, also if its model diverged.

    Raises:
        ValueError: An argument or the topology is invalid.
        RuntimeError: The run failed.
    """
    from .start import start

    return start("simulate", topology, steps, set, faults, options)


def resume(
    run: Run | str | os.PathLike[str],
    steps: int | None = None,
    set: Mapping[str, Any] | None = None,
    faults: Mapping[str, Any] | None = None,
    **options: Any,
) -> Run | Any:
    """Continues a run that was stopped, or extends one that has completed.

    A run directory may come from another person, so its Python code never runs by itself. To permit the files that the
    run executes, name them, as in `code=["model.py"]`.

    Args:
        run: A `byzsgd.Run`, or its directory.
        steps: The new length of the whole run, including the steps that it has taken.
        set: As for `byzsgd.launch`.
        faults: As for `byzsgd.launch`.
        **options: Those of `byzsgd resume`, with underscores.

    Returns:
        The `byzsgd.Run`, also if its model diverged.

    Raises:
        ValueError: An argument or the topology is invalid.
        RuntimeError: The run failed.
    """
    from .start import start

    return start("resume", getattr(run, "directory", run), steps, set, faults, options)


def sweep(
    grid: str | os.PathLike[str] | dict[str, Any],
    steps: int | None = None,
    set: Mapping[str, Any] | None = None,
    **options: Any,
) -> Sweep | Any:
    """Runs a topology with all combinations of some fields and faults.

    Finished runs are reused. After an interrupt, call this function again to continue.

    Args:
        grid: The path of a YAML file, its text, or a dictionary. For its fields, see
            Documentation/experiments.md#compare-rules-in-a-sweep.
        steps: As for `launch`, for all runs.
        set: As for `launch`, for all runs.
        **options: Those of `byzsgd sweep`: `jobs=4`, `only={"training.aggregation": ["mda", "median"]}`.

    Returns:
        The `Sweep`. Failed runs are part of it.

    Raises:
        ValueError: An argument or the grid is invalid.
        RuntimeError: The sweep itself failed.

    Examples:
        ```python
        axes = {"training.aggregation": ["mda", "median"], "seed": [1, 2]}
        grid = {"topology": byzsgd.example("mnist.yaml"), "axes": axes}
        results = byzsgd.sweep(grid, steps=100).results()    # of four runs
        ```
    """
    from .start import start

    return start("sweep", grid, steps, set, None, options)


def worst_case(
    topology: str | os.PathLike[str] | dict[str, Any],
    steps: int | None = None,
    set: Mapping[str, Any] | None = None,
    rules: Sequence[Any] = (),
    **options: Any,
) -> WorstCases | Any:
    """Finds the attack that costs a topology most under each rule, as `byzsgd attack` does.

    Finished runs are reused. After an interrupt, call this function again to continue.

    Args:
        topology: As for `launch`. Its own faults are replaced. The commands in the result replay a run only if this is
            a file; otherwise simulate `topology.yaml` in the run's directory.
        steps: As for `launch`, for all runs.
        set: As for `launch`, for all runs.
        rules: Values of `training.aggregation` to compare, as in `["mda", {"rule": "mda", "before": ["nnm"]}]`, or
            functions. By default the rule of the topology.
        **options: Those of `byzsgd attack`: `quick=True`, `attacks=["fang", "backdoor"]`, `min_accuracy=0.9`, or
            `settings={"training.gather_every": [2, 10]}` to compare the values of a field.

    Returns:
        The `WorstCases`.

    Raises:
        ValueError: An argument or the topology is invalid, or no node may be Byzantine.
        RuntimeError: A run failed, or a worst case misses `min_accuracy` or `max_loss`.
    """
    from .start import start

    return start("attack", topology, steps, set, None, {"rules": rules, **options})
