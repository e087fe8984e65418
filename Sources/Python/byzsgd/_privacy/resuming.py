"""Finds a worker's account in the ledger, also if the worker has lost all other files."""

from __future__ import annotations

import contextlib
import hashlib
import os
import re

from .._errors import warn
from .._files import open_within
from .._node.messages import GradientRequest
from .._node.secret import site_secret
from .ledger import Account, Charge, Ledger

# In the state directory. It only names the account, and says nothing of what is spent.
KEY_FILE = "account"
KEY_DIGITS = 16


def open_account(request: GradientRequest, rate: float) -> Account:
    """The account of the request's run, in which each example is drawn with the probability `rate`.

    Raises:
        ProgramError: As in `Account`.
    """
    worker = f"worker-{request.worker.index}" + (f", batch {request.draw} of its attack" if request.draw else "")
    if not request.state or request.draw:
        # A trial does not know how much of a resumed run is paid.
        position = request.steps if request.privacy["is_trial"] else request.position
        return Account(request.privacy, new_key(request), worker, rate, request.steps, position)
    directory = os.path.realpath(request.state)
    ledger = Ledger(request.privacy["ledger"])
    with ledger.locked():
        accounts = ledger.accounts
    saved = saved_key(directory)
    key = saved or new_key(request)
    start = request.privacy.get("start", "unknown")
    is_resumed = start == "resumed" or start == "unknown" and request.position > 0
    is_lost = is_resumed and not saved and key not in accounts
    if is_lost and (found := lost_account(list(accounts.values()), request, worker, directory)):
        key = found.account
        warn(
            "training.privacy: the worker has lost its state, and continues the ledger's account of this run. If this "
            "is a new run instead, start it again with another name and run directory"
        )
    is_partial = accounts[key].is_partial if key in accounts else is_resumed
    if is_partial:
        warn(
            "training.privacy: the worker continues a run whose beginning it cannot find in its ledger, so it reports "
            "no epsilon. Unless it is new in this run, it has spent more than this account says: move a ledger "
            "together with its worker"
        )
    account = Account(request.privacy, key, worker, rate, request.steps, request.position, directory, is_partial)
    if not saved:
        save_key(directory, key)
    return account


def new_key(request: GradientRequest) -> str:
    """The same after a restart of the program, and different in each run. A simulation has no state directory."""
    run = site_secret(request.state) if request.state else request.privacy.get("session") or site_secret(None)
    return hashlib.sha256(repr(("ledger", run, request.worker.index, request.draw)).encode()).hexdigest()[:KEY_DIGITS]


def lost_account(accounts: list[Charge], request: GradientRequest, worker: str, directory: str) -> Charge | None:
    """The newest account with this state directory, or else the only one with the names of this run and worker."""
    named = [each for each in accounts if each.directory and each.purpose == f"{request.privacy['name']}, {worker}"]
    here = [each for each in accounts if each.directory == directory]
    if not here and len(named) != 1:
        return None
    found = (here or named)[-1]
    if request.privacy.get("start") == "resumed":
        return found
    # The worker may only be late for a new run. The account of the previous run is then far ahead of it.
    return found if found in named and found.gradients <= request.position + found.planned / 2 else None


def saved_key(directory: str) -> str | None:
    """None if the file is missing or damaged."""
    try:
        with open_within(directory, KEY_FILE, limit=KEY_DIGITS) as file:
            key = file.read().decode(errors="replace")
    except OSError:
        return None
    return key if re.fullmatch("[0-9a-f]" * KEY_DIGITS, key) else None


def save_key(directory: str, key: str) -> None:
    path = os.path.join(directory, KEY_FILE)
    # A run directory may come from another person, and have a link here.
    with contextlib.suppress(FileNotFoundError):
        os.unlink(path)
    with open(path, "x") as file:
        file.write(key)
