"""Sets up SBD on a joining node.

sbd must run before the node becomes a member. A machine that replaces a node inherits its slot on the disks, so
fence_sbd would report the machine as fenced even though no daemon reads that slot.
"""

from __future__ import annotations

import os
import shutil
from collections.abc import Iterator
from pathlib import Path

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from heartbeat.messages import Engine
from ipc import exit_codes
from ipc.system.linux_distribution import this_family
from ipc.system.programs import systemctl
from ipc.tool_error import Failure
from manage.common.atomic_files import write_atomically
from manage.configuration.checks.fencing_check import devices_for
from manage.fencing.sbd.inspection import disks_and_daemons, watchdog_devices
from manage.installation.system import sbd_unit
from manage.installation.system.system_setup import claim_unit
from manage.nodes.joining import node_service_control
from manage.nodes.joining.messages import Finding, SbdOffer, Welcome
from stonith.device import is_same_node
from stonith.sbd import (
    AGENT,
    SETTINGS,
    SHARED,
    crashdump_timeout,
    disks_of,
    read_settings,
    with_crashdump_timeout,
    with_settings,
)

_BACKUP = Path(f"{SETTINGS}.before-join")
_HERE = "localhost"


def offer(document: Document, new: str) -> SbdOffer | None:
    """Return this member's SBD setup for the node `new`, or None if SBD does not apply to that node."""
    fencing = devices_of(document, concurrent=True)
    devices = {each.id for each in fencing.devices if each.agent == AGENT}
    if devices and devices.isdisjoint(each.id for each in devices_for(fencing, new)):
        return None
    (daemon,) = disks_and_daemons.query_sbd_daemons([_HERE])
    if not (daemon.disks and (daemon.watched or devices)):
        return None
    uuids = {disk: disks_and_daemons.read_uuids([_HERE], disk)[_HERE] for disk in daemon.disks}
    settings = {name: daemon.settings[name] for name in SHARED if name in daemon.settings}
    has_slot = any(is_same_node(slot.node, new) for disk in uuids for slot in disks_and_daemons.read_slots(_HERE, disk))
    return SbdOffer(uuids, settings, daemon.watchdog, crashdump_timeout(daemon.settings), has_slot)


def can_provide_watchdog(path: str, driver: str) -> bool:
    """Return whether this machine has the watchdog device, or the driver that the cluster loads for it."""
    if os.path.exists(path):
        return True
    try:
        watchdog_devices.require_driver([_HERE], driver)
    except Failure:
        return False
    return True


def findings(welcome: Welcome) -> Iterator[Finding]:
    """Yield the reason why this machine cannot take part in the cluster's SBD fencing, if there is one."""
    try:
        if welcome.sbd:
            _check(welcome.sbd, welcome.watchdog_driver)
    except Failure as error:
        yield Finding("the cluster uses SBD, which could not fence this machine", error.text)


def _check(offered: SbdOffer, driver: str) -> None:
    (daemon,) = disks_and_daemons.query_sbd_daemons([_HERE])
    if daemon.problem:
        raise Failure(exit_codes.NOT_INSTALLED, f"run '{this_family().install(*disks_and_daemons.PACKAGES)}'")
    for disk, uuid in offered.uuids.items():
        if not uuid or disks_and_daemons.read_uuids([_HERE], disk)[_HERE] != uuid:
            text = f"{disk} is unreadable, or is not the same disk as on the inviting node. Attach the shared disk"
            raise Failure(exit_codes.CONFIG, text)
    if set(daemon.watched) != set(offered.uuids) and not node_service_control.has_unit():
        raise Failure(exit_codes.CONFIG, "the node has no systemd unit. Run 'pacekeeper install', or start sbd first")
    if not can_provide_watchdog(path := _watchdog(daemon, offered), driver):
        raise Failure(exit_codes.CONFIG, f"there is no watchdog {path}. Load its driver with 'modprobe DRIVER'")


def _watchdog(daemon: disks_and_daemons.SbdDaemon, offered: SbdOffer) -> str:
    """Return the watchdog for sbd on this machine. A choice that the administrator has made here takes precedence."""
    return daemon.watchdog if daemon.disks or daemon.watchdog != watchdog_devices.DEFAULT else offered.watchdog


def set_up(welcome: Welcome) -> None:
    """Load the watchdog driver and start sbd, unless the join was forced despite `findings`.

    Call `commit` or `roll_back` afterwards. Raises Failure or OSError.
    """
    offered, driver = welcome.sbd, welcome.watchdog_driver
    if (offered or welcome.watchdog) and driver and not os.path.exists(watchdog_devices.DEFAULT):
        watchdog_devices.load_driver([_HERE], driver)
    if offered is None:
        return
    (daemon,) = disks_and_daemons.query_sbd_daemons([_HERE])
    if any(findings(welcome)):
        if offered.has_slot:
            _require_slot_reader(daemon, offered, welcome.engine)
        return
    if not node_service_control.has_unit():
        return  # `_check` has found sbd running.
    values = {**offered.settings, "SBD_WATCHDOG_DEV": _watchdog(daemon, offered)}
    text = with_settings(Path(SETTINGS).read_text("utf-8", "surrogateescape"), values)
    text = with_crashdump_timeout(text, offered.crashdump_s)
    shutil.copy2(SETTINGS, _BACKUP)
    write_atomically(Path(SETTINGS), text.encode(errors="surrogateescape"), 0o644)
    claim_unit()
    sbd_unit.bind_to_node(welcome.engine)
    disks_and_daemons.stop_daemons([_HERE])
    disks_and_daemons.start_daemons([_HERE], list(offered.uuids))


def _require_slot_reader(daemon: disks_and_daemons.SbdDaemon, offered: SbdOffer, engine: Engine) -> None:
    """Ensure that the node starts only if sbd reads its slot. sbd tolerates a minority of unreadable disks."""
    has_unit = node_service_control.has_unit()
    has_same_disks = set(daemon.disks) == set(offered.uuids) and all(
        disks_and_daemons.read_uuids([_HERE], disk)[_HERE] in ("", uuid) for disk, uuid in offered.uuids.items()
    )
    if not (has_same_disks and (has_unit or daemon.watched) and set(daemon.watched) <= set(offered.uuids)):
        text = "SBD would report this machine as fenced while it keeps running, so the join cannot be forced"
        raise Failure(exit_codes.UNSAFE, f"{text}: fix the SBD problem above")
    if has_unit:
        claim_unit()
        sbd_unit.bind_to_node(engine)


def commit() -> None:
    """Keep the changes of `set_up`."""
    _BACKUP.unlink(missing_ok=True)


def roll_back() -> None:
    """Undo an uncommitted `set_up`. The node must be stopped. Raises Failure or OSError."""
    if _BACKUP.exists():
        disks_and_daemons.stop_daemons([_HERE])
        if not disks_of(read_settings(_BACKUP.read_text("utf-8", "replace"))):
            systemctl("disable", "sbd.service", timeout_s=node_service_control.TIMEOUT_S)
        _BACKUP.replace(SETTINGS)
