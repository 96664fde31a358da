"""A copy of the crash announcement plan in the run directory, used if all of the node's processes are killed.

The file exists from startup until the node has left cleanly or finished its crash announcements. It contains no key.
"""

import contextlib
import os
from pathlib import Path

import msgspec

from heartbeat.crash_announcement_plan import CrashAnnouncementPlan
from ipc.system.node_name import local_node_name
from ipc.transport.safe_decoding import from_msgpack

_NAME = "last-words.plan"


class SavedPlan(msgspec.Struct, frozen=True):
    """The data needed to notify the peers and stop the resources after the heartbeat daemon crashes.

    It is saved to a file in case the helper process that normally does this dies too.
    """

    plan: CrashAnnouncementPlan
    environment: dict[bytes, bytes]
    """The daemon's environment. Resources must be stopped in the environment in which they were started."""
    on_corosync: bool


def save_plan(run: Path, saved: SavedPlan) -> None:
    """Save the data for cleaning up after a daemon crash, replacing its file atomically. Raises OSError."""
    temporary = run / f".{_NAME}.new"
    with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(msgspec.msgpack.encode(saved))
    temporary.replace(run / _NAME)


def load_plan(run: Path) -> SavedPlan | None:
    """Load the data for cleaning up after a crash of the heartbeat daemon, or return None if none was saved.

    For a damaged file, return a fallback that still has the resources stopped, but sends no messages to the peers.
    """
    try:
        return from_msgpack((run / _NAME).read_bytes(), SavedPlan)
    except FileNotFoundError:
        return None
    except ValueError, msgspec.DecodeError:
        return SavedPlan(
            CrashAnnouncementPlan(local_node_name(), (), (), (), (), None), dict(os.environb), on_corosync=False
        )


def discard_plan(run: Path) -> None:
    """Delete the saved data for cleaning up after a daemon crash, because no cleanup is pending."""
    with contextlib.suppress(OSError):
        (run / _NAME).unlink()
