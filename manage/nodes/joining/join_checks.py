"""The preflight checks for adding a machine to a cluster. They evaluate collected data and perform no I/O."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from cib.checking.bundle_storage import bundles_with_spare_host
from cib.document import Document
from heartbeat.config.ha_cf_values import BadValue, node_name
from heartbeat.config.key_compatibility import ADVICE, key_conflicts
from heartbeat.file_changes import ReloadResult
from heartbeat.ip_addresses import is_ipv6, is_link_local
from ipc.system.linux_distribution import this_family
from ipc.version import is_unsupported
from manage.common.durations import human_duration
from manage.nodes.joining.messages import Finding, Heard, LinkOffer, Machine

CLOCKS_MS_MAX = 2000
"""The maximum clock difference. A larger one makes logs hard to correlate and can expire failures too early."""


def about_name(name: str) -> Iterator[Finding]:
    """Report a host name that is not a valid node name."""
    rename = "run 'hostnamectl set-hostname NAME' with a unique, valid name"
    if name.partition(".")[0] in ("localhost", "(none)", ""):
        yield Finding(f"the host name '{name}' is not unique and cannot be a node name", rename)
        return
    try:
        node_name(name)
    except BadValue as error:
        yield Finding(f"the host name '{name}' is not a valid node name; expected {error.expected}", rename)


def about_resolving(where: str, name: str, found: Sequence[str], own: Sequence[str]) -> Iterator[Finding]:
    """Report a node name that resolves to the wrong machine.

    `found` holds the addresses to which `name` resolves on the node `where`, and `own` holds the named node's real
    addresses. An address family is ignored if `own` has no address in it, or only link-local ones.
    """
    lasting = [address for address in own if not is_link_local(address)]
    found = [address for address in found if is_ipv6(address) in map(is_ipv6, lasting)]
    if found and not set(found) & set(own):
        text = f"on {where}, the name {name} resolves to {', '.join(found)}, which does not belong to {name}"
        yield Finding(text, f"add '{lasting[0]} {name}' to /etc/hosts on {where}, and remove any wrong entry")


def about_versions(new: Machine, old: Machine) -> Iterator[Finding]:
    """Warn if the joining node runs another version than the inviting node, and refuse a release before 1.2.

    Supported versions work together, but should be mixed only during a rolling upgrade.
    """
    if is_unsupported(old.version):
        text = f"{old.name} runs version {old.version}, with which version {new.version} cannot form a cluster"
        yield Finding(text, "upgrade the cluster to 1.2 first; see 'crm help manual upgrade'")
    elif new.version != old.version:
        text = f"{new.name} runs version {new.version}, but {old.name} runs {old.version} (the versions are compatible)"
        yield Finding(text, "upgrade the older node when convenient; see 'crm help manual upgrade'", refuses=False)


def about_clocks(new: Machine, old: Machine, travelled_ms: int) -> Iterator[Finding]:
    """Report a difference between the clocks of the joining node and the inviting node.

    `travelled_ms` is the network round-trip time, which limits the accuracy of the comparison.
    """
    apart = abs(new.clock_ms + travelled_ms // 2 - old.clock_ms)
    if apart - travelled_ms > CLOCKS_MS_MAX:
        text = f"the clocks of {new.name} and {old.name} differ by {human_duration(round(apart / 1000))}"
        yield Finding(
            text, f"run '{this_family().install('chrony')}' on both machines to synchronise their clocks with NTP"
        )


def about_pending_edits(inviting: str, trials: Mapping[str, ReloadResult]) -> Iterator[Finding]:
    """Report edits to the inviting node's configuration files that the running members have not applied.

    The new node would start with the edited files.
    """
    if conflict := key_conflicts(trials).get(inviting):
        yield Finding(conflict, ADVICE)
    for setting in trials[inviting].settings:
        if setting.in_file != setting.in_force:
            text = f"ha.cf on {inviting} sets {setting.name} to {setting.in_file}, but {setting.in_force} is in effect"
            yield Finding(text, "undo the edit to ha.cf, or apply it on all nodes first")


def about_bundles(document: Document, name: str) -> Iterator[Finding]:
    """Report the promotable bundles whose replicas could move to the new node, and start there without their data."""
    for identifier in bundles_with_spare_host(document, name):
        yield Finding(
            f"a replica of the bundle {identifier} could move to {name}, and be promoted there without its data",
            f"increase the bundle's 'replicas', or run 'crm configure location {identifier}-not-on-{name} "
            f"{identifier} -inf: {name}' on a member",
        )


def about_paths(
    new: str,
    old: str,
    links: Sequence[LinkOffer],
    at_new: Sequence[Heard],
    at_old: Sequence[Heard],
    mtus: Sequence[int],
) -> Iterator[Finding]:
    """Report the UDP, TCP and MTU problems that the link test found. `mtus` are the new machine's interface MTUs."""
    for link, here, there, mtu in zip(links, at_new, at_old, mtus, strict=True):
        place = f"{link.kind} {link.device} of {old} ({link.address})"
        opened = f"UDP and TCP port {link.port}" if link.port == link.stream_port else f"UDP port {link.port}"
        way_out = f"open {opened} in the firewalls of both machines"
        if not here.small and not there.small:
            yield Finding(f"no packets get through between {new} and {old} on UDP port {link.port}, {place}", way_out)
            continue
        for heard, sender, receiver, size in ((here, old, new, link.mtu), (there, new, old, mtu)):
            if not heard.small:
                text = f"packets from {sender} do not reach {receiver} on UDP port {link.port}, {place}"
                yield Finding(text, f"open UDP port {link.port} in the firewall of {receiver}")
            elif not heard.whole:
                text = f"packets of {size} bytes, the MTU of {sender}, do not reach {receiver}: {place}"
                yield Finding(
                    text,
                    "run 'ip link set DEVICE mtu SIZE' on both machines, with the MTU that the network "
                    "between them supports",
                )
        for heard, sender, receiver in ((here, new, old), (there, old, new)):
            if not heard.stream:
                text = f"{sender} cannot connect to TCP port {link.stream_port} of {receiver}, {place}"
                yield Finding(text, f"open TCP port {link.stream_port} in the firewall of {receiver}")


def same_but_for_case(known: Sequence[str], name: str) -> str:
    """Return the known name that differs from `name` only in case, or an empty string."""
    return next((each for each in known if each != name and each.lower() == name.lower()), "")
