"""Differentially private gradients, and the ledger of what a site has spent on them."""

import opacus

from .._versions import check_version

check_version(opacus)
