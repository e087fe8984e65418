"""Checksums of the configurations that an app's server has sent, by which a run's summary compares the workers.

Every worker runs a copy of that server, which gets only its own site's replies. If it derives a value from them, such
as a learning rate, the copies disagree. A checksum does not hide such a value from a reader who can guess it. So it is
stored with the worker's validation, and never sent to another node.
"""

from __future__ import annotations

import zlib
from collections import defaultdict
from typing import Any

from flwr.app import Message

from .._errors import warn
from .._node.metrics import MAX_METRICS, measurement

# The prefix of checksums among the metrics of a validation, and the metric of one that has nothing else. `Validation`
# in Swift knows both.
CHECKSUM_PREFIX = "byzsgd.config/"
UNMEASURED = "byzsgd.unmeasured"
# The names of metrics and their number are limited. Keys beyond `MAX_KEYS` share one checksum.
MAX_KEY_LENGTH = 50
MAX_KEYS = 24
OTHER_KEYS = "(other keys)"


class Checksums:
    """Has a checksum for each key, of all its values so far. So any later round still shows a difference."""

    def __init__(self) -> None:
        self.by_key = {OTHER_KEYS: 0}
        # The keys that have had several values, apart from the round's number, and the first value of each key.
        self.varying: set[str] = set()
        self._first: dict[str, str] = {}

    def add(self, messages: list[Message], round_number: int) -> None:
        """Adds the messages to all nodes, since a strategy may give each node a value of its own on purpose."""
        sent: dict[str, dict[int, str]] = defaultdict(dict)
        for message in messages:
            for record in *message.content.config_records.values(), *message.content.metric_records.values():
                for key, value in record.items():
                    node = message.metadata.dst_node_id
                    sent[key][node] = sent[key].get(node, "") + text_of(value)
        for key, by_node in sorted(sent.items()):
            # The copies may sample other nodes, which does not matter if all get the same value.
            values = set(by_node.values())
            text = repr(values if len(values) == 1 else sorted(by_node.items()))
            name = key.encode("unicode_escape").decode()[:MAX_KEY_LENGTH]
            if name not in self.by_key and len(self.by_key) > MAX_KEYS:
                name = OTHER_KEYS
            self.by_key[name] = zlib.crc32(text.encode(), self.by_key.get(name, 0))
            if self._first.setdefault(key, text) != text and values != {str(round_number)}:
                self.varying.add(name)

    def added_to(self, validation: dict[str, Any] | None) -> dict[str, Any]:
        """A validation with the checksums among its metrics."""
        validation = validation or measurement(None, **{UNMEASURED: 1})
        checksums = {CHECKSUM_PREFIX + name: checksum for name, checksum in self.by_key.items()}
        metrics = {**validation["metrics"], **checksums}
        if len(metrics) > MAX_METRICS:
            warn("the app has too many metrics, so the run cannot check that all sites get the same configuration")
            return validation
        return {**validation, "metrics": metrics}


def text_of(value: Any) -> str:
    """Floats get six digits, since hosts may round them differently."""
    if isinstance(value, list):
        return repr([text_of(each) for each in value])
    return f"{value:.6g}" if isinstance(value, float) else repr(value)
