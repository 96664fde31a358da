"""Whose certificates this machine takes for those of members, and how a member changes that."""

from __future__ import annotations

import ssl
from pathlib import Path

from crmd.remote_access.files import CA
from crmd.remote_access.machines import DIRECTORY, machine_context
from crmd.remote_messages import Trust
from ipc.whole_files import replace_file

BYTES_MAX = 256 * 1024
"""Each change that was broken off leaves one certificate, of 600 bytes, until the next one is finished."""


def change_trust(config: Path, order: Trust) -> ssl.SSLContext:
    """What to answer with from now on. Raises ValueError, with nothing changed, OSError, UnusableFile."""
    file = config / DIRECTORY / CA
    authorities = order.authority.encode() + (b"" if order.alone else b"\n" + file.read_bytes())
    if len(authorities) > BYTES_MAX:
        raise ValueError(f"{file} would have more than {BYTES_MAX} bytes")
    trial = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        trial.load_verify_locations(cadata=order.authority)
    except (ssl.SSLError, ValueError, TypeError):
        raise ValueError("what it was given is no certificate") from None
    replace_file(file, authorities, 0o644)
    return machine_context(config)
