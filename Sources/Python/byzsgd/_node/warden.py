"""Runs a sandbox, and then leaves only plain files and directories where its program could write.

    python warden.py ORDER bwrap ARGUMENT...

ORDER is `Sandbox.WardenOrder` of Swift, as JSON. This script runs outside of the sandbox, and outlives a node that is
killed. A link in the working directory could make the site send its key in place of a model. So that directory has
another name until it is swept, and keeps that name if the host fails first.
"""

from __future__ import annotations

import contextlib
import ctypes
import fcntl
import json
import os
import select
import signal
import subprocess
import sys
import threading

PR_SET_CHILD_SUBREAPER = 36
# chmod comes first, since find cannot enter a closed directory. $0 matches the links that workspace.py has made.
SWEEP = r"""
chmod -R u+rwX,a-s,go-w "$@"
status=$?
find "$@" ! -type f,d \( -lname "$0" -o -printf . \) -delete && exit $status
"""


def run(command: list[str]) -> int:
    """Runs a command until it or its node ends. Returns its status as a shell does, once all its processes are gone."""
    ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
    reading, writing = os.pipe()
    process = subprocess.Popen([command[0], "--info-fd", str(writing), *command[1:]], pass_fds=[writing])
    os.close(writing)
    with open(reading) as file:
        first_process = json.loads(file.read() or "{}").get("child-pid")
    threading.Thread(target=kill_after_node, args=[process], daemon=True).start()
    status = process.wait()
    # The first process of the sandbox is now a child of this one. The kernel ends all others before it.
    with contextlib.suppress(ChildProcessError):
        if first_process and os.waitpid(first_process, os.WNOHANG) == (0, 0):
            os.kill(first_process, signal.SIGKILL)
            os.waitpid(first_process, 0)
    return status if status >= 0 else 128 - status


def kill_after_node(process: subprocess.Popen[bytes]) -> None:
    poll = select.poll()
    poll.register(sys.stdin, select.POLLRDHUP)
    poll.poll()
    process.kill()


def withdraw(output: str, unchecked: str) -> None:
    # The warden of the previous process may still be sweeping. Some file systems have no locks.
    with contextlib.suppress(OSError):
        fcntl.flock(os.open(os.path.dirname(output), os.O_RDONLY), fcntl.LOCK_EX)
    if not os.path.lexists(unchecked):
        os.rename(output, unchecked)
    elif os.path.islink(unchecked) or os.path.exists(output) and os.listdir(output):
        sys.exit(f"{unchecked} is in the way of {output}: delete it")


def sweep(bubblewrap: str, paths: list[str], data_links: str) -> int:
    """Returns the number of removed files, without the links to the data."""
    # In a new sandbox, no link can lead the sweep to other files.
    command = [bubblewrap, "--unshare-user", "--ro-bind", "/", "/"]
    for path in paths:
        command += ["--bind", path, path]
    result = subprocess.run([*command, "/bin/sh", "-c", SWEEP, data_links, *paths], capture_output=True)
    if result.returncode != 0:
        sys.exit(f"cannot check the files that the program has written, so do not use them: {result.stderr[:200]!r}")
    return len(result.stdout)


def main() -> int:
    order = json.loads(sys.argv[1])
    # A service manager signals all processes of its service.
    signal.signal(signal.SIGTERM, lambda *_: None)
    output = order.get("output")
    if output:
        withdraw(output, order["unchecked"])
    status = run(sys.argv[2:])
    paths = [os.path.realpath(path) for path in order["writable"]]
    removed = sweep(sys.argv[2], paths, order["data_links"]) if paths else 0
    if output:
        os.rename(order["unchecked"], output)
    if removed:
        print(f"warning: links and special files of the program were removed: {removed}", file=sys.stderr)
    return status


if __name__ == "__main__":
    sys.exit(main())
