"""Proposes and accepts a run whose nodes are all on one host."""

import hashlib


def accept_command(proposal):
    """The command that accepts the file `proposal` without a question."""
    return f"accept {proposal} --yes {hashlib.sha256(proposal.read_bytes()).hexdigest()}"


def exchange_keys(byzsgd, topology, proposal, site):
    """Writes the file `proposal` with the keys of `site`, and returns the command that accepts it.

    `byzsgd` runs a command in the site's directory, which has the directory `data`. `topology` is the proposer's file,
    with any options for `propose`.
    """
    byzsgd(f"propose {topology} {proposal}")
    byzsgd(f"{accept_command(proposal)} --site {site} --data data --no-trial")
    byzsgd(f"propose {topology} {proposal} --import {site}.pub")
    return accept_command(proposal)
