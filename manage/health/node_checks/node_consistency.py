"""Compares the configuration, links, clocks and versions that the cluster's nodes report. It performs no I/O."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Sequence
from itertools import zip_longest

from msgspec import Struct
from msgspec.structs import replace

from crmd.messages import NodeFiles
from heartbeat.config.cluster_wide_settings import STARTUP_ONLY, differences
from heartbeat.config.key_compatibility import key_conflicts
from heartbeat.file_changes import LinkNow, NodeSnapshot, RefusedSender, ReloadResult, WaitingLink
from heartbeat.ip_addresses import is_ipv6
from ipc.system.linux_distribution import this_family
from manage.common.durations import human_duration
from manage.common.suggested_fix import Remedy, advise
from manage.health.findings.health_finding import REMEMBERED_S, RISK, WRONG, Finding
from manage.health.node_checks import corosync_consistency
from manage.nodes.joining.join_checks import CLOCKS_MS_MAX
from manage.nodes.restarting.risks import file_risks

_HA_CF = "/etc/ha.d/ha.cf"
_AUTHKEYS = "/etc/ha.d/authkeys"
_STATE = "/var/lib/pacekeeper"
_COPY = advise("On a node whose ha.cf is correct, copy the file to the other nodes", "crm cluster copy", _HA_CF)
_KEYS_FIRST = advise("Repair authkeys first")
_IPV6_MTU_MIN = 1280
"""Linux disables IPv6 on an interface with a smaller MTU."""


class Aspect(Struct, frozen=True):
    """One health check and the problems that it found. The field `well` is the message to display if it found none."""

    well: str
    findings: tuple[Finding, ...]
    urgent: bool = False
    """Whether a finding affects services or configuration changes immediately."""


def compare(members: Sequence[NodeFiles], off: Sequence[str], took_ms: int) -> list[Aspect]:
    """Check that the members' configuration files, links and clocks are consistent, and return the result of each
    check.

    `members` holds each node's reply to a dry run of a configuration reload. `off` lists the offline nodes, and
    `took_ms` is how long it took to collect the replies.
    """
    now = {member.node: member.taken.now for member in members if member.taken.now is not None}
    in_files = dict(
        differences({each.node: {one.name: one.in_file for one in each.taken.settings} for each in members})
    )
    rings = {node: told.ring for node, told in now.items() if told.ring is not None}
    conflicts = key_conflicts({member.node: member.taken for member in members})
    node_findings = () if rings else (*_nodes(now), *_addresses(now), *_left_over(now))
    if conflicts:  # their remedies reload the files
        node_findings = tuple(replace(each, remedy=_KEYS_FIRST) for each in node_findings)
    return [
        Aspect("all nodes were checked", tuple(_absent(members, off))),
        Aspect(
            "ha.cf and authkeys are valid and have no unapplied changes", tuple(_files(members, in_files, conflicts))
        ),
        Aspect(_settings_ok_text(members), tuple(_differing_settings(members, in_files))),
        Aspect("all nodes have the same node list and keys", (*node_findings, *_keys(members))),
        *(_corosync_aspects(rings, {member.node for member in members}) if rings else ()),
        Aspect(
            "all nodes can reach each other on every link",
            (*_waiting_links(now), *_links(now), *_mtu_black_holes(now)),
        ),
        Aspect("all nodes can write to their disks", tuple(_disks(now)), urgent=True),
        Aspect("the clocks agree", tuple(_clocks(now, took_ms))),
        Aspect("no daemon has crashed recently", tuple(_daemon_restarts(now))),
        Aspect("all nodes have the same version", tuple(_versions(now))),
    ]


def _corosync_aspects(rings: corosync_consistency.Rings, members: set[str]) -> Iterator[Aspect]:
    yield Aspect(
        "corosync.conf and its key are the same on all nodes and have no unapplied changes",
        tuple(corosync_consistency.about_files(rings)),
    )
    yield Aspect("Corosync traffic is encrypted", tuple(corosync_consistency.about_encryption(rings)))
    yield Aspect(
        "Pacekeeper is running on every Corosync member", tuple(corosync_consistency.about_members(rings, members))
    )
    if any(ring.device for ring in rings.values()):
        yield Aspect("the quorum device is voting", tuple(corosync_consistency.about_device(rings)))


def _absent(members: Sequence[NodeFiles], off: Sequence[str]) -> Iterator[Finding]:
    for node in off:
        advice = advise("Show the reason", "crm cluster health")
        yield Finding.of(WRONG, "machines.offline", f"{node} is offline", remedy=advice, node=node)
    for member in members:
        if member.taken.now is None:
            why = " ".join(member.taken.problems)
            summary, advice = f"{member.node} did not report its state", _check_files(member.node)
            yield Finding.of(WRONG, "machines.no-answer", summary, why, remedy=advice, node=member.node)


def _check_files(node: str) -> Remedy:
    return advise("Check the configuration files", "heartbeat check", on=node)


def _files(members: Sequence[NodeFiles], unlike: dict[str, str], conflicts: dict[str, str]) -> Iterator[Finding]:
    """Yield health findings for errors and unapplied edits in each member's ha.cf and authkeys.

    A reload or restart is advised only if the edits are safe to apply. `unlike` lists the ha.cf directives that differ
    between members. `conflicts` lists the members that would lose contact by loading their new authkeys.
    """
    trials = {member.node: member.taken for member in members}
    for node, conflict in conflicts.items():
        advice = advise(f"Do not reload or restart {node}. Restore its previous authkeys")
        yield Finding.of(WRONG, "machines.key-conflict", conflict, remedy=advice, node=node)
    wait = advise("Make ha.cf the same on all nodes before you apply this change") if unlike else None
    if conflicts:
        wait = _KEYS_FIRST
    for node, taken in trials.items():
        for line, severity in zip_longest(taken.problems, taken.severities, fillvalue="error"):
            if severity != "info":
                level, summary = WRONG if severity == "error" else RISK, f"a configuration file on {node} has a problem"
                finding = Finding.of(level, "machines.file-problem", summary, line, remedy=_check_files(node))
                yield replace(finding, text=f"{node}: {line}", node=node)
        for text in taken.changes:
            summary = f"ha.cf or authkeys on {node} has an unapplied change"
            advice = wait or advise("Apply the change", "heartbeat reload", on=node)
            yield Finding.of(RISK, "machines.reload-pending", summary, text, remedy=advice, node=node)
        for text in taken.later:
            if text.partition(":")[0] not in unlike:
                summary, advice = f"a change on {node} needs a restart", wait or _restart(trials, node)
                finding = Finding.of(RISK, "machines.restart-pending", summary, text, remedy=advice, node=node)
                yield replace(finding, text=f"{node}: {text}")


def _restart(trials: dict[str, ReloadResult], node: str) -> Remedy:
    if risk := next(file_risks(trials, node), ""):
        return advise(f"Do not restart {node} yet", risk=f"{risk}.")
    risk = f"A restart stops or moves the resources on {node}."
    return advise("Restart the cluster software", "heartbeat restart", on=node, risk=risk)


def _settings_ok_text(members: Sequence[NodeFiles]) -> str:
    silent = ", ".join(member.node for member in members if not member.taken.settings)
    return f"all nodes have the same cluster-wide settings in ha.cf{f' (not reported by {silent})' if silent else ''}"


def _differing_settings(members: Sequence[NodeFiles], in_files: dict[str, str]) -> Iterator[Finding]:
    """Report cluster-wide settings that differ between the nodes' ha.cf files or between their running values."""
    in_force = dict(
        differences({each.node: {one.name: one.in_force for one in each.taken.settings} for each in members})
    )
    for name, sentence in in_files.items():
        is_in_force = name in in_force and name not in STARTUP_ONLY
        where = ", and these values are in effect" if in_force.get(name) == sentence and is_in_force else ""
        if name not in in_force:
            force = next((one.in_force for each in members for one in each.taken.settings if one.name == name), "")
            where = f"; all nodes currently use {force}" if force else ""
        level, summary = WRONG if is_in_force else RISK, f"{sentence} in ha.cf{where}"
        advice = advise(f"Give all nodes the same {name} in {_HA_CF}")
        yield Finding.of(level, "machines.setting-differs", summary, remedy=advice, facts={"id": name})
    for name, sentence in in_force.items():
        if name not in in_files:
            behind = [m.node for m in members for s in m.taken.settings if s.name == name and s.in_force != s.in_file]
            cause = f"ha.cf is the same on all nodes, but is not yet applied on {', '.join(behind)}"
            summary = f"until the next restart, {sentence}"
            yield Finding.of(WRONG, "machines.setting-pending", summary, cause, facts={"id": name})


def _nodes(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    known = dict.fromkeys(name for told in now.values() for name in told.nodes)
    for node, told in now.items():
        missing = [name for name in known if name not in told.nodes]
        if missing:
            summary = f"{_HA_CF} on {node} does not list {', '.join(missing)}, unlike the other nodes' files"
            yield Finding.of(RISK, "machines.node-missing", summary, remedy=_COPY, node=node)


def _addresses(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    """Report each node whose current address is missing from a peer's ha.cf.

    The peer learns the address while it runs, so the cluster works for now, but it will not find the node after a
    restart.
    """
    in_use = {link.address for told in now.values() for link in told.all_links}
    named = {node: {address for link in told.all_links for address in link.named} for node, told in now.items()}
    for node, told in now.items():
        for address in (link.address for link in told.all_links if link.named and link.address):
            lacking = [
                other
                for other, known in named.items()
                if other != node
                and not now[other].waiting_links
                and address not in known
                and is_ipv6(address) in map(is_ipv6, known)
            ]
            if lacking:
                text = f"the address {address} of {node} is missing from ha.cf on {', '.join(lacking)}"
                advice = _update_address(address, {each for other in lacking for each in named[other]} - in_use)
                yield Finding.of(RISK, "machines.address-missing", text, remedy=advice, node=node)


def _update_address(new: str, unused: set[str]) -> Remedy:
    if len(unused) == 1:
        (old,) = unused
        return advise(
            f"If {old} was the node's previous address, replace it with the new address",
            "crm cluster address",
            old,
            new,
        )
    return advise(f"Add a ucast line for {new} to ha.cf on those nodes, then reload each of them", "heartbeat reload")


def unused_addresses(now: dict[str, NodeSnapshot], gone: str = "") -> dict[str, list[str]]:
    """Return, for each node, the `ucast` addresses in its ha.cf that no node uses.

    The node `gone` is treated as already removed. The result is empty if this cannot be determined, because a node is
    offline, has an unavailable link, or uses an address that ha.cf lacks.
    """
    now = {node: told for node, told in now.items() if node != gone}
    if any(name not in (*now, gone) for told in now.values() for name in told.nodes) or any(_addresses(now)):
        return {}
    if any(told.waiting_links for told in now.values()):
        return {}
    own = {link.address for told in now.values() for link in told.all_links}
    found = {node: [a for link in told.all_links for a in link.named if a not in own] for node, told in now.items()}
    return {node: addresses for node, addresses in found.items() if addresses}


def _left_over(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    nodes: dict[str, list[str]] = {}
    for node, addresses in unused_addresses(now).items():
        for address in dict.fromkeys(addresses):
            nodes.setdefault(address, []).append(node)
    for address, having in nodes.items():
        text = f"ha.cf on {', '.join(having)} has a ucast line for {address}, which does not belong to any node"
        advice = advise(
            "Remove that ucast line from ha.cf, then apply the change", "heartbeat reload", on=", ".join(having)
        )
        yield Finding.of(RISK, "machines.address-unused", text, remedy=advice, facts={"id": address})


def _keys(members: Sequence[NodeFiles]) -> Iterator[Finding]:
    held = {
        member.node: frozenset((key.number, key.mark) for key in member.taken.keys.keys)
        for member in members
        if member.taken.keys is not None
    }
    if len(set(held.values())) > 1:
        usual = max(held.values(), key=list(held.values()).count)
        others = ", ".join(node for node, keys in held.items() if keys != usual)
        text = f"the keys in authkeys on {others} differ from those on the other nodes"
        advice = advise(
            "On a node whose authkeys file was not edited, copy the file to the other nodes",
            "crm cluster copy",
            _AUTHKEYS,
        )
        yield Finding.of(WRONG, "machines.keys-differ", text, remedy=advice)


def _waiting_links(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    for node, told in now.items():
        for link in told.waiting_links:
            text, facts = f"{node} cannot use {link.name}", {"id": link.name}
            advice = advise(f"Restore the interface, address or host name on {node}. The node retries automatically")
            yield Finding.of(WRONG, "machines.link-waiting", text, link.reason, remedy=advice, node=node, facts=facts)


def _links(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    silent: dict[str, set[tuple[str, str]]] = {}
    """For each link, the (receiver, sender) pairs between which no heartbeats arrive."""
    for node, told in now.items():
        for link in told.all_links:
            deaf = [name for name in _others_on(link, node, now) if name not in link.heard]
            silent.setdefault(_shared_name(link, told), set()).update((node, name) for name in deaf)
    cut_off = {name: _cut_off(pairs) for name, pairs in silent.items()}
    for name, nodes in cut_off.items():
        if nodes:
            text = f"{nodes} cannot reach each other on link {name}"
            advice = advise("Check the link's cables, interfaces and switch")
            yield Finding.of(WRONG, "machines.link-down", text, remedy=advice, facts={"id": name})
    for node, told in now.items():
        for link in told.all_links:
            others = _others_on(link, node, now)
            if cut_off[_shared_name(link, told)]:
                continue
            deaf = [name for name in others if name not in link.heard]
            if deaf:
                text = (
                    f"{node} receives no heartbeats from {', '.join(deaf)} on link "
                    f"{_shared_name(link, told)} ({link.address})"
                )
                advice = advise("Check the cable and the switch, and that no firewall blocks the link's UDP port")
                yield Finding.of(WRONG, "machines.link-silent", text, remedy=advice, node=node, facts={"id": link.name})
            yield from _tcp_findings(node, link, told, [name for name in others if name in link.heard])


def _tcp_findings(node: str, link: LinkNow, told: NodeSnapshot, peers: list[str]) -> Iterator[Finding]:
    """Report the peers whose heartbeats arrive on a link, but that `node` cannot reach over TCP."""
    port = link.tcp_port
    name = _shared_name(link, told)
    if unconnected := [peer for peer in peers if peer not in link.connected and node < peer]:
        text = f"{node} and {', '.join(unconnected)} exchange heartbeats on {name}, but have no TCP connection"
    elif blocked := [peer for peer in peers if peer in link.tcp_blocked and peer in link.connected]:
        text = f"{node} cannot open a new connection to TCP port {port} of {', '.join(blocked)} on {name}"
    else:
        return
    advice = advise(f"Open TCP port {port} in the firewalls of both nodes")
    severity = WRONG if unconnected else RISK
    yield Finding.of(severity, "machines.link-no-tcp", text, remedy=advice, node=node, facts={"id": link.name})


def _shared_name(link: LinkNow | WaitingLink, told: NodeSnapshot) -> str:
    """Return a name for a link that is the same on all nodes.

    A Corosync link's name includes the local address, which is removed here.
    """
    return link.name if told.ring is None else link.name.split()[0]


def _others_on(link: LinkNow, node: str, now: dict[str, NodeSnapshot]) -> list[str]:
    """Return the peers from which a node should receive heartbeats on a link.

    A node on which the link is unavailable is left out, because that has its own finding.
    """
    shared = _shared_name(link, now[node])
    waiting = {name for name, told in now.items() for each in told.waiting_links if _shared_name(each, told) == shared}
    if node in waiting:
        return []
    return [name for name in now if name not in (node, *waiting)]


def _mtu_black_holes(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    """Report paths that drop large packets. Reports from both ends are merged if they use the same link name."""
    found: dict[tuple[str, str, int, int], list[str]] = {}
    for node, told in now.items():
        for link in told.all_links:
            for path in link.narrow:
                if node not in found.get((path.peer, link.name, path.lost, path.passes), ()):
                    found.setdefault((node, link.name, path.lost, path.passes), []).append(path.peer)
    for (node, name, lost, passes), peers in found.items():
        text = f"link {name} drops packets of {lost} bytes between {node} and {', '.join(peers)}"
        text += f" (an MTU of {passes} works)"
        advice = advise(f"Repair the network path, or set the MTU of the link's interfaces to {passes} on all nodes")
        has_one_name = all(any(link.name == name for link in each.all_links) for each in now.values())
        if now[node].ring is None and has_one_name and passes >= _IPV6_MTU_MIN and (device := name.split()[1:2]):
            instruction = "Repair the network path, or lower the MTU until the next reboot"
            advice = advise(instruction, "ip link set", *device, "mtu", str(passes), on=", ".join(now))
        yield Finding.of(WRONG, "machines.link-mtu", text, remedy=advice, node=node, facts={"id": name, "mtu": passes})


def _cut_off(silent: set[tuple[str, str]]) -> str:
    """If a link failure isolates exactly one node in both directions, return text that names it and the other nodes.

    Otherwise return an empty string.
    """
    if not silent or any((speaker, listener) not in silent for listener, speaker in silent):
        return ""
    common = [name for name in sorted({name for pair in silent for name in pair}) if all(name in p for p in silent)]
    if len(common) == 2:
        return " and ".join(common)
    return f"{common[0]} and the other nodes" if common else ""


def _disks(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    for node, told in now.items():
        if told.disk:
            text = f"{node} cannot save configuration changes to disk"
            advice = advise("Free some space or remount the disk writable. Check the disk usage", "df", _STATE, on=node)
            yield Finding.of(WRONG, "machines.disk", text, told.disk, remedy=advice, node=node)


def _clocks(now: dict[str, NodeSnapshot], took_ms: int) -> Iterator[Finding]:
    """Report clocks that differ from the majority. Without a majority, report the two that are furthest apart."""
    if not now:
        return
    clocks = sorted((told.clock_ms, node) for node, told in now.items())
    margin = CLOCKS_MS_MAX + took_ms
    if clocks[-1][0] - clocks[0][0] <= margin:
        return
    middle = clocks[len(clocks) // 2][0]
    wrong = [(clock, node) for clock, node in clocks if abs(clock - middle) > margin]
    if len(clocks) > 2 and len(wrong) * 2 < len(clocks):
        for clock, node in wrong:
            apart = human_duration(round(abs(clock - middle) / 1000))
            text = f"the clock of {node} is {apart} {'ahead' if clock > middle else 'behind'}"
            yield Finding.of(WRONG, "machines.clock", text, remedy=_install_ntp(node), node=node)
        return
    (first, behind), (last, ahead) = clocks[0], clocks[-1]
    text = f"the clocks of {behind} and {ahead} differ by {human_duration(round((last - first) / 1000))}"
    yield Finding.of(WRONG, "machines.clock", text, remedy=_install_ntp(f"{behind}, {ahead}"))


def _install_ntp(nodes: str) -> Remedy:
    return advise("Synchronize the time with NTP", this_family().install("chrony"), on=nodes)


def about_stalls(members: Sequence[NodeFiles]) -> Iterator[Finding]:
    """Report the longest recent stall of each node's heartbeat daemon.

    Skip a stall if deadtime has since been raised to at least twice the stall's duration.
    """
    for node, state in ((each.node, each.taken.now) for each in members if each.taken.now is not None):
        stall = next((each for each in state.stalls if state.clock_ms // 1000 - each.at < REMEMBERED_S), None)
        if stall is None or stall.duration_ms <= state.lost_after_ms // 2:
            continue
        advice = advise("Check the node for overload, swapping or a paused virtual machine")
        if stall.duration_ms < state.lost_after_ms:
            instruction = f"{advice.instruction}. If such stalls are expected, raise the deadtime, which slows failover"
            advice = advise(instruction, "crm cluster timing", "set", str(math.ceil(3 * stall.duration_ms / 1000)))
        yield Finding.of(
            RISK,
            "machines.stalled",
            f"{node} stalled for up to {stall.duration_ms} ms",
            f"a node is declared lost after {state.lost_after_ms} ms",
            remedy=advice,
            node=node,
            last=stall.at,
            facts={"duration_ms": stall.duration_ms, "deadtime_ms": state.lost_after_ms},
        )


def _daemon_restarts(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    for node, told in now.items():
        for death in told.deaths:
            ago = max(0, told.clock_ms // 1000 - death.at)
            if ago < REMEMBERED_S:
                text = (
                    f"{death.process} on {node} exited unexpectedly {human_duration(ago)} "
                    f"ago ({death.how}) and was restarted"
                )
                advice = advise("Read the node's log, and check whether memory ran out", "dmesg", on=node)
                facts = {"id": death.process}
                yield Finding.of(RISK, "machines.daemon-restarted", text, remedy=advice, node=node, facts=facts)


def refused_nodes(
    members: Sequence[NodeFiles], missing: Sequence[str], addresses_of: Callable[[str], Sequence[str]]
) -> dict[str, Finding]:
    """Return a finding for each duplicated node, and for each `missing` node whose packets the members reject.

    Host names are resolved only if packets are being rejected, because that can be slow during a network failure.
    """
    found = {finding.node: finding for finding in _denied_machines(members, missing)}
    if not any(member.taken.now is not None and member.taken.now.refused for member in members):
        return found
    for node in missing:
        known = addresses_of(node)
        why = {
            member.node: sender.reason
            for member in members
            if member.taken.now is not None
            for sender in member.taken.now.refused
            if sender.address in known and not sender.verdict
        }
        if why:
            text = f"node {node} is running, but {', '.join(why)} reject{'s' * (len(why) == 1)} its packets"
            # Assume that a majority has the correct key. Without a majority, either side may be wrong.
            if len(members) > len(missing):
                instruction = f"Copy {_AUTHKEYS} from {members[0].node} to {node}, then restart the cluster software"
                advice = advise(instruction, "heartbeat restart", on=node)
            else:
                instruction = f"Copy the correct {_AUTHKEYS} to the node with the wrong one, then restart that node"
                advice = advise(instruction, "heartbeat restart")
            cause = ", ".join(dict.fromkeys(why.values()))
            found[node] = Finding.of(WRONG, "nodes.refused", text, cause, remedy=advice, node=node)
    return found


def _denied_machines(members: Sequence[NodeFiles], missing: Sequence[str]) -> list[Finding]:
    """Return one finding for each machine that a member refuses as a copy, replacement or old state of a node."""
    senders: dict[str, RefusedSender] = {}
    # A node does not know its own address, so prefer the reports of its peers.
    for is_own in (True, False):
        for member in members:
            refused = member.taken.now.refused if member.taken.now is not None else ()
            reported = {each.node: each for each in refused if each.verdict and (each.node == member.node) == is_own}
            senders |= reported
    return [finding for each in senders.values() if (finding := _denial_finding(each, is_missing=each.node in missing))]


def _denial_finding(sender: RefusedSender, *, is_missing: bool) -> Finding | None:
    node, facts = sender.node, {"address": sender.address}
    if sender.verdict == "duplicate":
        advice = advise(
            f"Shut down the refused machine at {sender.address}. If it should be {node}, shut down the other machine "
            "instead, and then restart the cluster software on the refused one"
        )
        return Finding.of(WRONG, "nodes.duplicate", sender.reason, remedy=advice, node=node, facts=facts)
    if not is_missing or sender.verdict == "wait":
        return None
    if sender.verdict == "unfenced":
        instruction = "Wait for the fencing. If you have verified that the previous machine is powered off, confirm it"
        advice = advise(instruction, f"stonith_admin --confirm={node}")
    elif sender.verdict == "deadtime":
        advice = advise(f"Copy the timeouts in ha.cf from a member to {node}, and run 'heartbeat restart' on {node}")
    else:
        advice = advise(f"Wait for {node} to rejoin by itself. If it does not, check its log")
    text = f"node {node} is running, but is not admitted to the cluster"
    return Finding.of(WRONG, "nodes.refused", text, sender.reason, remedy=advice, node=node, facts=facts)


def _versions(now: dict[str, NodeSnapshot]) -> Iterator[Finding]:
    versions = {node: told.version for node, told in now.items()}
    if len(set(versions.values())) > 1:
        told = ", ".join(f"{node} runs version {version}" for node, version in versions.items())
        yield Finding.of(RISK, "machines.versions-differ", told, remedy=advise("Finish the rolling upgrade"))
