"""Stores this node's copy of the measured power-off times next to its CIB."""

from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

import msgspec

from ipc.files.atomic_write import replace_file
from ipc.transport.safe_decoding import from_json
from stonith.power_off_times import PowerOffTimes

FILE_NAME = "power-off-times.json"


def load_power_off_times(directory: Path) -> dict[str, PowerOffTimes]:
    """Return the saved records. Without a valid file, the devices count as not measured until the peer has joined."""
    with suppress(OSError, ValueError, msgspec.DecodeError):
        return from_json((directory / FILE_NAME).read_bytes(), dict[str, PowerOffTimes])
    return {}


def save_power_off_times(directory: Path, records: Mapping[str, PowerOffTimes]) -> None:
    """Replace the saved records. If the disk is full, delete them, because they may be too short. Raises OSError."""
    path = directory / FILE_NAME
    try:
        replace_file(path, msgspec.json.encode(records) + b"\n", 0o600)
    except OSError:
        path.unlink()
