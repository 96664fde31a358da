"""Transfers the secret parameters that are stored outside the CIB between Pacemaker and Pacekeeper.

Pacemaker's executor reads the first line of RESOURCE/NAME without trailing whitespace, provided that NAME.sign contains
its MD5 sum. Source: cibsecret(8), tested with Pacemaker 2.1.5.
"""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping
from hashlib import md5
from pathlib import Path

from cib.document import Document
from ipc import exit_codes
from ipc.access.secret_files import MARK
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from manage.common.atomic_files import write_atomically
from manage.common.error_conversion import file_errors_as_failure
from manage.nodes.joining.messages import File, Finding

PACEMAKER_SECRETS = Path("/var/lib/pacemaker/lrm/secrets")
_OURS = "secrets"
_SIGN = ".sign"
_BYTES_MAX = 1023
Values = Mapping[str, bytes]
"""Secret values, keyed by `RESOURCE/NAME`."""


def read_pacemaker_secrets() -> Values:
    """Read the secret resource parameters that Pacemaker stores on this node, exactly as pacemaker-execd would read
    them.

    Raises Failure.
    """
    return {name: _as_pacemaker_reads(content) for name, content in _read(PACEMAKER_SECRETS, _SIGN).items()}


def read_own_secrets(directories: NodeDirectories) -> Values:
    """Read the secret resource parameters that Pacekeeper stores on this node, exactly as lrmd would read them.

    Raises Failure.
    """
    return {name: content.removesuffix(b"\n") for name, content in _read(directories.state / _OURS, ".new").items()}


def our_files(values: Values) -> list[File]:
    """Convert secret values to the files in which Pacekeeper stores them."""
    return [File("state", f"{_OURS}/{name}", value + b"\n", 0o600) for name, value in values.items()]


def missing_secret_warnings(document: Document, values: Values) -> Iterator[str]:
    """Yield a warning for each secret parameter that has no value on this node."""
    for primitive in document.root.iterfind("configuration/resources//primitive"):
        for pair in primitive.iterfind(f"instance_attributes/nvpair[@value='{MARK}']"):
            resource, name = primitive.get("id"), pair.get("name", "")
            if f"{resource}/{name}" not in values:
                yield (
                    f"this node cannot run {resource}, because the secret parameter {name} is missing "
                    f"from {PACEMAKER_SECRETS}. After migrating all nodes, run 'crm resource secret "
                    f"{resource} set {shlex.quote(name)}'"
                )


def rollback_objections(values: Values) -> Iterator[Finding]:
    """Yield a problem that blocks the rollback to Pacemaker for each secret parameter whose value Pacemaker would
    truncate or alter.
    """
    for name, value in values.items():
        if len(value) > _BYTES_MAX or _as_pacemaker_reads(value) != value:
            yield Finding(
                f"Pacemaker cannot read the secret {name}: it must be one line of at most {_BYTES_MAX} "
                "bytes without trailing spaces",
                f"change the secret first: run 'crm resource secret {' set '.join(map(shlex.quote, name.split('/')))}'",
            )


def write_pacemaker_secrets(values: Values) -> None:
    """Write secrets to Pacemaker's directory on this node. Raises Failure."""
    with file_errors_as_failure(exit_codes.CANNOT_CREATE, "cannot write"):
        for name, value in values.items():
            path = PACEMAKER_SECRETS / name
            for directory in (PACEMAKER_SECRETS, path.parent):
                make_directory(directory, 0o700)
            write_atomically(path, value + b"\n", 0o600)
            sign = md5(value, usedforsecurity=False).hexdigest()
            write_atomically(path.with_name(path.name + _SIGN), f"{sign}\n".encode(), 0o600)


def _as_pacemaker_reads(content: bytes) -> bytes:
    return content.partition(b"\n")[0].rstrip()


def _read(top: Path, but: str) -> dict[str, bytes]:
    with file_errors_as_failure(exit_codes.IO_ERROR, "cannot read"):
        resources = sorted(each for each in top.iterdir() if each.is_dir()) if top.exists() else []
        paths = [path for resource in resources for path in sorted(resource.iterdir()) if path.suffix != but]
        return {str(path.relative_to(top)): path.read_bytes() for path in paths if path.is_file()}
