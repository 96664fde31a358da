"""Checks whether SBD fencing would fail, report success for a node that keeps running, or reset healthy nodes. Pure.

An SBD fence agent only writes to a disk and waits. A test of the agent therefore cannot detect these problems.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options
from cib.document import Document
from cib.values.scalars import interval_ms_or, is_true
from manage.common.suggested_fix import advise
from manage.fencing.sbd.inspection.disks_and_daemons import longest_wait
from manage.fencing.sbd.inspection.sbd_inspection import SbdNode, enabled_devices
from manage.health.findings.health_finding import RISK, WRONG, Finding
from stonith.device import AgentAction, Device
from stonith.host_mapping import may_fence
from stonith.sbd import AGENT, SETTINGS, crashdump_timeout, device_disks, shortest_msgwait
from stonith.timeline import power_timeout_for

FIX = advise("Correct the SBD settings", "crm cluster health", "sbd", "--fix")
UNWATCHED, UNLISTED, MSGWAIT = "fencing.sbd-unwatched", "fencing.sbd-unlisted", "fencing.sbd-msgwait"
AGENT_TIMEOUT, FENCING_TIMEOUT = "fencing.sbd-agent-timeout", "fencing.sbd-fencing-timeout"
TIGHT_TIMEOUT = "fencing.sbd-tight-timeout"
SINGLE_DISK = "fencing.sbd-single-disk"
MULTIPATH = "fencing.sbd-multipath"
_PATH_SWITCH_S = 5
"""The time allowed for sbd to read the disk again after a multipath timeout."""


def about_reliability(document: Document, nodes: Sequence[SbdNode]) -> Iterator[Finding]:
    """Yield the problems of the disks and of the enabled fence devices.

    A finding names a device or a node only if the problem is limited to it. Nodes that did not answer are ignored.
    """
    nodes, devices = [each for each in nodes if not each.daemon.problem], enabled_devices(document)
    headers, level = headers_of(nodes), WRONG if devices else RISK
    for disk, needed in short_waits(nodes).items():
        summary = f"msgwait on {disk} is {headers[disk]['msgwait']} s, but a node may take {needed} s to reset"
        yield Finding.of(level, MSGWAIT, summary, remedy=FIX, facts={"id": disk})
    for disk in headers:
        if len({each.uuids.get(disk, "") for each in nodes} - {""}) > 1:
            summary, remedy = f"{disk} is not the same disk on all nodes", advise("Use its name in /dev/disk/by-id")
            yield Finding.of(level, "fencing.sbd-not-shared", summary, remedy=remedy, facts={"id": disk})
    for device in devices:
        for node in nodes:
            if may_fence(device, node.daemon.node):
                yield from _about_disks(device, node)
        yield from _about_agent_timeout(device, longest_wait(headers))
        yield from _about_fencing_timeout(document, device, longest_wait(headers))
    if dumps_without_watchdog(document, nodes):
        summary = "fencing requests a crash dump, but crashdump-watchdog-timeout is not set"
        yield Finding.of(RISK, "fencing.sbd-crashdump", summary, remedy=FIX)


def about_storage_outages(nodes: Sequence[SbdNode]) -> Iterator[Finding]:
    """Yield the risks that a storage outage resets healthy nodes."""
    if headers := headers_of(nodes):
        watchdog_s = min(header["watchdog"] for header in headers.values())
        disk_count = max(len(each.daemon.disks) for each in nodes)
        yield from storage_outage_risks(disk_count, watchdog_s, {each.daemon.node: each.multipath for each in nodes})


def storage_outage_risks(
    disk_count: int, watchdog_s: int, multipath: Mapping[str, Mapping[str, int]]
) -> Iterator[Finding]:
    """Yield the storage risks of an existing or planned setup. `multipath` has each node's multipath timeouts."""
    if disk_count == 1:
        # Only with Pacemaker does sbd check the cluster's health before it resets a node that lost its disks.
        yield Finding.of(
            RISK,
            SINGLE_DISK,
            "SBD has only one disk",
            f"all nodes reset themselves if that disk is unavailable for {watchdog_s} s",
            remedy=advise("Add two disks on independent storage with 'crm sbd device add'"),
        )
    slow = [node for node, timeouts in multipath.items() if max(timeouts.values(), default=0) > watchdog_s]
    if slow:
        longest_s, setting = max((seconds, name) for node in slow for name, seconds in multipath[node].items())
        yield Finding.of(
            RISK,
            MULTIPATH,
            f"a storage path failover can reset {', '.join(slow)}",
            f"multipath's {setting} is {longest_s} s, but the SBD watchdog timeout is {watchdog_s} s",
            remedy=advise(
                "Shorten the multipath timeout, or accept a slower failover",
                "crm sbd configure",
                f"watchdog-timeout={longest_s + _PATH_SWITCH_S}",
            ),
        )


def headers_of(nodes: Sequence[SbdNode]) -> dict[str, dict[str, int]]:
    """Return the timeouts on each disk that a node can read."""
    return {disk: header for each in nodes for disk, header in each.headers.items() if header}


def short_waits(nodes: Sequence[SbdNode]) -> dict[str, int]:
    """Return the required msgwait of each disk on which it is too short."""
    headers, dump_s = headers_of(nodes), max((crashdump_timeout(each.daemon.settings) for each in nodes), default=0)
    needed = {disk: shortest_msgwait(header["watchdog"], dump_s) for disk, header in headers.items()}
    return {disk: wait for disk, wait in needed.items() if headers[disk]["msgwait"] < wait}


def dumps_without_watchdog(document: Document, nodes: Sequence[SbdNode]) -> bool:
    """Return whether fence_sbd requests a crash dump from a node that has no watchdog timeout for it."""
    dumps = any(is_true(each.parameters.get("crashdump")) for each in enabled_devices(document) if each.agent == AGENT)
    return dumps and not all(crashdump_timeout(each.daemon.settings) for each in nodes)


def _about_disks(device: Device, node: SbdNode) -> Iterator[Finding]:
    daemon, level, code = node.daemon, RISK, UNWATCHED
    name, written = daemon.node, device_disks(device) or daemon.disks
    unwatched = node.missing(written, daemon.watched)
    summary = f"sbd on {name} does not watch {', '.join(unwatched) or 'any disk'}"
    # sbd reports success as soon as it has written the message to a majority of the disks.
    if not daemon.watched or 2 * len(unwatched) > len(written):
        level = WRONG
        summary += f", so fence device '{device.id}' would report the node as fenced while the node keeps running"
        remedy = advise("Disable the device until it names the disks that sbd watches", "crm resource stop", device.id)
    elif unwatched:
        summary += f", so fence device '{device.id}' depends on the remaining disks"
        remedy = advise("Check the disks", "crm sbd status")
    elif daemon.disks and (unlisted := node.missing(written, daemon.disks)):
        code = UNLISTED
        summary = f"after a restart, sbd on {name} will not watch {', '.join(unlisted)}, which '{device.id}' uses"
        remedy = advise(f"Correct SBD_DEVICE in {SETTINGS} before you restart the node")
    else:
        return
    yield Finding.of(level, code, summary, remedy=remedy, resources=(device.id,), node=name)


def _about_agent_timeout(device: Device, msgwait_s: int) -> Iterator[Finding]:
    value, needed_s = device.parameters.get("power_timeout"), power_timeout_for(msgwait_s)
    given_s = interval_ms_or(value) // 1000 if value else 0  # Without a value, the agent derives it from msgwait.
    if device.agent != AGENT or not 0 < given_s < needed_s:
        return
    level, code, subject = RISK, TIGHT_TIMEOUT, f"fence device '{device.id}' times out after"
    if given_s <= msgwait_s:
        level, code = WRONG, AGENT_TIMEOUT
        summary = f"{subject} {given_s} s, but msgwait is {msgwait_s} s, so fencing always fails"
    else:
        summary = f"{subject} {given_s} s, which is barely longer than msgwait"
    remedy = advise("Increase the timeout", "crm resource param", device.id, "set", "power_timeout", str(needed_s))
    yield Finding.of(level, code, summary, remedy=remedy, resources=(device.id,))


def _about_fencing_timeout(document: Document, device: Device, msgwait_s: int) -> Iterator[Finding]:
    options = cluster_options(document)
    action: AgentAction = "reboot" if EffectiveOptions(options.values).word("fencing-action") == "reboot" else "off"
    timeout_ms, parameter = device.timeout_ms(action, options.stonith_timeout_ms), f"pcmk_{action}_timeout"
    if msgwait_s and timeout_ms <= 1000 * msgwait_s:
        value = f"{power_timeout_for(msgwait_s)}s"
        increase = advise("Increase the timeout", "crm resource param", device.id, "set", parameter, value)
        yield Finding.of(
            WRONG,
            FENCING_TIMEOUT,
            "fencing times out before an SBD message counts as delivered",
            f"the timeout of '{device.id}' is {timeout_ms // 1000} s, but msgwait is {msgwait_s} s",
            remedy=increase if parameter in device.parameters else FIX,
            resources=(device.id,),
        )
