"""Packs a directory of samples so that it has no secret and no path of this machine, and unpacks it anywhere."""

import functools
import hashlib
import io
import os
import re
import tarfile
from pathlib import Path

SAMPLES = Path(__file__).parent / "samples"
# These stand for the directory of the samples, and for the secret in a key's file.
TOP = b"/TOP-OF-SAMPLES"
SECRET = b"SECRET-OF-TESTS"
# A launcher has its sockets in the same place on every machine.
MACHINE_PATH = re.compile(rb"(?<![\w.])/(home|opt|root|tmp|usr|work)\\?/(?!byzsgd-sockets-)")


def secret_of(node):
    """The secret key that every sample has for `node`. It protects nothing."""
    return hashlib.blake2b(node.encode(), digest_size=20).hexdigest().encode()


def record_name(path):
    """The name of the file in which an account keeps its record of a directory, or of a topology that it wrote."""
    if path.is_dir():
        return hashlib.sha256(os.fsencode(path)).hexdigest() + ".json"
    return hashlib.sha256(f"file {hashlib.sha256(path.read_bytes()).hexdigest()} {path}".encode()).hexdigest()


def pack(top, file, private_paths):
    """Stores all that is in `top`. Each of `private_paths`, which may occur in logs, is replaced by a dummy."""
    recorded = [path for path in top.rglob("*") if path.is_dir() or path.suffix == ".yaml"]
    subjects = {record_name(path): str(path.relative_to(top)) for path in recorded}
    # A release's samples are never made again.
    with tarfile.open(file, "x:xz") as archive:
        for path in sorted(top.rglob("*")):
            entry = tarfile.TarInfo(str(path.relative_to(top)))
            entry.mode = path.lstat().st_mode & 0o777
            content = b""
            if path.is_symlink():
                entry.type = tarfile.SYMTYPE
                entry.linkname = os.path.relpath(path.resolve(), path.parent)
            elif path.is_dir():
                entry.type = tarfile.DIRTYPE
            else:
                content = without_secrets(path, top, private_paths)
                entry.size = len(content)
                if path.name in subjects:
                    entry.pax_headers = {"comment": subjects[path.name]}
            archive.addfile(entry, io.BytesIO(content))


def without_secrets(path, top, private_paths):
    content = path.read_bytes().replace(os.fsencode(top), TOP)
    for private in private_paths:
        content = content.replace(os.fsencode(private), b"/elsewhere")
    if path.suffix == ".secret":
        assert secret_of(path.stem) in content, f"{path} is not a key of the tests"
        return content.replace(secret_of(path.stem), SECRET)
    assert not MACHINE_PATH.search(content), f"{path} names a directory"
    # A worker's seed for noise.
    return bytes(len(content)) if path.name == "secret" else content


@functools.cache
def kinds_in(file):
    with tarfile.open(file) as archive:
        return {name for name in archive.getnames() if "/" not in name}


def unpack(file, kind, top):
    """Restores the sample `kind` into `top / kind`."""
    records = {}
    with tarfile.open(file) as archive:
        for entry in archive:
            if entry.name.partition("/")[0] != kind:
                continue
            path = top / entry.name
            if entry.issym():
                path.symlink_to(entry.linkname)
            elif entry.isdir():
                path.mkdir(entry.mode)
            else:
                if "comment" in entry.pax_headers:
                    records[path] = top / entry.pax_headers["comment"]
                content = archive.extractfile(entry).read().replace(TOP, os.fsencode(top))
                path.write_bytes(content.replace(SECRET, secret_of(path.stem)))
                path.chmod(entry.mode)
    for path, subject in records.items():
        path.rename(path.with_name(record_name(subject)))
