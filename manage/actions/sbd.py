"""sbd on the nodes: what its file of settings says, which disks it watches now, and what stands on these disks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, field

from manage.actions.other_nodes import NodeResult, run_on, why
from stonith.sbd import SETTINGS, disks_of, read_settings, timeouts_in

TIMEOUTS = {"watchdog": "-1", "allocate": "-2", "loop": "-3", "msgwait": "-4"}
"""The timeouts that stand on a disk, in seconds, with the option of `sbd create` for each."""
DEFAULTS = {"watchdog": 5, "allocate": 2, "loop": 1, "msgwait": 10}
"""What sbd writes to a disk by itself, in seconds."""
POWER_TIMEOUT_S = 30
"""After so long the agent gives up a message where it gets no power_timeout, as on a node of an earlier version."""
_TIMEOUT_S = 120.0
_LOOK = 'pgrep -ax sbd; echo --; cat "$1"'
_WATCHER = re.compile(r"sbd: watcher: (/.+) - slot: ")
"""How a process of sbd's calls itself that reads a disk."""


class SbdDaemon(Struct, frozen=True):
    """sbd on a node. `watched`: the disks that it reads now; `problem`: why nothing is known about it."""

    node: str
    watched: tuple[str, ...] = ()
    settings: dict[str, str] = field(default_factory=dict)
    problem: str = ""

    @property
    def disks(self) -> tuple[str, ...]:
        """The disks that it reads after its next start."""
        return disks_of(self.settings)


class Slot(Struct, frozen=True):
    """What a node was last told through a disk, and by whom."""

    node: str
    message: str
    sender: str


def look(nodes: Sequence[str]) -> list[SbdDaemon]:
    """See what sbd does on nodes."""
    return [_watcher(ran) for ran in run_on(nodes, ["sh", "-c", _LOOK, "sh", SETTINGS], _TIMEOUT_S)]


def _watcher(ran: NodeResult) -> SbdDaemon:
    if ran.code:
        return SbdDaemon(ran.node, problem=why(ran) if ran.reached else f"not reached: {why(ran)}")
    processes, _, text = ran.out.partition("--\n")
    return SbdDaemon(ran.node, tuple(_WATCHER.findall(processes)), read_settings(text))


def read_timeouts(node: str, disks: Iterable[str]) -> dict[str, dict[str, int]]:
    """The timeouts in seconds on each disk; none for a disk that sbd has not written to yet."""
    return {disk: timeouts_in(run_on([node], ["sbd", "-d", disk, "dump"], _TIMEOUT_S)[0].out) for disk in disks}


def patience_for(msgwait_s: int) -> int:
    """The power_timeout in seconds that a message needs: it is on its way for as long as msgwait on the disk says."""
    return -(-msgwait_s * 12 // 10)


def longest_wait(timeouts: Mapping[str, Mapping[str, int]]) -> int:
    """The msgwait of the slowest of some disks in seconds; 0 where none is known."""
    return max((found.get("msgwait", 0) for found in timeouts.values()), default=0)


def patience_of_disks(disks: Iterable[str]) -> int:
    """The power_timeout in seconds for disks as they can be read on this node; the agent's own where none can."""
    named = [disk.strip() for disk in disks if disk.strip()]
    return max(POWER_TIMEOUT_S, patience_for(longest_wait(read_timeouts("localhost", named))))


def read_slots(node: str, disk: str) -> list[Slot]:
    """What nodes were last told through a disk."""
    lines = run_on([node], ["sbd", "-d", disk, "list"], _TIMEOUT_S)[0].out.splitlines()
    columns = [line.split("\t") for line in lines if line.count("\t") >= 3]
    return [Slot(name, message, sender) for _, name, message, sender, *_ in columns]


def write_disk(node: str, disk: str, timeouts: Mapping[str, int]) -> str:
    """Give a disk a new header and empty slots: all that was there is lost. Returns what went wrong."""
    options = [word for name, value in timeouts.items() for word in (TIMEOUTS[name], str(value))]
    ran = run_on([node], ["sbd", *options, "-d", disk, "create"], _TIMEOUT_S)[0]
    return why(ran) if ran.code else ""
