"""Check that the configuration allows every node to be fenced, so that gaps are found before a node fails."""

from __future__ import annotations

from collections.abc import Iterable

from cib.configuration import cluster_options, fenceable_nodes, fencing_topology, nodes, remote_nodes, voters
from cib.document import Document
from cib.values.validation_reports import Report
from crmd.recorded.fencer_adapter import devices_of
from manage.common.crm_syntax_errors import did_you_mean
from stonith.device import Device, TopologyLevel, is_same_node
from stonith.events import DevicesChanged
from stonith.fencing_plan import device_sets
from stonith.host_mapping import configured_check, may_fence, parse_host_list, static_names
from stonith.parameter_warnings import parameter_warnings
from stonith.topology import UnreadableLevel, levels_for, pattern_problem

_NO_FENCING = (
    "this agent reports success without fencing anything, so a running node would be considered down, which "
    "can corrupt data"
)
_NO_OP_AGENTS = {"null": _NO_FENCING, "fence_dummy": _NO_FENCING, "fence_heuristics_ping": _NO_FENCING}
"""Agents that are for tests, or that only add a condition to a level with a real device."""
_SELF_RESET_AGENTS = ("ssh", "external/ssh", "suicide")
_UNRECOVERED = ". If the node fails, its resources will not be recovered"
TWO_NODES = 2


def check_fencing(document: Document) -> Iterable[Report]:
    """Yield warnings about the configured fence devices, fencing levels and nodes that cannot be fenced."""
    options = cluster_options(document)
    fencing = devices_of(document, concurrent=True, watchdog_ms=options.watchdog_timeout_ms)
    for device in fencing.devices:
        for text in parameter_warnings(device):
            yield Report("fencing.parameter", "warning", text, "primitive", device.id)
    if not options.stonith_enabled:
        return
    members = [node.uname for node in nodes(document) if node.kind == "member"]
    names = fenceable_nodes(document) if members else []
    own = _by_watchdog(fencing, members)
    if fencing.watchdog_ms and members and not own:
        text = (
            "watchdog fencing has no effect with fewer than three nodes, because both sides of a "
            "network partition would keep quorum and neither could assume that the other has reset "
            "itself"
        )
        yield Report("fencing.watchdog", "warning", text, "nvpair", "fencing-watchdog-timeout")
    if not fencing.devices:
        text = "watchdog fencing does not cover remote nodes, and no fence device is configured" + _UNRECOVERED
        remote = (name for name in names if name not in members and own)
        yield from (Report("fencing.node", "warning", text, "node", name) for name in remote)
    if not fencing.devices or not names:
        return
    for device in fencing.devices:
        yield from _check_names(device, fencing.devices, [*names, *remote_nodes(document)])
    yield from _check_levels(document, names)
    yield from _check_use(fencing.devices, fencing.levels, names)
    for name in names:
        if name not in own and (why := _unfenceable_reason(name, fencing.devices, fencing.levels)):
            yield Report("fencing.node", "warning", why + _UNRECOVERED, "node", name)


def unreached_nodes(fencing: DevicesChanged, members: list[str], names: Iterable[str]) -> list[str]:
    """Return the nodes in `names` that neither a device nor their own watchdog can fence."""
    own = _by_watchdog(fencing, members)
    return [name for name in names if name not in own and _unfenceable_reason(name, fencing.devices, fencing.levels)]


def devices_for(fencing: DevicesChanged, name: str) -> list[Device]:
    """Return the devices that may be able to fence a node, judging by the configuration alone."""
    return [device for device in fencing.devices if may_fence(device, name)]


def is_without_target(document: Document, device_id: str) -> bool:
    """Return whether an enabled fence device lists only nodes that the cluster does not have."""
    devices = (each for each in devices_of(document, concurrent=True).devices if each.id == device_id)
    return any(not any(may_fence(each, name) for name in fenceable_nodes(document)) for each in devices)


def fencing_device_sets(fencing: DevicesChanged, name: str) -> tuple[tuple[str, ...], ...]:
    """Return the combinations of fence devices that the fencer would try in order to fence a node.

    A device that lists its targets at run time is assumed to list this node.
    """
    try:
        ways = device_sets(devices_for(fencing, name), levels_for(name, fencing.levels))
    except UnreadableLevel:
        return ()
    return tuple(tuple(device.id for device in way) for way in ways)


def watchdog_nodes(document: Document) -> list[str]:
    """Return the members for which the configuration enables watchdog fencing."""
    fencing = devices_of(document, concurrent=True, watchdog_ms=cluster_options(document).watchdog_timeout_ms)
    return _by_watchdog(fencing, list(voters(document)))


def _by_watchdog(fencing: DevicesChanged, names: list[str]) -> list[str]:
    """Return the nodes to which watchdog fencing applies. It requires at least three members."""
    if not fencing.watchdog_ms or len(names) <= TWO_NODES:
        return []
    hosts = fencing.watchdog_hosts
    return [name for name in names if hosts is None or any(is_same_node(host, name) for host in hosts)]


def _check_names(device: Device, devices: tuple[Device, ...], names: list[str]) -> Iterable[Report]:
    """Warn about unknown nodes in a device's host list. A misspelt name leaves the real node without a device."""
    if configured_check(device) != "static-list":
        return
    for named in static_names(device):
        if not any(is_same_node(named, name) for name in names):
            # A node that has a device is not the intended one. The name may be that of a removed node.
            listed = {name for each in devices for name in static_names(each)}
            hint = did_you_mean(named, [name for name in names if not any(is_same_node(each, name) for each in listed)])
            text = f"the device is configured to fence '{named}', but no node has this name{hint}"
            yield Report("fencing.host", "warning", text, "primitive", device.id)


def _check_levels(document: Document, names: list[str]) -> Iterable[Report]:
    for level in fencing_topology(document):
        text = ""
        if level.target and not any(is_same_node(level.target, name) for name in names):
            text = f"no node has the name '{level.target}'{did_you_mean(level.target, names)}"
        elif level.target_pattern and not pattern_problem(level.target_pattern):
            means = TopologyLevel(level.target_pattern, level.index, level.devices, "pattern")
            if not any(levels_for(name, (means,)) for name in names):
                text = f"no node name matches the POSIX extended regular expression '{level.target_pattern}'"
        if text:
            yield Report("fencing.level", "warning", f"this level is never used: {text}", "fencing-level", level.id)


def _check_use(devices: tuple[Device, ...], levels: tuple[TopologyLevel, ...], names: list[str]) -> Iterable[Report]:
    """Warn about devices that are unused or ineffective, and so give a false sense of protection."""
    try:
        levels_of = {name: levels_for(name, levels) for name in names}
    except UnreadableLevel:
        return  # Reported elsewhere, as an error in that level.
    for device in devices:
        reached = [name for name in names if may_fence(device, name)]
        text = ""
        if not reached:
            text = (
                "the device cannot fence any node. If its node was removed, run "
                f"'crm configure delete --force {device.id}'. If the node's name is misspelt, correct pcmk_host_list "
                "or pcmk_host_map"
            )
        elif not any(_is_used(device, levels_of[name]) for name in reached):
            text = (
                f"the device is never used, because the fencing levels of {', '.join(reached)} do not "
                "include it. Add it to a level: run 'crm configure edit fencing_topology'"
            )
        elif device.agent in _NO_OP_AGENTS and any(_is_enough(device, levels_of[name]) for name in reached):
            text = (
                f"{_NO_OP_AGENTS[device.agent]}. Use it only in a fencing level together with a real "
                "device; see 'crm help configure fencing_topology'"
            )
        elif device.only_listens and (
            late := [name for name in reached if _is_late(device, name, devices, levels_of[name])]
        ):
            text = (
                f"{', '.join(late)} would be reset while writing a crash dump. Make this device the only "
                "one in the first fencing level; see 'crm help configure fencing_topology'"
            )
        elif _has_capitals(device):
            text = (
                "classic STONITH plugins receive node names in lower case. Write the names in hostlist in "
                f"lower case: run 'crm configure edit {device.id}'"
            )
        elif device.agent in _SELF_RESET_AGENTS:
            text = (
                "this agent relies on the node to reset itself, so it cannot fence a hung or unreachable "
                "node. Set up a real fence device: run 'crm cluster fence-setup'"
            )
        if text:
            yield Report("fencing.device", "warning", text, "primitive", device.id)


def _is_used(device: Device, levels: list[TopologyLevel] | None) -> bool:
    return levels is None or any(device.id in level.devices for level in levels)


def _is_late(device: Device, name: str, devices: tuple[Device, ...], levels: list[TopologyLevel] | None) -> bool:
    """Return whether a kdump fence device is ineffective for a node, because another device would fence the node first.

    This includes another device in the same fencing level.
    """
    if levels is None:
        return not single_devices(name, devices)[0].only_listens
    listening = {each.id for each in devices if each.only_listens}
    return _is_used(device, levels) and not listening.issuperset(levels[0].devices)


def single_devices(name: str, devices: Iterable[Device]) -> list[Device]:
    """Return the devices that may fence a node, in the order in which they are tried when no fencing topology
    applies.
    """
    return [device for (device,) in device_sets([each for each in devices if may_fence(each, name)], None)]


def _has_capitals(device: Device) -> bool:
    """Return whether a legacy STONITH plugin's hostlist has upper-case node names. Text after a colon is ignored."""
    nodes = [each.partition(":")[0] for each in parse_host_list(device.parameters.get("hostlist", ""))]
    return not device.agent.startswith("fence_") and any(node != node.lower() for node in nodes)


def _is_enough(device: Device, levels: list[TopologyLevel] | None) -> bool:
    return levels is None or any(level.devices == (device.id,) for level in levels)


def _unfenceable_reason(name: str, devices: tuple[Device, ...], levels: tuple[TopologyLevel, ...]) -> str:
    """Return the reason why no device can fence a node.

    Return an empty string if some device may be able to fence it.
    """
    usable = [device for device in devices if may_fence(device, name)]
    try:
        mine = levels_for(name, levels)
    except UnreadableLevel:
        return ""  # Reported elsewhere, as an error in that level.
    if not usable and any(name in device.excluded for device in devices):
        return "SBD does not fence remote nodes, and no other fence device lists this node"
    if not usable:
        return "no fence device lists this node in pcmk_host_list or pcmk_host_map"
    ways = device_sets(usable, mine)
    if not ways:
        return "each fencing level of this node includes a device that is missing, is stopped or cannot fence the node"
    if all(any(device.only_listens for device in way) for way in ways):
        return "this node can be fenced only while it writes a crash dump, because every level requires fence_kdump"
    return ""
