"""Presents a node's links and votes in the form that Corosync's tools report them."""

from __future__ import annotations

from msgspec import Struct

from heartbeat.messages import Quorum, Status
from manage.nodes.joining.host_facts import interfaces


class Ring(Struct, frozen=True):
    """The combined state of the links on one network interface."""

    address: str
    silent: list[str]
    """The other members from which no heartbeats arrive on this interface."""
    addresses: dict[str, str]
    """The addresses of this node and of every peer that has been seen on this interface."""


def rings(status: Status) -> list[Ring]:
    """Return the link state of each local interface, in the order of ha.cf."""
    others = [name for name in (status.view.names if status.view else ()) if name != status.node]
    heard: dict[str, set[str]] = {}
    known: dict[str, dict[str, str]] = {}
    for link in status.links:
        kind, device, *_ = link.name.split()
        if not kind.startswith("ping"):  # The name of a Corosync link has an address instead of an interface.
            heard.setdefault(device, set()).update(link.peers_heard)
            known[device] = {name: address for name, address in link.addresses if address} | known.get(device, {})
    for waiting in status.waiting_links:
        if waiting.device:
            heard.setdefault(waiting.device, set())
            known.setdefault(waiting.device, {})
    addresses = {each.device: each.address for each in reversed(list(interfaces()))}  # the first address wins
    return [
        Ring(addresses.get(device, device), [name for name in others if name not in peers], known[device])
        for device, peers in heard.items()
    ]


def votes_needed(quorum: Quorum) -> int:
    """Return the number of votes required for quorum."""
    return 1 if quorum.basis == "two_node" else quorum.expected // 2 + 1
