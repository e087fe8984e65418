"""The roles of a model's tensors, which decide whether they travel and how they are combined.

`_model/layout.py` finds them in a PyTorch module. Without a module, they follow from names and types.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from typing import Union

    import torch
    from numpy.typing import NDArray

    # A module, or the role of each array by name or by position.
    Roles = Union[torch.nn.Module, Mapping[str, str], Sequence[str]]

# Combined by the rule.
TRAINED = "trained"
# Coordinate-wise medians. A rule limits the length of a change, but a short change can make a variance negative.
STATISTIC = "statistic"
# Medians, too. Counters differ so much between honest sites that they would hide an attacker in distances.
COUNTER = "counter"
# Equal everywhere, and never changed.
FROZEN = "frozen"
# Stays at its site.
LOCAL = "local"
ROLES = TRAINED, STATISTIC, COUNTER, FROZEN, LOCAL

# The prefixes of entries of a vector that nodes only compare: samples of a frozen tensor, and a zero in place of a
# local one. `byzsgd export` writes them as metadata.
FROZEN_PREFIX = "frozen:"
LOCAL_PREFIX = "local:"

_NAMES = {
    STATISTIC: re.compile(r"(^|[./])((running|moving|renorm)_(mean|var|variance|std|stddev)|vector_u)(:0)?$"),
    COUNTER: re.compile(r"(^|\.)num_batches_tracked$"),
    LOCAL: re.compile(r"(^|/)seed_generator_state$"),
}

UNNAMED = (
    "the arrays have no names, and some look like the means and variances of a normalisation, which an attacker can "
    "ruin unless they get medians: pass roles=module, or the role of each array, as in "
    "roles=['trained', 'statistic', ...]"
)


def role_by_name(name: object) -> str | None:
    """The role of tensors that PyTorch or Keras calls so; None if the name does not say."""
    return next((role for role, pattern in _NAMES.items() if pattern.search(str(name))), None)


def assigned(is_integer: Mapping[Any, bool], roles: Mapping[str, str] | Sequence[str] | None) -> dict[Any, str]:
    """The role of each array of a model.

    Args:
        is_integer: By the names or positions of the arrays, whether they have integers or bools.
        roles: The roles by name or by position. Without them, arrays with the usual names of statistics are
            statistics, integers beside floats are counters, and all others are trained.
    """
    if roles is None:
        has_floats = not all(is_integer.values())
        return {
            name: role_by_name(name) or (COUNTER if is_integer[name] and has_floats else TRAINED) for name in is_integer
        }
    if isinstance(roles, Mapping):
        unknown = [name for name in is_integer if name not in roles]
        if not unknown:
            return {name: roles[name] for name in is_integer}
        if not are_positions(is_integer):
            raise ValueError(
                f"roles has no entry for the array {unknown[0]!r}; its first is {next(iter(roles), None)!r}"
            )
        roles = list(roles.values())
    if len(roles) != len(is_integer):
        raise ValueError(f"roles has {len(roles)} entries, but the model has {len(is_integer)} arrays")
    return dict(zip(is_integer, roles))


def are_positions(names: Iterable[Any]) -> bool:
    """Whether these are the keys of a list. Flower writes them as texts."""
    return all(name is None or str(name).isdecimal() for name in names)


def possible_statistics(arrays: Mapping[Any, NDArray[Any]]) -> list[Any]:
    """The positions of arrays without names that may be variances, each after that of its means.

    Variances have no negative number, and follow an array of equal shape.
    """
    names = list(arrays) if are_positions(arrays) else []
    return [
        name
        for means, variances in zip(names, names[1:])
        if arrays[means].shape == arrays[variances].shape
        if arrays[variances].min(initial=0) >= 0 and arrays[variances].any()
        for name in (means, variances)
    ]
