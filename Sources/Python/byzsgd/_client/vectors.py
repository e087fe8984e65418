"""The vectors or models of `aggregate` and `attack`, in the form that the library reads."""

from __future__ import annotations

import importlib
import itertools
import math
import sys
from collections import Counter
from collections.abc import Callable, Mapping, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np

from .._roles import COUNTER, FROZEN, LOCAL, ROLES, STATISTIC, TRAINED, assigned, possible_statistics

if TYPE_CHECKING:
    from numpy.typing import NDArray

    from .._roles import Roles

    Floats = NDArray[np.float32]
    Layers = dict[Any, Floats]

# The mean size of layers from which copying them takes longer than a call of the library for each.
MIN_SIZE_APART = 10_000


class Vectors:
    """A dictionary of arrays for each vector, its layers. A vector that is one array has the layer None.

    Any vector may come from an attacker. So names, order, shapes, types and devices are those of most vectors.
    """

    def __init__(self, vectors: Any, roles: Roles | None) -> None:
        if getattr(vectors, "ndim", 2) != 2:
            raise ValueError(
                f"the vectors have the shape {tuple(vectors.shape)}; pass a matrix of shape (n, d), or a list"
            )
        # A table of pandas is a list of its columns.
        vectors = list(np.asanyarray(vectors) if hasattr(vectors, "iloc") else vectors)
        if not vectors:
            raise ValueError("there are no vectors")
        models = [_split(vector) for vector in vectors]
        self.is_named, keys = _usual(
            [(isinstance(each, Mapping), tuple(model)) for each, model in zip(vectors, models)]
        )
        # For each layer, one with the type and the device of the result.
        self.examples = {key: _typical([model[key] for model in models if key in model]) for key in keys}
        self.roles = assigned({key: _is_integer(layer) for key, layer in self.examples.items()}, listed(roles))
        self.rows = [self._converted(model, f"vector {index}") for index, model in enumerate(models)]
        shapes = [{key: layer.shape for key, layer in row.items()} for row in self.rows]
        self.shapes = dict(_usual([tuple(each.items()) for each in shapes]))
        self.reference = shapes.index(self.shapes)
        for index, row in enumerate(self.rows):
            if shapes[index] != self.shapes:
                self._check_shapes(row, f"vector {index}")
        if len(self.shapes.get(None, [0])) != 1:
            raise ValueError(
                f"a vector has the shape {self.shapes[None]}; it must have one axis, or be a list of layers"
            )
        self.trained = [key for key in self.shapes if self.roles[key] == TRAINED and self.rows[0][key].size]
        self.dimension = sum(self.rows[0][key].size for key in self.trained)
        if not self.dimension:
            raise ValueError("the vectors have no elements that are trained")

    @property
    def may_hide_statistics(self) -> bool:
        """Whether most vectors are lists of layers that seem to include variances."""
        # The search is slow for many layers, so it ends once half of the vectors have none.
        without = (row for row in self.rows if not possible_statistics(row))
        half = math.ceil(len(self.rows) / 2)
        return len(list(itertools.islice(without, half))) < half

    def layers(self, vector: Any, name: str) -> Layers:
        """The layers of a further vector, which must have the shapes of the others."""
        layers = self._converted(_split(vector), name)
        self._check_shapes(layers, name)
        return layers

    def map(
        self,
        function: Callable[[list[Floats], Any], Floats],
        statistic: Callable[[list[Floats]], Floats],
        previous: Layers | None = None,
        apart: bool = False,
    ) -> Any:
        """A vector with `function(rows, previous)` for the trained layers, and `statistic(rows)` for statistics.

        Other layers get medians. If `apart`, the function may be called for each layer, which saves copies.
        """
        apart = apart and self.dimension >= MIN_SIZE_APART * len(self.trained)
        results: dict[Any, Any] = {}
        try:
            for keys in [[key] for key in self.trained] if apart else [self.trained]:
                result = function([_joined(row, keys) for row in self.rows], previous and _joined(previous, keys))
                ends = np.cumsum([self.rows[0][key].size for key in keys])
                results.update(zip(keys, np.split(result, ends[:-1])))
            for key in self.shapes.keys() - results.keys():
                rows = [row[key].reshape(-1) for row in self.rows]
                is_averaged = self.roles[key] == STATISTIC and rows[0].size
                # The middle one of the values is an integer for a counter, and may be infinite for a mask.
                results[key] = statistic(rows) if is_averaged else np.sort(rows, axis=0)[len(rows) // 2].copy()
        except ValueError:
            self._check_finite()
            raise
        results = {
            key: _like(self.examples[key], results[key].reshape(shape), self._is_exact(key))
            for key, shape in self.shapes.items()
        }
        return results[None] if None in results else results if self.is_named else list(map(results.get, self.roles))

    def _is_exact(self, key: Any) -> bool:
        """Whether the layer has integers that stay integers."""
        return self.roles.get(key) in (COUNTER, FROZEN) and _is_integer(self.examples[key])

    def _converted(self, model: Mapping[Any, Any], name: str) -> Layers:
        return {
            key: _elements(layer, name, "float64" if self._is_exact(key) else "float32")
            for key, layer in model.items()
            if self.roles.get(key) != LOCAL
        }

    def _check_shapes(self, layers: Layers, name: str) -> None:
        for key in [*self.shapes, *layers]:
            found = layers[key].shape if key in layers else "none"
            wanted = self.shapes.get(key, "none")
            if found != wanted:
                raise ValueError(
                    f"{name} differs from vector {self.reference}: {_named(key)}the shape is {found}, not {wanted}"
                )

    def _check_finite(self) -> None:
        """Raises an error that names the layer with a NaN or an infinity, since the library does not know of layers."""
        for index, row in enumerate(self.rows):
            for key, layer in row.items():
                if key is not None and self.roles[key] in (TRAINED, STATISTIC) and not np.isfinite(layer).all():
                    raise ValueError(
                        f"vector {index} must be finite, but {_named(key)}there is a NaN or an infinity"
                    ) from None


def _usual(values: list[Any]) -> Any:
    return Counter(values).most_common(1)[0][0]


def _typical(layers: list[Any]) -> Any:
    """The layer with the median type. So a minority cannot lower the precision, even if the others differ."""

    def rank(layer: Any) -> tuple[Any, ...]:
        if _is_tensor(layer):
            return not _is_integer(layer), layer.element_size(), True, str(layer.dtype), str(layer.device)
        kind = np.asarray(layer).dtype
        return not _is_integer(layer), kind.itemsize, False, kind.str

    return sorted(layers, key=rank)[len(layers) // 2]


def _split(vector: Any) -> Mapping[Any, Any]:
    """The layers of a vector by name or number."""
    if isinstance(vector, Mapping):
        return vector
    is_layered = isinstance(vector, (list, tuple)) and any(hasattr(part, "shape") for part in vector)
    return dict(enumerate(vector)) if is_layered else {None: vector}


def _named(key: object) -> str:
    return "" if key is None else f"in layer {key!r} "


def _joined(layers: Layers, keys: list[Any]) -> Floats:
    flat = [layers[key].reshape(-1) for key in keys]
    return flat[0] if len(flat) == 1 else np.concatenate(flat)


def _is_tensor(value: object) -> bool:
    # A tensor exists only if torch has been imported.
    return "torch" in sys.modules and isinstance(value, sys.modules["torch"].Tensor)


def _is_integer(layer: Any) -> bool:
    if _is_tensor(layer):
        return not layer.is_floating_point() and not layer.is_complex()
    return np.asarray(layer).dtype.kind in "biu"


def _elements(values: Any, name: str, kind: str) -> Floats:
    """An array or a tensor as an aligned array of the floating type `kind` in C order; without a copy if possible."""
    if _is_tensor(values) and not values.is_complex():
        values = values.detach().resolve_neg().to("cpu", getattr(sys.modules["torch"], kind)).numpy()
    array = np.asarray(values)
    if array.dtype.kind in "cmMOSU" or array.dtype.names or isinstance(values, np.ma.MaskedArray):
        raise ValueError(f"{name} must have real numbers, not {type(values).__name__} of {array.dtype}")
    if array.dtype != kind:
        # Numbers that are too large become infinities, which the library finds.
        with np.errstate(over="ignore"):
            array = array.astype(kind)
    return array if array.flags.c_contiguous and array.flags.aligned else array.copy()


def _like(example: Any, result: Floats, is_exact: bool) -> Any:
    """`result` with the type and on the device of `example`. Unless `is_exact`, integers give floats."""
    keeps_type = is_exact or not _is_integer(example)
    if _is_tensor(example):
        tensor = sys.modules["torch"].from_numpy(result)
        return tensor.to(example.device, example.dtype if keeps_type else tensor.dtype)
    return result.astype(np.asarray(example).dtype, copy=False) if keeps_type else result


def listed(roles: Roles | None) -> dict[str, str] | list[str] | None:
    """The argument `roles` as plain texts, which JSON can hold."""
    if roles is None:
        return None
    if hasattr(roles, "named_modules"):
        # FLARE copies every file that an import statement leads to into a job, which would be much of PyTorch.
        layout = importlib.import_module(".._model.layout", __package__)
        return layout.Layout(roles).roles()
    if isinstance(roles, str) or not isinstance(roles, (Mapping, Sequence)):
        raise ValueError(f"roles must be a PyTorch module, or a dictionary or list of roles, not {roles!r}")
    for role in roles.values() if isinstance(roles, Mapping) else roles:
        if role not in ROLES:
            raise ValueError(f"roles has {role!r}, but a role is one of: {', '.join(ROLES)}")
    return dict(roles) if isinstance(roles, Mapping) else list(roles)
