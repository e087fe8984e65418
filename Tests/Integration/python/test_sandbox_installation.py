"""A sandbox has the Python installation without the files around it, and its program cannot control the terminal."""

import json
import os
import re
import subprocess
import sys
import sysconfig
import venv
import zipfile

import byzsgd._client.program

TOPOLOGY = """
model: {python: program/model.py}
data: {path: data}
training: {steps: 1}
servers: {count: 1}
workers: {count: 1}
"""

TASKS = """
for task in byzsgd.tasks({"w": numpy.ones(2)}):
    task.answer(1.0)
"""

# As setuptools installs a package in editable mode.
FINDER = """
import importlib.machinery, sys
class Finder:
    def find_spec(name, path, target=None):
        return importlib.machinery.PathFinder.find_spec(name, [{directory!r}]) if name == "hooked" else None
sys.meta_path.append(Finder)
"""

SURVEY = """
import importlib.util, json, subprocess, sys
files = [name for name in {files} if os.path.exists(os.path.join({home!r}, name))]
modules = [name for name in {modules} if importlib.util.find_spec(name)]
assert subprocess.check_output(["python", "-c", "import sys; print(end=sys.prefix)"], text=True) == sys.prefix
print("found:", json.dumps(files + modules))
"""


def write(path, text=""):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)


def run(home, program, *options, command="describe", status=0, **variables):
    """Runs `program` in a sandbox, and returns all that byzsgd prints, which must be UTF-8."""
    write(home / "joint/topology.yaml", TOPOLOGY)
    write(home / "joint/data/table.csv")
    write(home / "joint/program/model.py", f"import byzsgd, numpy, os\n{program}\n{TASKS}")
    own = {"HOME": str(home), "XDG_STATE_HOME": str(home / "state"), "BYZSGD_PYTHON": sys.executable}
    arguments = [byzsgd._client.program.executable(), command, "topology.yaml", "--sandbox", *options]
    environment = {**os.environ, **own, **variables}
    result = subprocess.run(arguments, cwd=home / "joint", env=environment, capture_output=True, timeout=200)
    output = (result.stderr + result.stdout).decode()
    assert result.returncode == status, output
    return output


def test_only_grants_add_to_the_installation(tmp_path):
    # The project is also the prefix of its virtual environment.
    project = tmp_path / "project"
    venv.create(project, system_site_packages=True, symlinks=True)
    packages = project / f"lib/python{sysconfig.get_python_version()}/site-packages"
    user_packages = tmp_path / ".local" / packages.relative_to(project)
    write(packages / "installed.py")
    write(user_packages / "of_user.py")
    write(packages / "finder.py", FINDER.format(directory=str(tmp_path / "hook")))
    write(packages / "editable.pth", f"{tmp_path}/clone\n{tmp_path}/archive.zip\nimport finder\n")
    for name in "clone/edited/__init__.py", "hook/hooked.py", "path/on_path.py":
        write(tmp_path / name)
    with zipfile.ZipFile(tmp_path / "archive.zip", "w") as archive:
        archive.writestr("zipped.py", "")
    libraries = ["project/lib/libown.so", "cuda/libown.so.1"]
    private = ["clone/.env", "clone/data/table.csv", "hook/.env", "path/.env", "cuda/.env", ".local/lib/notes"]
    private += [f"project/{name}" for name in (".env", "bin/deploy", "include/key.h", "lib/table.csv", "ssl/key.pem")]
    for name in libraries + private:
        write(tmp_path / name)
    modules = ["installed", "of_user", "edited", "hooked", "on_path", "zipped"]

    def found(*paths):
        program = SURVEY.format(home=str(tmp_path), files=libraries + private, modules=modules)
        grants = [f"--allow-path={tmp_path / path}" for path in paths]
        variables = {
            "BYZSGD_PYTHON": f"{project}/bin/python3",
            "PYTHONPATH": f"{tmp_path}/path",
            "LD_LIBRARY_PATH": f"{tmp_path}/cuda",
        }
        output = run(tmp_path, program, "--allow-variable=PYTHONPATH", *grants, **variables)
        return json.loads(re.findall("found: (.*)", output)[0])

    assert found() == [*libraries, "installed", "of_user"]
    assert found("clone/edited", "hook/hooked.py", "path/on_path.py", "archive.zip") == libraries + modules


def test_a_failed_import_names_the_grant(tmp_path):
    assert re.search("lacks the module edited: .* --allow-path PATH", run(tmp_path, "import edited", status=1))


def test_a_program_prints_only_text(tmp_path):
    text = "Größe\t病院 می\N{ZERO WIDTH NON-JOINER}خواهم 🙂"
    controls = "\x1b\r\x7f\x90\x9b\x9d\u202e\u2066\u2028"
    # The long line is read in pieces, which end within characters.
    printed = f"<{controls}>{text}".encode() + b"\x9b\xc0\x9b\n" + "病".encode() * 9000 + b"\n"
    lines = run(tmp_path, f"os.write(2, {printed!r})").split("\n")
    assert lines[:2] == [f"<>{text}" + "\ufffd" * 3, "病" * 9000]


def test_the_error_before_a_restart_has_only_text(tmp_path):
    program = 'for task in byzsgd.tasks({"w": numpy.ones(2)}):\n    raise MemoryError("<\\x1b\\x9b\\u202e>")'
    output = run(tmp_path, program, command="simulate", status=1)
    assert re.search("<\ufffd{3}>.*restarting it", output)
    assert not re.search("[\x1b\x9b\u202e]", output)
