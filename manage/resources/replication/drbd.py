"""Queries a DRBD resource on this host, and judges its state.

Source: `events2` in drbdsetup(8), the only status command with the same format in DRBD 8.4 and 9.
"""

from __future__ import annotations

import re
from pathlib import Path

from msgspec import Struct
from msgspec.structs import replace

from ipc.system.programs import ProgramError, run_program
from manage.resources.replication.sync_states import Sync
from ocf.lib.run_program import SYSTEM_PATH

UP_TO_DATE = "UpToDate"
_MODULE = Path("/sys/module/drbd")
_LIMIT_S = 5.0


class DrbdQuery(Struct, frozen=True):
    """A request for the state of a resource, by its name in DRBD's configuration."""

    name: str


class DrbdState(Struct, frozen=True):
    """The state of a DRBD resource on one node, in DRBD's terms."""

    role: str
    """`Primary` or `Secondary`. Empty if the query failed."""
    error: str = ""
    disk: str = ""
    """The state of the first volume that is not up to date, or else `UpToDate`."""
    connection: str = ""
    """The connection to the primary, or else the first connection that is down, or else `Connected`."""
    replication: str = ""
    """The state of the first volume whose replication is not `Established`, if there is one."""
    percent_in_sync: int = 100
    is_suspended: bool = False
    is_asynchronous: bool = False
    """Whether a write completes before it is on the peer's disk, as with the protocols A and B."""
    has_split_brain: bool = False

    @property
    def is_in_sync(self) -> bool:
        return (self.disk, self.connection, self.replication) == (UP_TO_DATE, "Connected", "")


def status_command(name: str) -> list[str]:
    """Return the command whose output `parse_status` reads."""
    return ["drbdsetup", "events2", "--now", "--statistics", name]


def parse_status(text: str) -> DrbdState:
    found: dict[str, list[dict[str, str]]] = {"resource": [], "device": [], "connection": [], "peer-device": []}
    for kind, fields in re.findall(r"(?m)^exists (\S+) (.*)$", text):
        found.setdefault(kind, []).append(dict(re.findall(r"([\w-]+):(\S+)", fields)))
    if not found["resource"] or not found["device"]:
        return DrbdState("", "the resource is down")

    def first_other(rows: list[dict[str, str]], field: str, usual: str) -> str:
        return next((each.get(field, "") for each in rows if each.get(field) != usual), usual)

    def total(rows: list[dict[str, str]], field: str) -> int:
        return sum(int(each[field]) for each in rows if each.get(field, "").isdecimal())

    connections = [each for each in found["connection"] if each.get("role") == "Primary"] or found["connection"]
    peers = {each.get("conn-name") for each in connections}
    volumes = [each for each in found["peer-device"] if each.get("conn-name") in peers]
    size = total(found["device"], "size")
    return DrbdState(
        found["resource"][0].get("role", ""),
        disk=first_other(found["device"], "disk", UP_TO_DATE),
        connection=first_other(connections, "connection", "Connected") if connections else "StandAlone",
        replication=first_other(volumes, "replication", "Established").removeprefix("Established"),
        percent_in_sync=max(0, size - total(volumes, "out-of-sync")) * 100 // size if size else 0,
        is_suspended=found["resource"][0].get("suspended", "no") != "no",
    )


def query_drbd(query: DrbdQuery) -> DrbdState:
    """Return the state of a resource, or the reason why the query failed."""
    if not _MODULE.exists():  # drbdsetup would load the module, and a query must not change the machine.
        return DrbdState("", "the kernel module is not loaded")
    if query.name.startswith("-"):
        return DrbdState("", f"'{query.name}' is not the name of a resource")
    try:
        status, settings = _output(*status_command(query.name)), _output("drbdsetup", "show", query.name)
        state = parse_status(status)
        log = _output("dmesg", check=False) if state.connection == "StandAlone" else ""
    except ProgramError as error:
        return DrbdState("", error.text)
    is_asynchronous = re.search(r"\bprotocol\s+[AB];", settings) is not None
    return replace(state, is_asynchronous=is_asynchronous, has_split_brain=_ended_in_split_brain(status, log))


def _ended_in_split_brain(status: str, log: str) -> bool:
    """Return whether a volume's last handshake found a split brain. DRBD reports this only in the kernel log."""
    return any(
        re.findall(rf"\bdrbd{minor}\b.*(drbd_sync_handshake|Split-Brain detected but unresolved)", log)[-1:]
        == ["Split-Brain detected but unresolved"]
        for minor in re.findall(r"\bminor:(\d+)", status)
    )


def _output(*command: str, check: bool = True) -> str:
    return run_program(command, check=check, timeout_s=_LIMIT_S, env={"PATH": SYSTEM_PATH}).output


def judge_drbd(state: DrbdState, primary: DrbdState | None, *, is_promoted: bool) -> tuple[Sync, str]:
    """Return the replication state of an instance, and its evidence."""
    if not state.role and is_promoted:
        return Sync.PRIMARY, "the current primary"
    if not state.role:
        return Sync.UNKNOWN, f"cannot query DRBD: {state.error}"
    if is_promoted:
        if state.role != "Primary" or state.is_suspended:
            return Sync.BROKEN, "DRBD has suspended all I/O" if state.is_suspended else f"DRBD is {state.role}"
        return (Sync.PRIMARY, "the current primary") if state.disk == UP_TO_DATE else _resynchronising(state)
    if state.connection != "Connected":
        # Only one side may have seen the split brain. The other side then keeps trying to connect.
        if state.has_split_brain or (primary is not None and primary.has_split_brain):
            return Sync.BROKEN, "split brain: both nodes have changed the data, so DRBD refuses to connect"
        return Sync.BROKEN, f"the connection is {state.connection}, and the disk is {state.disk}"
    if state.disk in ("Diskless", "Failed"):
        return Sync.BROKEN, f"the disk is {state.disk}"
    if state.disk != UP_TO_DATE or state.replication == "Behind":
        return _resynchronising(state)
    if state.is_asynchronous:
        return Sync.ASYNCHRONOUS, "connected and UpToDate, with an asynchronous protocol"
    return Sync.IN_SYNC, "connected and UpToDate"


def _resynchronising(state: DrbdState) -> tuple[Sync, str]:
    progress = f", and {state.percent_in_sync}% is in sync ({state.replication})" if state.replication else ""
    return Sync.BEHIND, f"the disk is {state.disk}{progress}"
