"""Prepares the process of a program before it imports any library."""

import ctypes
import glob
import itertools
import os
from collections.abc import Mapping, MutableMapping


def choose_gpu(environment: MutableMapping[str, str], devices: str = "/dev") -> None:
    """On a host with several GPUs of NVIDIA, lets libraries see only the node's own.

    The host's workers start from the first one, and its servers from the last.
    """
    index = environment.get("BYZSGD_LOCAL_INDEX")
    visible = visible_gpus(environment, devices)
    # The ranks of a worker divide its GPUs among themselves.
    if index and len(visible) > 1 and environment.get("BYZSGD_PROCESSES", "1") == "1":
        position = int(index) if environment["BYZSGD_NODE"].startswith("worker") else -1 - int(index)
        environment["CUDA_VISIBLE_DEVICES"] = visible[position % len(visible)]


def visible_gpus(environment: Mapping[str, str], devices: str) -> list[str]:
    """The GPUs that CUDA would use. It numbers only those that a container or a control group permits."""
    count = sum(os.access(path, os.R_OK | os.W_OK) for path in glob.glob(f"{devices}/nvidia[0-9]*"))
    if "CUDA_VISIBLE_DEVICES" not in environment:
        return list(map(str, range(count)))

    def is_valid(entry: str) -> bool:
        # The driver may make its devices only when they are first used.
        return (not count or int(entry) < count) if entry.isdecimal() else entry.startswith(("GPU-", "MIG-"))

    # CUDA ignores all from the first invalid entry on.
    return list(itertools.takewhile(is_valid, map(str.strip, environment["CUDA_VISIBLE_DEVICES"].split(","))))


def keep_freed_memory(environment: Mapping[str, str]) -> None:
    """Lets the C library keep up to 128 MB of freed memory, unless the user has configured it.

    By default, it returns the tensors of each gradient to the kernel, which then has to map and zero these pages for
    the next one.
    """
    if not any(name in environment for name in ("MALLOC_TRIM_THRESHOLD_", "MALLOC_MMAP_THRESHOLD_", "GLIBC_TUNABLES")):
        trim_threshold = -1
        mmap_threshold = -3
        library = ctypes.CDLL(None)
        library.mallopt(trim_threshold, 128 << 20)
        library.mallopt(mmap_threshold, 32 << 20)
