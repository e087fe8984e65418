"""What the numbers in examples mean: the names of columns and classes, on which all sites must agree.

The topology has the names of the run, and each site compares its own data with them. Sites never exchange names, so a
site that differs or lies affects only itself.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

from .._errors import ProgramError, some, warn


@dataclass(frozen=True)
class Names:
    """Names in the order of their numbers. An empty list means that they are unknown."""

    # For each table in an example.
    columns: list[list[str]] = field(default_factory=list)
    classes: list[str] = field(default_factory=list)

    @staticmethod
    def declared(columns: Any, classes: Any) -> Names:
        """The arguments of these names that `train`, `join` and `tasks` have."""
        tables = ordered("columns", columns)
        if tables and isinstance(tables[0], str):
            tables = [tables]
        listed = ordered("classes", classes)
        if not all(isinstance(name, str) or name == number for number, name in enumerate(listed)):
            raise ProgramError("classes= must have texts. Targets that are numbers stay as they are, and begin at 0")
        return Names([distinct("columns", table) for table in tables], distinct("classes", listed))

    def agreed_with(self, run: Names) -> Names:
        """These names, which a program declares, completed by those of the topology. It is an error if they differ."""
        if self.classes and run.classes and self.classes != run.classes:
            raise ProgramError(f"classes= differs from the run's classes: {difference(self.classes, run.classes)}")
        for own, common in zip(self.columns, run.columns):
            if own != common:
                raise ProgramError(f"columns= differs from the run's columns: {difference(own, common)}")
        agreed = Names(max(run.columns, self.columns, key=len), run.classes or self.classes)
        if agreed != run:
            warn("the topology lacks the program's columns or classes, so no site compares them: run byzsgd describe")
        return agreed


def ordered(argument: str, names: Any) -> list[Any]:
    if isinstance(names, (str, set, frozenset, dict)) or not (names is None or hasattr(names, "__iter__")):
        raise ProgramError(f"{argument}= must be a list of names, not an object of type {type(names).__name__}")
    return [] if names is None else list(names)


def distinct(argument: str, names: Any) -> list[str]:
    texts = [str(name) for name in ordered(argument, names)]
    if len(set(texts)) < len(texts):
        raise ProgramError(f"{argument}= has {next(name for name in texts if texts.count(name) > 1)!r} twice")
    return texts


def difference(own: Sequence[str], run: Sequence[str]) -> str:
    """How a site's names differ from those of the run, for a message."""
    numbers = {name: number for number, name in enumerate(run)}
    known = set(own)
    parts = []
    if extra := [repr(name) for name in own if name not in numbers]:
        parts.append(f"the run lacks {some(extra)}")
    if missing := [repr(name) for name in run if name not in known]:
        parts.append(f"this site lacks {some(missing)}")
    moved = [
        f"{name!r} is number {number} here and {numbers[name]} in the run"
        for number, name in enumerate(own)
        if numbers.get(name, number) != number
    ]
    return "; ".join(parts + moved[:3])


def classes_of(dataset: Any) -> dict[int, str]:
    """The name of each target of a data set, if the object has them, as an ImageFolder does. Also of a part of one."""
    # Other wrappers may change the targets.
    while type(dataset).__name__ in ("DataLoader", "Share", "Subset") and hasattr(dataset, "dataset"):
        dataset = dataset.dataset
    if type(dataset).__name__ == "ConcatDataset":
        parts = [classes_of(part) for part in dataset.datasets]
        merged = {number: name for part in parts for number, name in part.items()}
        if any(part.items() - merged.items() for part in parts):
            raise ProgramError("the parts of a ConcatDataset number their classes differently: give them the same list")
        return merged if all(parts) else {}
    # A list in the class, as that of MNIST, is the same at all sites. A transform gives the targets other numbers.
    own = getattr(dataset, "__dict__", {})
    if own.get("target_transform") is not None:
        return {}
    if isinstance(own.get("class_to_idx"), dict):
        return {number: str(name) for name, number in own["class_to_idx"].items()}
    # Hugging Face describes its columns.
    features = getattr(dataset, "features", None)
    label = features.get("labels", features.get("label")) if isinstance(features, dict) else None
    names: Any = own.get("classes", getattr(label, "names", None))
    is_listed = isinstance(names, (list, tuple)) or getattr(names, "ndim", 0) == 1
    if not is_listed or not all(isinstance(name, str) for name in names) or len(set(names)) < len(names):
        return {}
    return {number: str(name) for number, name in enumerate(names)}


def misnumbered(own: dict[int, str], run: list[str]) -> str | None:
    """Which of a site's classes have another number in the run; None if all agree. A site may lack classes."""
    wrong = [
        f"{name!r} is number {number} here and {run.index(name) if name in run else 'unknown'} in the run"
        for number, name in own.items()
        if run[number : number + 1] != [name]
    ]
    return some(wrong) if wrong else None
