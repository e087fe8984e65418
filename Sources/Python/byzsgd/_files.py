"""Reads files of other people: only regular files up to a limit, and never through links."""

from __future__ import annotations

import errno
import os
import stat
from io import BufferedReader


def open_within(directory: str | os.PathLike[str], *names: str, limit: int) -> BufferedReader:
    """Opens a file for reading bytes. `names` is its path in `directory`, one component at a time.

    `directory` itself may be reached through links, since the user has named it. The file must be a regular one of at
    most `limit` bytes.
    """
    path = os.path.join(directory, *names)
    if any(name in ("", ".", "..") or "/" in name for name in names):
        raise ValueError(f"{path} is outside {directory}")
    parent = os.open(directory or ".", os.O_RDONLY | os.O_DIRECTORY)
    try:
        for name in names[:-1]:
            previous = parent
            parent = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=previous)
            os.close(previous)
        # Opening a pipe without a writer would block.
        descriptor = os.open(names[-1], os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=parent)
    except OSError as error:
        if error.errno in (errno.ELOOP, errno.ENOTDIR):
            raise OSError(f"cannot read {path}: part of the path is a link or not a directory") from None
        raise
    finally:
        os.close(parent)
    file = open(descriptor, "rb")  # noqa: SIM115 (the caller closes it)
    status = os.fstat(descriptor)
    if stat.S_ISREG(status.st_mode) and status.st_size <= limit:
        return file
    file.close()
    raise OSError(
        f"cannot read {path}: "
        + (
            f"it has {status.st_size} bytes, more than the maximum of {limit}"
            if stat.S_ISREG(status.st_mode)
            else "it is not a file"
        )
    )
