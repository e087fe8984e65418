"""Executes the cells of Documentation/notebook.ipynb, without Jupyter."""

import ast
import json
import os
import sys
from unittest import mock

from test_launch import Directory

ROOT = os.path.join(os.path.dirname(os.path.abspath(__file__)), "..", "..", "..")


def cells():
    with open(os.path.join(ROOT, "Documentation/notebook.ipynb"), encoding="utf-8") as file:
        return [cell for cell in json.load(file)["cells"] if cell["cell_type"] == "code"]


class Notebook(Directory):
    def test_its_cells(self):
        """Each cell shows the result of its last line, and the defence works where averaging does not."""
        names = {"__name__": "__main__"}
        shown = []
        with mock.patch.object(sys, "displayhook", lambda value: value is None or shown.append(value)):
            for cell in cells():
                for line in ast.parse("".join(cell["source"])).body:
                    self.quietly(exec, compile(ast.Interactive([line]), "cell", "single"), names)
        self.assertGreater(names["defended"].summary["accuracy"], 0.9)
        self.assertGreater(names["own"].summary["accuracy"], 0.9)
        self.assertLess(names["averaged"].summary["accuracy"], 0.2)
        self.assertEqual(len(shown), 4)
        self.assertTrue(all(value._repr_html_() for value in shown))

    def test_its_outputs(self):
        """It was saved after all cells had been executed in order, without errors."""
        self.assertEqual([cell["execution_count"] for cell in cells()], list(range(1, len(cells()) + 1)))
        kinds = {output["output_type"] for cell in cells() for output in cell["outputs"]}
        self.assertEqual(kinds, {"display_data", "execute_result"})
