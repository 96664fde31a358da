"""The size limits of the CIB, which also bound input files and the messages on sockets and links.

To change the CIB's limits, set the same variables in `/etc/default/heartbeat` on all nodes. The daemons pass the
resulting limits to their cores.
"""

from __future__ import annotations

import os
from collections.abc import Mapping

MIB = 1024 * 1024
CONFIGURATION_VARIABLE = "PACEKEEPER_CONFIGURATION_MIB_MAX"
DOCUMENT_VARIABLE = "PACEKEEPER_DOCUMENT_MIB_MAX"
LARGEST_MIB = 2047
"""The largest limit that the parser and a frame's length prefix support."""

CONFIGURATION_BYTES_MAX = 64 * MIB
DOCUMENT_BYTES_MAX = 512 * MIB
IMPORT_BYTES_MAX = 8 * MIB
"""The fixed limit for each file that `crm configure import` reads."""
SMALL_FILE_BYTES_MAX = MIB
"""The fixed limit for certificates, keys and similar files."""
INSPECTION_BYTES_MAX = 256 * 1024
"""The fixed limit for the output of a program that inspects a node."""


class Limits:
    """The maximum sizes of the CIB and of messages, in bytes."""

    __slots__ = ("configuration", "document")

    def __init__(self, configuration: int = CONFIGURATION_BYTES_MAX, document: int = DOCUMENT_BYTES_MAX) -> None:
        self.configuration = configuration
        """The maximum size of the configuration. A change that would exceed it is rejected."""
        self.document = document
        """The maximum size of the whole CIB, including the status section."""

    @property
    def message(self) -> int:
        """The maximum size of a message between nodes, which must fit a whole CIB with its history."""
        return self.document + 8 * MIB

    @property
    def frame(self) -> int:
        """The maximum frame size on a local socket: the largest message plus its envelope."""
        return self.message + MIB


MESSAGE_BYTES_MAX = Limits().message
FRAME_BYTES_MAX = Limits().frame


def limits_of(environ: Mapping[str, str]) -> Limits:
    """Return the limits set in an environment, using the defaults for missing or invalid values."""
    return Limits(
        _bytes(environ.get(CONFIGURATION_VARIABLE, ""), CONFIGURATION_BYTES_MAX),
        _bytes(environ.get(DOCUMENT_VARIABLE, ""), DOCUMENT_BYTES_MAX),
    )


def limits_here() -> Limits:
    """Return the CIB and message size limits that apply to this process."""
    return limits_of(os.environ)


def _bytes(text: str, usual: int) -> int:
    chosen = int(text) if text.isascii() and text.isdigit() and len(text) < 10 else 0
    return min(chosen, LARGEST_MIB) * MIB or usual
