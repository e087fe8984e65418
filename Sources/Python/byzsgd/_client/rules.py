"""Aggregation rules and attacks as functions of NumPy arrays or PyTorch tensors, without a run."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import json
import operator
import warnings
from collections.abc import Hashable, Iterable, Mapping
from typing import TYPE_CHECKING, Any

import numpy as np

from .._roles import UNNAMED
from .program import library
from .rule_memory import RuleMemory
from .vectors import Vectors

if TYPE_CHECKING:
    from typing import Union

    from .._roles import Roles
    from .vectors import Floats

    # A rule, a pre-aggregation or an attack as in a topology.
    Specification = Union[str, Mapping[str, Any]]
    PreAggregations = Union[Specification, Iterable[Specification]]

# With more elements, no guarantee depends on their number.
MAX_LENGTH = 1 << 40
MAX_SEED = (1 << 64) - 1


def aggregate(
    vectors: Iterable[Any],
    rule: Specification = "mda",
    f: int | None = None,
    *,
    before: PreAggregations = (),
    seed: int = 0,
    previous: Any = None,
    memory: dict[Any, Any] | None = None,
    senders: Iterable[Hashable] | None = None,
    momentum: float = 0.0,
    threads: int = 1,
    roles: Roles | None = None,
) -> Any:
    """Combines n vectors into one that up to f Byzantine ones among them cannot move far.

    All rules compute with 32-bit floats. Vectors of that type in the memory of the CPU are not copied, so do not change
    them during the call. Other threads of Python can run meanwhile.

    Args:
        vectors: A matrix of shape (n, d), or a list of n arrays or tensors of shape (d,). For models, a list of n
            models: each is a list of arrays or tensors of any shapes, or a dictionary of them, such as
            `module.state_dict()`.
        rule: The rule as in a topology, such as `"median"`, `"multi-krum:keep=3"` or
            `{"rule": "trimmed-mean", "before": ["nnm"]}`. `byzsgd.rules` lists the names.
        f: How many of the vectors may be Byzantine. As in a topology, the default is the most that the rule permits,
            below a third of them. If that is 0 and makes the rule a plain average, a `UserWarning` says so.
        before: Steps that change the vectors before the rule, such as `["nnm", {"clip": 2}]`. `byzsgd.pre_aggregations`
            lists them.
        seed: For `bucketing`, which draws its buckets.
        previous: The previous aggregate in the form of a vector, for `centered-clipping`.
        memory: A dictionary in which `guarded-mda` remembers each sender. Start with `{}`, and pass the same one in
            each round. Without it, the rule sees only this round.
        senders: For `memory`, a name for the sender of each vector. By default, it is the vector's index.
        momentum: For `memory`, the coefficient of the senders' momentum, if the vectors are momentums. The rule needs
            it to recover their newest gradients.
        threads: The maximum number of threads. It does not change the result.
        roles: For models: the module, the result of `byzsgd.roles`, or a list with the role of each layer. The rule
            combines the trained layers. Local ones are omitted, or None in a list, and all others are medians.
            Statistics are means if f is 0 or the rule is `average`. By default, layers with names such as `running_var`
            are statistics, and integers beside floats are counters.

    Returns:
        The aggregate, with the form, the types and the device that most vectors have. Trained integers give float32.

    Raises:
        ValueError: An argument is invalid, the rule does not permit n and f, or a vector has a NaN, an infinity or
            other shapes than most. Attackers can send such vectors, so remove them before the call.
        FileNotFoundError: The library of rules is not installed.

    Examples:
        Three of ten workers send large numbers. They move the average far, but not the result of MDA:

        >>> import numpy as np
        >>> gradients = np.random.default_rng(1).normal(size=(10, 1000))
        >>> gradients[:3] = 100
        >>> round(np.linalg.norm(gradients.mean(axis=0)))
        948
        >>> round(np.linalg.norm(byzsgd.aggregate(gradients, "mda", f=3)))
        12

        Whole models work in the same way:

        >>> import torch
        >>> models = [torch.nn.Linear(5, 2) for _ in range(7)]
        >>> states = [model.state_dict() for model in models]
        >>> models[0].load_state_dict(byzsgd.aggregate(states, "trimmed-mean", f=2))
        <All keys matched successfully>
    """
    spelled = _spelled(rule, before)
    inputs = Vectors(vectors, roles)
    tolerated = _max_tolerated(spelled, len(inputs.rows)) if f is None else _integer(f, "f")
    seed = _integer(seed, "seed", MAX_SEED)
    threads = _integer(threads, "threads")
    previous = previous if previous is None else inputs.layers(previous, "previous")
    kept = None if memory is None else RuleMemory(memory, senders, len(inputs.rows), inputs.dimension, momentum)
    for name, value in ("previous", previous), ("memory", memory):
        if value is not None and name not in carried(rule):
            readers = " or ".join(each["name"] for each in _catalogue()["rules"] if name in carried(each["name"]))
            raise ValueError(f"{name} is only for {readers}, but the rule is {_rule_name(rule)}")
    if memory is None and (senders is not None or momentum):
        name = "momentum" if senders is None else "senders"
        raise ValueError(f"{name} is only for memory: pass memory={{}}, and the same dictionary in each round")
    sizes = np.array([inputs.rows[0][key].size for key in inputs.trained], np.intp)

    def call(rows: list[Floats], previous: Floats | None) -> Floats:
        start = None if previous is None else previous.ctypes.data
        tensors = sizes.ctypes.data, len(sizes)
        return _call("aggregate", rows, spelled, tolerated, seed, start, kept and kept.pointer, *tensors, threads)

    result = inputs.map(
        call, _median if tolerated and spelled != b"average" else _mean, previous, apart=spelled in _coordinatewise()
    )
    if kept is not None:
        kept.commit()
    if roles is None and inputs.may_hide_statistics:
        warnings.warn(UNNAMED, stacklevel=2)
    if f is None and not tolerated and (warning := _plain_average_warning(spelled, len(inputs.rows))):
        warnings.warn(warning, stacklevel=2)
    return result


@functools.lru_cache
def _max_tolerated(spelled: bytes, n: int) -> int:
    """The largest f below a third of n that a rule permits with its parameters and pre-aggregations."""
    rows = [np.zeros(1, np.float32)] * n
    for f in range((n - 1) // 3, 0, -1):
        with contextlib.suppress(ValueError):
            _call("aggregate", rows, spelled, f, 0, None, None, None, 0, 1)
            return f
    return 0


def _rule_name(rule: Specification) -> str:
    """The name of a rule, without its parameters and pre-aggregations."""
    return _spelled(rule).decode().partition("\n")[0].partition(":")[0].strip()


def carried(rule: Specification) -> tuple[str, ...]:
    """The arguments of `aggregate` that carry the state of a rule from round to round."""
    return _carried_by_name().get(_rule_name(rule), ())


@functools.cache
def _carried_by_name() -> dict[str, tuple[str, ...]]:
    arguments = {None: (), "aggregate": ("previous",), "senders": ("memory", "senders")}
    return {rule["name"]: arguments[rule["remembers"]] for rule in _catalogue()["rules"]}


def _median(rows: list[Floats]) -> Floats:
    return _call("aggregate", rows, b"median", 0, 0, None, None, None, 0, 1)


def _mean(rows: list[Floats]) -> Floats:
    return _call("aggregate", rows, b"average", 0, 0, None, None, None, 0, 1)


def plain_average_warning(rule: Specification, before: PreAggregations, n: int) -> str | None:
    """A warning if a valid robust rule is the average of n vectors with f = 0; None if it is not."""
    return _plain_average_warning(_spelled(rule, before), n)


@functools.lru_cache
def _plain_average_warning(spelled: bytes, n: int) -> str | None:
    rule, _, steps = spelled.partition(b"\n")
    name = rule.decode().partition(":")[0].strip()
    if n < 2 or name == "average":
        return None
    # A kappa of 0 permits no distance from the mean of the vectors.
    if not any(entry["name"] == name and entry.get("kappa") == 0 for entry in _catalogue(n, 0, 1, steps)["rules"]):
        return None
    return (
        f"{name} is a plain average, since f is 0: a single vector can decide the result. "
        "Set f to the number of vectors that may be Byzantine."
    )


def attack(
    name: Specification,
    honest: Iterable[Any],
    n: int | None = None,
    f: int | None = None,
    *,
    rule: Specification = "mda",
    before: PreAggregations = (),
    seed: int = 0,
    roles: Roles | None = None,
) -> Any:
    """Computes the vector that colluding Byzantine workers send if they know the vectors of honest ones.

    Attacks that change what a worker would send, such as "sign-flip", change the mean of the honest vectors.

    Args:
        name: As in a topology: "sign-flip", "little-is-enough:z=1.5", `{"reversed": {"scale": 10}}`. `attacks()` lists
            them.
        honest: The honest vectors, in the forms that `aggregate` takes.
        n: The number of workers. By default, that of the honest vectors plus f.
        f: How many workers are Byzantine. By default, all but the honest ones given. Without n either, it is the
            largest number below a third of n, but at least 1.
        rule: What aggregates the vectors. Attacks that search choose the vector that moves the result farthest.
        before: The rule's pre-aggregations.
        seed: For attacks that draw numbers.
        roles: As for `aggregate`. The attack changes only the trained layers.

    Returns:
        The vector, with the form, the types and the device of the honest ones.

    Raises:
        ValueError: An argument is invalid, or a vector has a NaN or an infinity.
        FileNotFoundError: The library of rules is not installed.

    Examples:
        >>> import numpy as np
        >>> honest = np.random.default_rng(1).normal(size=(7, 1000))
        >>> forged = byzsgd.attack("little-is-enough", honest, f=3)
        >>> byzsgd.aggregate([*honest, forged, forged, forged], "median", f=3).shape
        (1000,)
    """
    specification = _specification(name)
    spelled = _spelled(rule, before)
    inputs = Vectors(honest, roles)
    count = len(inputs.rows)
    if f is None:
        f = max(1, (count - 1) // 2) if n is None else max(0, _integer(n, "n") - count)
    f = _integer(f, "f")
    seed = _integer(seed, "seed", MAX_SEED)
    n = count + f if n is None else _integer(n, "n")
    return inputs.map(lambda rows, _: _call("attack", rows, specification.encode(), n, f, spelled, seed), _median)


def rules(n: int | None = None, f: int = 0, d: int | None = None, before: PreAggregations = ()) -> list[dict[str, Any]]:
    """Lists the aggregation rules.

    Args:
        n: The number of vectors, to get the guarantees for it.
        f: How many of them may be Byzantine.
        d: The number of elements of a vector. Without it, the bounds hold for any d.
        before: Pre-aggregations that come before each rule.

    Returns:
        A dictionary for each rule, with `name`, `summary`, `parameters` and `condition`. With n, it also has
        `violation`, the reason why the rule does not permit n and f, or the proven bounds `lambda` and `kappa`, with a
        `remark`. None stands for no bound. The bounds limit how far attackers can move the result from the mean of the
        honest vectors; see Documentation/rules.md#proven-guarantees.

    Raises:
        ValueError: An argument is invalid.

    Examples:
        >>> permitted = [rule["name"] for rule in byzsgd.rules(n=5, f=2) if not rule["violation"]]
        >>> "median" in permitted, "krum" in permitted
        (True, False)
    """
    if n is None:
        if f or d is not None or before:
            raise ValueError("f, d and before are only for the guarantees, which need n")
        return _catalogue()["rules"]
    steps = _spelled("", before).partition(b"\n")[2]
    return _catalogue(
        _integer(n, "n"), _integer(f, "f"), MAX_LENGTH if d is None else _integer(d, "d", MAX_LENGTH), steps
    )["rules"]


def pre_aggregations() -> list[dict[str, Any]]:
    """Lists the steps that can come before a rule.

    Returns:
        A dictionary for each, with `name`, `summary`, `parameters` and `condition`.
    """
    return _catalogue()["pre_aggregations"]


def attacks() -> list[dict[str, Any]]:
    """Lists the attacks.

    Returns:
        A dictionary for each, with `name`, `summary`, `parameters`, `formula` and `source`.
    """
    return _catalogue()["attacks"]


def _integer(value: Any, name: str, maximum: int = (1 << 31) - 1) -> int:
    if not hasattr(value, "__index__") or not 0 <= operator.index(value) <= maximum:
        raise ValueError(f"{name} must be an integer from 0 to {maximum}, not {value!r}")
    return operator.index(value)


def _spelled(rule: Specification, before: PreAggregations = ()) -> bytes:
    """A rule and its pre-aggregations as the library reads them: one a line, the rule first."""
    if isinstance(rule, Mapping) and "rule" in rule:
        if set(rule) - {"rule", "before"} or "before" in rule and before:
            raise ValueError(f"{rule!r} must have only 'rule' and 'before', and 'before' only once")
        before = rule.get("before", before)
        rule = rule["rule"]
    steps = [before] if isinstance(before, (str, Mapping)) else before
    return "\n".join(_specification(part) for part in (rule, *steps)).encode()


def _specification(part: Specification) -> str:
    """`name` or `name:parameter=number,...` for a rule, a pre-aggregation or an attack as in a topology."""
    if isinstance(part, str):
        return " ".join(part.replace("\0", " ").split())
    if not isinstance(part, Mapping) or len(part) != 1:
        raise ValueError(
            f"{part!r} must be a name, or a mapping from a name to its parameters, such as {{'clip': {{'norm': 2}}}}"
        )
    ((name, values),) = part.items()
    if not isinstance(values, Mapping):
        known = [entry["parameters"] for entries in _catalogue().values() for entry in entries if entry["name"] == name]
        if not known or len(known[0]) != 1:
            raise ValueError(f"{part!r} must name the parameters, as in {{'clip': {{'norm': 2}}}}")
        values = {known[0][0]["name"]: values}
    assignments = ",".join(f"{parameter}={float(value)!r}" for parameter, value in values.items())
    return _specification(f"{name}:{assignments}" if values else str(name))


@functools.cache
def _library() -> ctypes.CDLL:
    loaded = ctypes.CDLL(library())
    size = ctypes.c_ssize_t
    pointer = ctypes.c_void_p
    text = ctypes.c_char_p
    vectors = (pointer, size, size)
    answer = (pointer, size)
    memory = (pointer, pointer)
    tensors = (pointer, size)
    loaded.byzsgd_aggregate.argtypes = [
        *vectors,
        text,
        size,
        ctypes.c_uint64,
        *memory,
        *tensors,
        size,
        pointer,
        *answer,
    ]
    loaded.byzsgd_attack.argtypes = [*vectors, text, size, size, text, ctypes.c_uint64, pointer, *answer]
    loaded.byzsgd_catalogue.argtypes = [size, size, size, text, *answer]
    return loaded


def _pointers(rows: list[Floats]) -> ctypes.Array[ctypes.c_void_p]:
    return (ctypes.c_void_p * len(rows))(*(row.ctypes.data for row in rows))


def _call(function: str, rows: list[Floats], *arguments: object) -> Floats:
    """The vector that a function of the library computes from others of the same length."""
    result = np.empty_like(rows[0])
    reason = ctypes.create_string_buffer(1 << 12)
    status = getattr(_library(), f"byzsgd_{function}")(
        _pointers(rows), len(rows), len(result), *arguments, result.ctypes.data, reason, len(reason)
    )
    if status:
        raise ValueError(reason.value.decode(errors="replace"))
    return result


def _catalogue(n: int = -1, f: int = 0, d: int = 1, before: bytes = b"") -> dict[str, list[dict[str, Any]]]:
    text = ctypes.create_string_buffer(1 << 17)
    if _library().byzsgd_catalogue(n, f, d, before, text, len(text)):
        raise ValueError(text.value.decode(errors="replace"))
    return json.loads(text.value)


@functools.cache
def _coordinatewise() -> set[bytes]:
    """The rules whose result can be computed layer by layer."""
    return {rule["name"].encode() for rule in _catalogue()["rules"] if rule["coordinatewise"]}
