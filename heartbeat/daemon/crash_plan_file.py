"""A copy of the crash announcement plan in the run directory, used if all of the node's processes are killed.

The file exists from startup until the node has left cleanly or finished its crash announcements. It contains no key.
"""

import contextlib
import os
from pathlib import Path

import msgspec

from heartbeat.crash_announcement_plan import CrashAnnouncementPlan
from ipc.transport.safe_decoding import from_msgpack

_NAME = "last-words.plan"


class SavedPlan(msgspec.Struct, frozen=True):
    """The data that another process needs to take over from the crash announcer."""

    plan: CrashAnnouncementPlan
    environment: dict[bytes, bytes]
    """The daemon's environment. Resources must be stopped in the environment in which they were started."""
    on_corosync: bool


def save_plan(run: Path, saved: SavedPlan) -> None:
    """Replace the file atomically. Raises OSError."""
    temporary = run / f".{_NAME}.new"
    with open(os.open(temporary, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600), "wb") as file:
        file.write(msgspec.msgpack.encode(saved))
    temporary.replace(run / _NAME)


def load_plan(run: Path) -> SavedPlan | None:
    """Return the saved plan, if there is one. A damaged file yields a plan without messages, so the stops still run."""
    try:
        return from_msgpack((run / _NAME).read_bytes(), SavedPlan)
    except FileNotFoundError:
        return None
    except (ValueError, msgspec.DecodeError):
        return SavedPlan(
            CrashAnnouncementPlan(os.uname().nodename, (), (), (), (), None), dict(os.environb), on_corosync=False
        )


def discard_plan(run: Path) -> None:
    """Delete the saved plan, because no crash cleanup is pending."""
    with contextlib.suppress(OSError):
        (run / _NAME).unlink()
