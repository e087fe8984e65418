"""Prepares the process of a program before it imports any library."""

import ctypes
import os
from collections.abc import Mapping, MutableMapping


def choose_gpu(environment: MutableMapping[str, str], devices: str = "/proc/driver/nvidia/gpus") -> None:
    """On a host with several GPUs of NVIDIA, lets libraries see only the node's own.

    Workers start from the first one, servers from the last.
    """
    role, _, index = environment.get("BYZSGD_NODE", "").partition("-")
    present = range(len(os.listdir(devices))) if os.path.isdir(devices) else ()
    visible = (
        environment["CUDA_VISIBLE_DEVICES"].split(",")
        if "CUDA_VISIBLE_DEVICES" in environment
        else list(map(str, present))
    )
    # The ranks of a worker divide its GPUs among themselves.
    if index and len(visible) > 1 and environment.get("BYZSGD_PROCESSES", "1") == "1":
        environment["CUDA_VISIBLE_DEVICES"] = visible[
            (int(index) if role == "worker" else -1 - int(index)) % len(visible)
        ]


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
