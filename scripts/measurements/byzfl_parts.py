"""Imports parts of ByzFL. The whole package would need torchvision, and what draws its figures."""

import importlib
import importlib.util
import sys
import types


def byzfl_module(name):
    if "byzfl" not in sys.modules:
        package = types.ModuleType("byzfl")
        package.__path__ = importlib.util.find_spec("byzfl").submodule_search_locations
        sys.modules["byzfl"] = package
    return importlib.import_module(f"byzfl.{name}")
