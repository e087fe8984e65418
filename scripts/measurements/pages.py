"""The result files of measurements, and their tables in the pages. It needs no libraries.

A page shows the result NAME between the lines `<!-- table: NAME -->` and `<!-- end of table -->`.
"""

from __future__ import annotations

import json
import re
import sys
from dataclasses import asdict, dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
RESULTS = ROOT / "Documentation/measurements"
START = "<!-- table: "
END = "<!-- end of table -->"
BLOCK = re.compile(rf"^{START}([a-z0-9-]+) -->\n(?:(?!{START}).)*?^{END}$", re.M | re.S)


@dataclass
class Result:
    # The last commit that had changed the program.
    commit: str
    cpu: str
    header: list[str]
    rows: list[list[str]]

    @staticmethod
    def read(name):
        path = RESULTS / f"{name}.json"
        return Result(**json.loads(path.read_text())) if path.exists() else None

    def write(self, name):
        def line(value):
            return json.dumps(value, ensure_ascii=False)

        fields = {key: line(value) for key, value in asdict(self).items()}
        # With a line for each row, the difference between two results is easy to read.
        fields["rows"] = "[\n    " + ",\n    ".join(map(line, self.rows)) + "\n  ]"
        members = ",\n".join(f'  "{key}": {value}' for key, value in fields.items())
        (RESULTS / f"{name}.json").write_text(f"{{\n{members}\n}}\n")

    def markdown(self, name):
        table = [f"| {' | '.join(row)} |" for row in [self.header, ["---"] * len(self.header), *self.rows]]
        caption = f"*`scripts/measure {name}`, on {self.cpu}*"
        return "\n".join([f"{START}{name} -->", "", *table, "", caption, "", END])


def filled(page):
    """The text of a page with the tables of the result files."""

    def table(block):
        result = Result.read(block[1])
        if result is None:
            sys.exit(f"{page} shows the table {block[1]}, but {RESULTS} has no such file")
        return result.markdown(block[1])

    text = page.read_text()
    if len(re.findall(f"^{START}", text, re.M)) != len(BLOCK.findall(text)):
        sys.exit(f"{page}: each table needs a name in lowercase, and the line {END} after it")
    return BLOCK.sub(table, text)


def all_pages():
    return [ROOT / "README.md", *sorted((ROOT / "Documentation").rglob("*.md"))]


def fill():
    for page in all_pages():
        if (text := filled(page)) != page.read_text():
            page.write_text(text)
            print(f"{page.relative_to(ROOT)} has a new table. Check the text around it.", file=sys.stderr)


def problems():
    shown = set()
    for page in all_pages():
        text = page.read_text()
        shown.update(BLOCK.findall(text))
        for found, right in zip(BLOCK.finditer(text), BLOCK.finditer(filled(page))):
            if found[0] != right[0]:
                yield f"{page}: the table {found[1]} differs from its result file; run scripts/measure --fill"
    for path in sorted(RESULTS.glob("*.json")):
        if path.stem not in shown:
            yield f"{path}: no page shows this result"


if __name__ == "__main__":
    if sys.argv[1:] == ["--fill"]:
        fill()
    elif found := list(problems()):
        sys.exit("\n".join(found))
