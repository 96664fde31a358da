"""What must be right between a new machine and a cluster, as findings. Pure: what was asked and measured comes in."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from heartbeat.addresses import is_ipv6, is_link_local
from heartbeat.config.ha_cf_values import BadValue, node_name
from heartbeat.config.key_compatibility import ADVICE, key_conflicts
from heartbeat.file_changes import FilesTaken
from host.joining.messages import Finding, Heard, LinkOffer, Machine
from ipc.distribution import this_family
from manage.ground.durations import in_words

CLOCKS_MS_MAX = 2000
"""Further apart, a reader of two logs is misled, and failures expire when they should not."""


def about_name(name: str) -> Iterator[Finding]:
    """A name that no node can have."""
    rename = "hostnamectl set-hostname NAME"
    if name.partition(".")[0] in ("localhost", "(none)", ""):
        yield Finding(f"this machine is called '{name}', which every machine calls itself", rename)
        return
    try:
        node_name(name)
    except BadValue as error:
        yield Finding(f"this machine is called '{name}'; expected {error.expected}", rename)


def about_resolving(where: str, name: str, found: Sequence[str], own: Sequence[str]) -> Iterator[Finding]:
    """What a node's name leads to on another one. `own`: the addresses that the node has.

    Of a family in which it has none, or only link-local ones, nothing is known.
    """
    lasting = [address for address in own if not is_link_local(address)]
    found = [address for address in found if is_ipv6(address) in map(is_ipv6, lasting)]
    if found and not set(found) & set(own):
        text = f"on {where} the name {name} leads to {', '.join(found)}, and that is not {name}"
        yield Finding(text, f"put '{lasting[0]} {name}' into /etc/hosts on {where}")


def about_versions(new: Machine, old: Machine) -> Iterator[Finding]:
    """Two versions form one cluster, but only for the time of an upgrade."""
    if new.version != old.version:
        text = f"{new.name} has version {new.version}, {old.name} has {old.version}: they work together"
        yield Finding(text, "install the newer one on both when there is time", refuses=False)


def about_clocks(new: Machine, old: Machine, travelled_ms: int) -> Iterator[Finding]:
    """`travelled_ms`: how long question and answer were on their way; so much the difference may be wrong."""
    apart = abs(new.clock_ms + travelled_ms // 2 - old.clock_ms)
    if apart - travelled_ms > CLOCKS_MS_MAX:
        text = f"the clocks of {new.name} and {old.name} differ by {in_words(round(apart / 1000))}"
        yield Finding(text, f"have both set by the network: {this_family().install('chrony')}")


def about_pending_edits(inviting: str, trials: Mapping[str, FilesTaken]) -> Iterator[Finding]:
    """Report edits on the inviting node that the members do not use. The new node would start with those files."""
    if conflict := key_conflicts(trials).get(inviting):
        yield Finding(conflict, ADVICE)
    for setting in trials[inviting].settings:
        if setting.in_file != setting.in_force:
            text = f"ha.cf on {inviting} has {setting.name} {setting.in_file}, but {setting.in_force} is in effect"
            yield Finding(text, "undo the edit, or apply it on all nodes first")


def about_paths(
    new: str,
    old: str,
    links: Sequence[LinkOffer],
    at_new: Sequence[Heard],
    at_old: Sequence[Heard],
    mtus: Sequence[int],
) -> Iterator[Finding]:
    """What did not get through. `mtus`: of the new machine's interfaces."""
    for link, here, there, mtu in zip(links, at_new, at_old, mtus, strict=True):
        place = f"{link.kind} {link.device} of {old} ({link.address})"
        opened = f"UDP and TCP port {link.port}" if link.port == link.stream_port else f"UDP port {link.port}"
        way_out = f"open {opened} in the firewalls of both"
        if not here.small and not there.small:
            yield Finding(f"no datagram gets through between {new} and {old} on UDP port {link.port}, {place}", way_out)
            continue
        for heard, sender, receiver, size in ((here, old, new, link.mtu), (there, new, old, mtu)):
            if not heard.small:
                text = f"datagrams from {sender} do not reach {receiver} on UDP port {link.port}, {place}"
                yield Finding(text, f"open UDP port {link.port} in the firewall of {receiver}")
            elif not heard.whole:
                text = f"packets of {size} bytes, the MTU of {sender}, do not reach {receiver}: {place}"
                yield Finding(text, "give both interfaces the MTU that the network between them carries")
        for heard, sender, receiver in ((here, new, old), (there, old, new)):
            if not heard.stream:
                text = f"{sender} can't connect to TCP port {link.stream_port} of {receiver}, {place}"
                yield Finding(text, f"open TCP port {link.stream_port} in the firewall of {receiver}")


def same_but_for_case(known: Sequence[str], name: str) -> str:
    """A known node whose name differs in upper and lower case alone; empty where there is none."""
    return next((each for each in known if each != name and each.lower() == name.lower()), "")
