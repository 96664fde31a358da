"""Query, start and stop the SBD daemons, and read and initialise SBD disks."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, field

from ipc import exit_codes
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.fencing.sbd.inspection import watchdog_devices
from manage.nodes.remote_execution.run_on_nodes import (
    NodeResult,
    command_error_text,
    is_local_node,
    run_everywhere,
    run_on,
)
from stonith.sbd import SETTINGS, SKIP_START_DELAY, WATCHER, disks_of, read_settings, timeouts_in
from stonith.timeline import power_timeout_for

TIMEOUTS = {"watchdog": "-1", "allocate": "-2", "loop": "-3", "msgwait": "-4"}
"""The `sbd create` option for each timeout in the disk header."""
DEFAULTS = {"watchdog": 5, "allocate": 2, "loop": 1, "msgwait": 10}
"""The default timeouts of `sbd create`, in seconds."""
POWER_TIMEOUT_S = 30
"""The timeout of fence_sbd when it receives no power_timeout."""
PACKAGES = ("sbd", "fence-agents-sbd")
_TIMEOUT_S = 120.0
_START_S_MAX = 900.0
"""Allows for SBD_DELAY_START."""
# sbd.service can only be started as a dependency, and a stop job would also stop the node that requires it.
_START = ("systemd-run", "--quiet", "--service-type=oneshot", "-pRequires=sbd.service", "-pAfter=sbd.service", "true")
_STOP_SCRIPT = """set -e
state() { systemctl show --value --property=ActiveState sbd.service; }
[ "$(state)" != active ] || systemctl kill --kill-who=main --signal=TERM sbd.service
while state | grep -qvxE 'inactive|failed'; do sleep 0.2; done
systemctl reset-failed sbd.service 2>/dev/null || :
"""
_QUERY_SCRIPT = 'pgrep -ax sbd; echo --; cat "$1"'


class SbdDaemon(Struct, frozen=True):
    """The state of SBD on a node. `watched` lists the disks in use; `problem` is set if the query failed."""

    node: str
    watched: tuple[str, ...] = ()
    settings: dict[str, str] = field(default_factory=dict)
    problem: str = ""

    @property
    def disks(self) -> tuple[str, ...]:
        """The configured disks, which SBD will watch after its next start."""
        return disks_of(self.settings)

    @property
    def watchdog(self) -> str:
        """The configured watchdog device."""
        return self.settings.get("SBD_WATCHDOG_DEV") or watchdog_devices.DEFAULT


class Slot(Struct, frozen=True):
    """A node's slot on an SBD disk, with the last message and its sender."""

    node: str
    message: str
    sender: str


def query_sbd_daemons(nodes: Sequence[str]) -> list[SbdDaemon]:
    """Return the state of the SBD daemon on each node."""
    return [_watcher(ran) for ran in run_on(nodes, ["sh", "-c", _QUERY_SCRIPT, "sh", SETTINGS], _TIMEOUT_S)]


def watched_uuids() -> dict[str, str]:
    """Return the UUID of each disk that the local sbd watches, without accessing the disks."""
    titles = run_on(["localhost"], ["pgrep", "-ax", "sbd"], _TIMEOUT_S)[0].out
    return dict(re.findall(rf"{WATCHER.pattern}\d+ - uuid: (\S+)", titles))


def _watcher(ran: NodeResult) -> SbdDaemon:
    if ran.code:
        return SbdDaemon(
            ran.node, problem=command_error_text(ran) if ran.reached else f"unreachable: {command_error_text(ran)}"
        )
    processes, _, text = ran.out.partition("--\n")
    return SbdDaemon(ran.node, tuple(WATCHER.findall(processes)), read_settings(text))


def reader_of(nodes: list[str]) -> str:
    """Return the node from which to access the shared disks, preferring the local node."""
    return next(filter(is_local_node, nodes), nodes[0])


def configured_disks(daemons: Iterable[SbdDaemon]) -> list[str]:
    """Return the disks that any node lists in its settings."""
    return list(dict.fromkeys(disk for each in daemons for disk in each.disks))


def stop_daemons(nodes: Sequence[str]) -> None:
    """Stop sbd, which disarms its watchdog, and leave the nodes running. Raises Failure.

    No fence device may use SBD for these nodes until `start_daemons` has succeeded.
    """
    run_everywhere(nodes, ["sh", "-c", _STOP_SCRIPT], "cannot stop sbd")
    if left := [each.node for each in query_sbd_daemons(nodes) if each.watched or each.problem]:
        raise Failure(exit_codes.ERROR, f"sbd may still run on {', '.join(left)}, outside sbd.service: stop it there")


def start_daemons(nodes: Sequence[str], disks: Sequence[str]) -> None:
    """Start sbd, and check that it watches exactly `disks`. Raises Failure."""
    run_everywhere(nodes, ["sh", "-c", SKIP_START_DELAY], "cannot suspend the start delay of sbd")
    for node in nodes:  # Daemons that start together can compete for one free slot.
        run_everywhere(
            [node], _START, "cannot start sbd: run 'journalctl -u sbd' on the node for the reason", _START_S_MAX
        )

    def blind() -> list[str]:
        return [each.node for each in query_sbd_daemons(nodes) if set(each.watched) != set(disks)]

    # The unit is active as soon as most of the disks are watched.
    if not wait_for(lambda: not blind(), _TIMEOUT_S, pause_s=1) and (names := blind()):
        text = f"sbd on {', '.join(names)} does not watch {', '.join(disks)}: run 'journalctl -u sbd' there"
        raise Failure(exit_codes.ERROR, text)


def read_uuids(nodes: Sequence[str], disk: str) -> dict[str, str]:
    """Return the UUID that each node reads from the disk's header, or an empty string if it reads none."""
    dumps = run_on(nodes, ["sbd", "-d", disk, "dump"], _TIMEOUT_S)
    return {ran.node: "".join(re.findall(r"(?m)^UUID\s*: (\S+)", ran.out)) for ran in dumps}


def read_timeouts(node: str, disks: Iterable[str]) -> dict[str, dict[str, int]]:
    """Return the timeouts in each disk's header, in seconds. An uninitialised disk has none."""
    return {disk: timeouts_in(run_on([node], ["sbd", "-d", disk, "dump"], _TIMEOUT_S)[0].out) for disk in disks}


def longest_wait(timeouts: Mapping[str, Mapping[str, int]]) -> int:
    """Return the largest msgwait of the disks in seconds, or 0 if none is known."""
    return max((found.get("msgwait", 0) for found in timeouts.values()), default=0)


def power_timeout_for_disks(disks: Iterable[str]) -> int:
    """Return the fence_sbd power_timeout that suits the SBD disks, but at least the agent's default.

    Only the disks that this node can read are considered.
    """
    named = [disk.strip() for disk in disks if disk.strip()]
    return max(POWER_TIMEOUT_S, power_timeout_for(longest_wait(read_timeouts("localhost", named))))


def read_slots(node: str, disk: str) -> list[Slot]:
    """Return the node slots of an SBD disk."""
    lines = run_on([node], ["sbd", "-d", disk, "list"], _TIMEOUT_S)[0].out.splitlines()
    columns = [line.split("\t") for line in lines if line.count("\t") >= 3]
    return [Slot(name, message, sender) for _, name, message, sender, *_ in columns]


def write_disk(node: str, disk: str, timeouts: Mapping[str, int]) -> str:
    """Initialise an SBD disk, destroying its content. Return an error message, or an empty string."""
    options = [word for name, value in timeouts.items() for word in (TIMEOUTS[name], str(value))]
    ran = run_on([node], ["sbd", *options, "-d", disk, "create"], _TIMEOUT_S)[0]
    return command_error_text(ran) if ran.code else ""
