"""Measures tables of the documentation, writes their result files, and fills the pages.

Without TABLE, it measures all that are older than the program. After an interruption, repeat the command: finished
tables are kept, and so are finished simulations, in runs/measurements. Delete that directory after a change of data
or libraries. Times need an otherwise idle host. The tables with Fashion-MNIST need Debian's dataset-fashion-mnist.

A result file in Documentation/measurements names the last commit that had changed the program. To get the same numbers,
check out the commit that wrote that file, which also has its grids and scripts.

--check tests that the pages show the result files, and --fill makes them do so. Neither measures or builds anything.
"""

import argparse
import os
import re
import subprocess
import sys
import time
from pathlib import Path

import guides
import images
import interfaces
import inversion
import pages
import peers
import performance
import precision
import price
import runs
import worst_cases
import wrong_sites

# A table is a function that yields its header, and then its rows.
MODULES = price, worst_cases, images, precision, performance, interfaces, peers, inversion, guides, wrong_sites
TABLES = {table.__name__.replace("_", "-"): table for module in MODULES for table in module.TABLES}
PROGRAM_FILES = "Sources", "Package.swift"


def git(*arguments):
    return subprocess.check_output(["git", "-C", pages.ROOT, *arguments], text=True).strip()


def cpu():
    model = re.search(r"^model name\s*: (.*)", Path("/proc/cpuinfo").read_text(), re.M)
    return f"{len(os.sched_getaffinity(0))} cores of {model[1] if model else os.uname().machine}"


def measure(name, commit):
    rows = []
    for row in TABLES[name]():
        rows.append([str(cell) for cell in row])
        print(f"| {' | '.join(rows[-1])} |")
    pages.Result(commit, cpu(), rows[0], rows[1:]).write(name)
    pages.fill()


def read_options():
    parser = argparse.ArgumentParser(
        "scripts/measure",
        description=__doc__,
        epilog="tables:\n" + "\n".join(f"  {name:22}{table.__doc__.splitlines()[0]}" for name, table in TABLES.items()),
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("tables", nargs="*", metavar="TABLE")
    for name, content in runs.DATA_SETS.items():
        parser.add_argument(f"--{name}", type=Path, metavar="DIRECTORY", help=content)
    options = parser.parse_args()
    for name in options.tables:
        if name not in TABLES:
            parser.error(f"there is no table {name}; --help lists them")
    if changed := git("status", "--porcelain", "--", *PROGRAM_FILES):
        parser.error(f"results name the commit of the program, so commit these changes first:\n{changed}")
    return options


def main():
    options = read_options()
    runs.data_directories.update({name: getattr(options, name) for name in runs.DATA_SETS})
    commit = git("log", "--max-count=1", "--format=%H", "--", *PROGRAM_FILES)[:8]

    def is_due(name):
        result = pages.Result.read(name)
        return not result or result.commit != commit

    failures = []
    for name in options.tables or filter(is_due, TABLES):
        print(f"\n{name}:")
        start = time.monotonic()
        try:
            measure(name, commit)
            print(f"{name} took {(time.monotonic() - start) / 60:.1f} min.")
        except runs.Failure as failure:
            print(failure, file=sys.stderr)
            failures.append(name)
    if failures:
        sys.exit(f"These tables were not measured, for the reasons above: {', '.join(failures)}")


if __name__ == "__main__":
    try:
        main()
    except KeyboardInterrupt:
        sys.exit("Interrupted. Repeat the command to continue.")
