"""Update the certificate authorities with which a remote node verifies cluster members."""

from __future__ import annotations

import ssl
from pathlib import Path

from crmd.remote_access.credential_files import CA
from crmd.remote_access.remote_node_certificates import DIRECTORY, machine_context
from crmd.remote_messages import Trust
from ipc.files.atomic_write import replace_file

BYTES_MAX = 256 * 1024
"""The size limit of the CA file. Each interrupted rotation leaves a 600-byte certificate until one completes."""


def change_trust(config: Path, order: Trust) -> ssl.SSLContext:
    """Add or replace the trusted certificate authority, and return the new TLS context.

    Raises ValueError for invalid input, without changing anything. May also raise OSError or UnusableFile.
    """
    file = config / DIRECTORY / CA
    authorities = order.authority.encode() + (b"" if order.alone else b"\n" + file.read_bytes())
    if len(authorities) > BYTES_MAX:
        raise ValueError(f"{file} would have more than {BYTES_MAX} bytes")
    trial = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        trial.load_verify_locations(cadata=order.authority)
    except ssl.SSLError, ValueError, TypeError:
        raise ValueError("the received data is not a certificate") from None
    replace_file(file, authorities, 0o644)
    return machine_context(config)
