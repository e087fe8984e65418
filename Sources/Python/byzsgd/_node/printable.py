"""A script that copies what a sandboxed program prints, without the characters that can control a terminal.

Bytes that are not UTF-8 become U+FFFD, since some terminals take them as C1 controls.
"""

from __future__ import annotations

import unicodedata

# C0 and C1 controls and DEL, invisible characters such as changes of direction, and separators of lines and paragraphs.
DROPPED_CATEGORIES = "Cc", "Cf", "Zl", "Zp"
# Persian, Indic scripts and emoji need the two joiners.
KEPT = "\t\n\N{ZERO WIDTH NON-JOINER}\N{ZERO WIDTH JOINER}"
MAX_LINE_LENGTH = 1 << 12


def printable(text: str) -> str:
    return "".join(each for each in text if each in KEPT or unicodedata.category(each) not in DROPPED_CATEGORIES)


if __name__ == "__main__":
    # Whole lines, since the node writes to the same log.
    with open(0, encoding="utf-8", errors="replace", newline="\n") as source, open(1, "wb") as target:
        while line := source.readline(MAX_LINE_LENGTH):
            target.write(printable(line).encode())
            target.flush()
