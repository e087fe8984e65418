"""Runs the cells of the notebook whose path is the argument, and checks its two runs."""

import json
import sys

with open(sys.argv[1]) as file:
    cells = json.load(file)["cells"]
names = {"__name__": "__main__"}
for cell in cells:
    if cell["cell_type"] == "code":
        exec("".join(cell["source"]), names)
accuracy = {name: names[name].summary["accuracy"] for name in ("defended", "averaged")}
assert accuracy["defended"] > 0.9 and accuracy["averaged"] < 0.2, accuracy
