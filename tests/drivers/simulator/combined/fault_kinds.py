"""Lists the faults and requests that apply to a scenario. Each kind is repeated according to its weight."""

from __future__ import annotations

from collections.abc import Iterable

from lab.simulator.scenario import COROSYNC_FAULTS, GUEST, HARMLESS, KINDS, REMOTES, SBD, TWO_NODE_FAULTS, Scenario

_OF_OWNERS = ("owner_dies", "dc_dies", "owners_controller_dies", "owner_stops", "owner_split_off")
_OF_LINKS = ("cut_from_owner", "cut_from_some", "cut_from_all", "split_off_with_owner")
_OF_REMOTES = ("remote_dies", "kill_remoted", "kill_remote_lrmd", "kill_both_remote_processes", "remote_stops")
_OF_INSTANCES = ("instance_crashes", "instance_operation_fails", "instance_host_fails")


def may_stall_members(scenario: Scenario) -> bool:
    """Return whether members may be stalled.

    An arbiter without fencing is safe only if each node can stop its services within stop-grace.
    """
    return scenario.fencing or scenario.third_party != "arbiter"


def may_cut_links(scenario: Scenario) -> bool:
    """Return whether links to remote nodes may be cut.

    A lease does not protect a remote node if two partitions may both run services.
    """
    return scenario.fencing or (scenario.no_quorum_policy == "stop" and len(scenario.nodes) > 2)


def storm_kinds(scenario: Scenario) -> tuple[str, ...]:
    """Return the kinds that a storm draws from."""
    assert scenario.features is not None
    kinds = [kind for kind in _weighted(KINDS) if may_stall_members(scenario) or kind in HARMLESS]
    kinds = [kind for kind in kinds if kind not in ("move_preference", "standby")]  # part of "request"
    kinds.append("kill_heartbeat_and_lrmd")
    if scenario.fence_devices:
        kinds += ["storage_pause" if scenario.devices == SBD else "device_outage", "switch_outage", "link_outage"] * 2
    if scenario.third_party:
        kinds += _weighted(TWO_NODE_FAULTS)
    if scenario.corosync is not None:
        kinds += _weighted(COROSYNC_FAULTS) + ["third_party_cut"] * 3 * bool(scenario.corosync.device_votes)
    if scenario.remotes:
        kinds += (*_OF_OWNERS, *_OF_REMOTES * 2, *_OF_LINKS * 2 * may_cut_links(scenario))
        kinds += ["owners_controller_stalls"] * may_stall_members(scenario)
        kinds += ["remoted_stalls", *["remote_pauses"] * scenario.fencing]
    kinds += ["launcher_crashes"] * 2 * (GUEST in scenario.remotes)
    kinds += _OF_INSTANCES * 2 * (scenario.features.bundle + scenario.features.promotable)
    return (*kinds, *["disturbed_migration"] * 3 * scenario.features.migration, *["request"] * 7)


def sequence_kinds(scenario: Scenario) -> tuple[str, ...]:
    """Return the methods of `Sequences` that apply."""
    assert scenario.features is not None
    has_lease = REMOTES[0] in scenario.remotes and may_cut_links(scenario)
    return ("disturbed_migration",) * 3 * scenario.features.migration + ("long_isolation",) * has_lease


def _weighted(kinds: Iterable[tuple[str, int]]) -> list[str]:
    return [kind for kind, weight in kinds for _ in range(weight)]
