"""Describes the limits of a working fencing setup, for the health check and for `fence-setup`. Pure."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec import Struct
from msgspec.structs import replace

from cib.configuration import cluster_options, fenceable_nodes, voters
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from manage.common.suggested_fix import advise
from manage.configuration.checks.fencing_check import TWO_NODES, watchdog_nodes
from manage.health.findings.health_finding import BMC_ONLY, NOT_MEASURED, RISK, UNSEEN, WELL, Finding
from manage.state.status.stopped_resources import listed
from stonith.agent_metadata import FenceAgentMetadata
from stonith.bmc_ownership import is_bmc
from stonith.device import Device
from stonith.events import DevicesChanged
from stonith.fencing_plan import DeviceStep, configured_device_sets, shows_in_status
from stonith.power_off_times import power_off_ms

_STANDARD_AGENT = FenceAgentMetadata(("on", "off", "reboot", "status"), (), reboot_method="onoff")
_PAIR_ADVICE = (
    "without an arbiter or quorum device, a failover from a hung active node takes about 48 s with a typical BMC and "
    "the native stack's default timeouts. There are two ways to shorten it:",
    "for about 30 s, measure the devices: run 'crm cluster fence-test --reset NODE' for each node, from the other "
    "node. The test reboots NODE",
    "for about 14 s, add an arbiter on a third machine with 'heartbeat arbiter --enable', or on Corosync a quorum "
    "device with 'crm cluster init qdevice'. For all steps, run 'crm help manual quorum'",
)


class PowerOffTime(Struct, frozen=True):
    """How long a fence device takes to switch off one node of a pair."""

    device: str
    node: str
    took_ms: int | None
    """The longest recent measurement, or null if there is none."""


class SetupAdvice(Struct, frozen=True):
    """The limits of a new fencing setup. The texts are empty if they do not apply."""

    power_loss: str
    slow_failover: tuple[str, ...]
    """An introduction, followed by the ways to shorten the failover."""


def setup_advice(document: Document, new_devices: Sequence[Device], *, has_arbiter: bool) -> SetupAdvice:
    """Return the limits that the configuration will have once the devices are added and fencing is enabled."""
    fencing = devices_of(document, concurrent=True)
    fencing = replace(fencing, devices=(*fencing.devices, *new_devices))
    finding = _power_loss(document, fencing)
    is_slow = not has_arbiter and any(each.took_ms is None for each in _power_off_times(document, fencing))
    return SetupAdvice(f"{finding.text}. {finding.remedy}" if finding else "", _PAIR_ADVICE if is_slow else ())


def about_power_loss(document: Document) -> Iterator[Finding]:
    """Yield a warning if some nodes cannot be fenced after they have lost mains power."""
    is_enabled = cluster_options(document).stonith_enabled
    if is_enabled and (finding := _power_loss(document, devices_of(document, concurrent=True))):
        yield finding


def _power_loss(document: Document, fencing: DevicesChanged) -> Finding | None:
    nodes = fenceable_nodes(document)
    by_watchdog = watchdog_nodes(document)
    exposed = [node for node in nodes if node not in by_watchdog and _needs_own_bmc(fencing, node)]
    if not exposed or len(nodes) < TWO_NODES:
        return None
    members = voters(document)
    instruction = "Add a switched PDU or SBD as a second fencing level"
    if len(members) > TWO_NODES and set(exposed).issubset(members):
        instruction += ", or enable watchdog fencing"
    return Finding.of(
        RISK,
        BMC_ONLY,
        f"services on {listed(exposed)} would not fail over if their node lost mains power",
        "fencing depends on the node's BMC, which loses power together with the node",
        remedy=advise(instruction),
        facts={"nodes": tuple(exposed)},
    )


def _needs_own_bmc(fencing: DevicesChanged, node: str) -> bool:
    """Return whether every way to fence a node without power includes a BMC. Such a node writes no crash dump."""
    ways = [way for way in configured_device_sets(fencing, node) if not any(each.only_listens for each in way)]
    return bool(ways) and all(any(map(is_bmc, way)) for way in ways)


def power_off_times(document: Document) -> list[PowerOffTime]:
    """Return an entry for each device and node of a pair that can be measured. Other clusters have no entries."""
    return _power_off_times(document, devices_of(document, concurrent=True))


def _power_off_times(document: Document, fencing: DevicesChanged) -> list[PowerOffTime]:
    members = voters(document)
    times = (
        PowerOffTime(device.id, node, power_off_ms(document, device, node))
        for node in (members if len(members) == TWO_NODES else ())
        for way in configured_device_sets(fencing, node)
        for device in way
        if _can_be_measured(device)
    )
    return list(dict.fromkeys(times))


def _can_be_measured(device: Device) -> bool:
    """Return whether the device reports when the power is off. Classic plugins have no power status."""
    is_standard = device.agent.startswith("fence_") and not device.only_listens
    return is_standard and shows_in_status(DeviceStep(device, "reboot"), _STANDARD_AGENT)


def about_power_off_times(document: Document, *, has_arbiter: bool) -> Iterator[Finding]:
    """Yield one finding for the measured devices of a pair, and one for the others."""
    times = power_off_times(document) if cluster_options(document).stonith_enabled else []
    if measured := [f"{each.node} by {each.device} in {each.took_ms / 1000:.1f} s" for each in times if each.took_ms]:
        yield Finding.of(WELL, "fence-targets.measured", f"measured power-off times: {', '.join(measured)}")
    if missing := [each for each in times if each.took_ms is None]:
        names = listed([f"{each.node} by {each.device}" for each in missing])
        cause = "without a measurement or an arbiter, a failover from a hung active node takes longer"
        if has_arbiter:
            cause = "while the arbiter or quorum device is unavailable, a failover from a hung node can take longer"
        instruction = "In a maintenance window, reset each node from the other node"
        risk = "The test reboots the node."
        yield Finding.of(
            UNSEEN,
            NOT_MEASURED,
            f"the time to power off {names} has not been measured",
            cause,
            remedy=advise(instruction, "crm cluster fence-test", "--reset", missing[-1].node, risk=risk),
            facts={
                "devices": tuple(dict.fromkeys(each.device for each in missing)),
                "nodes": tuple(dict.fromkeys(each.node for each in missing)),
            },
        )
