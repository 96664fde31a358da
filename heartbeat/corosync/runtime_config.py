"""Read the running Corosync's configuration from cmap (cmap_keys(7)) and check that Pacekeeper can use it."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from heartbeat.config import ha_cf_values
from heartbeat.config.corosync_conf import BadConf, Entry, Section
from heartbeat.corosync.events import RingNode, RingSettings
from heartbeat.corosync.library_bindings import (
    Cfg,
    Cmap,
    CorosyncError,
    LinkState,
    NotRunning,
    Value,
    call_with_timeout,
)
from heartbeat.corosync.quorum_settings import PROVIDER, read_quorum
from heartbeat.corosync.timeouts import Timeouts
from heartbeat.ip_addresses import canonical_address, parsed

CONFIGURATION = "/etc/corosync/corosync.conf"

_NODE_KEY = re.compile(r"nodelist\.node\.(\d+)\.(\w+)")
_LINK_KEY = re.compile(r"ring(\d)_addr")


class RingUnusable(ValueError):
    """This node cannot use Corosync's configuration. The message explains what to change."""

    def __init__(self, text: str, expected: str) -> None:
        super().__init__(f"{CONFIGURATION}: {text}; expected {expected}")


@dataclass(frozen=True, slots=True)
class Ring:
    """The settings, node addresses and encryption state of the running Corosync."""

    settings: RingSettings
    addresses: Mapping[int, Mapping[int, str]]
    """The addresses by node ID and link number."""
    is_encrypted: bool


def query_ring(name: str) -> Ring:
    """Connect to Corosync and read its active configuration, with a timeout."""

    def ask() -> Ring:
        with Cmap() as cmap, Cfg() as cfg:
            return read_ring(cmap, cfg, name)

    return call_with_timeout(ask)


def read_ring(cmap: Cmap, cfg: Cfg, name: str) -> Ring:
    """Read Corosync's active configuration for the local node `name`. Raises RingUnusable or CorosyncError."""
    keys: dict[str, Value] = {}
    for prefix in ("nodelist.", "totem.", "quorum.", "runtime.config.totem."):
        keys |= cmap.below(prefix)
    settings = settings_of(keys, cfg.local_node(), name)
    return Ring(settings, _addresses(keys, cfg, settings.node), is_encrypted(keys))


def _addresses(keys: Mapping[str, Value], cfg: Cfg, local: int) -> dict[int, dict[int, str]]:
    """Return the IP addresses by node and link, as Corosync resolved them. Only knet supports several links."""
    found: dict[int, dict[int, str]] = {}
    for entry in _entries(keys):
        node = int(entry["nodeid"])
        written = {int(ring[1]): str(value) for key, value in entry.items() if (ring := _LINK_KEY.fullmatch(key))}
        found[node] = {number: canonical_address(word) for number, word in written.items() if parsed(word) is not None}
        if written and (first := cfg.first_address(node)):
            found[node].setdefault(min(written), first)
    for node in found.keys() - {local}:
        for link in links_to(cfg, node)[1:]:
            for end, address in ((local, link.local), (node, link.remote)):
                if parsed(address) is not None:
                    found[end].setdefault(link.number, address)
    return found


def links_to(cfg: Cfg, node: int) -> tuple[LinkState, ...]:
    """Return the links to a node, or an empty tuple if the node has just been removed. Raises NotRunning."""
    try:
        return cfg.links_to(node)
    except NotRunning:
        raise
    except CorosyncError:
        return ()


def settings_of(keys: Mapping[str, Value], local: int, name: str) -> RingSettings:
    """Build the ring settings from cmap keys. `local` is this node's ID. Raises RingUnusable."""
    nodes = _usable_nodes(keys)
    own = next((node.name for node in nodes if node.id == local), None)
    if own != name:
        listed = (
            (f"Corosync identifies this node as {own}")
            if own
            else "this node is not in the running Corosync's nodelist"
        )
        raise RingUnusable(
            listed, f"the nodelist entry with nodeid {local} to contain 'name: {name}', this machine's node name"
        )
    token, consensus = (int(keys[f"runtime.config.totem.{time}"]) for time in ("token", "consensus"))
    try:
        quorum = read_quorum(_quorum_section(keys))
    except BadConf as error:
        raise RingUnusable(error.text, "the values that votequorum(5) describes") from None
    timeouts = Timeouts(token, consensus, quorum.device.sync_timeout_ms if quorum.device else 0)
    return RingSettings(local, nodes, token, consensus, timeouts.device_ms, timeouts.device_arbitrates(quorum))


def _quorum_section(keys: Mapping[str, Value]) -> Section:
    """Convert the running Corosync's `quorum.*` cmap keys into the structure that the corosync.conf parser returns."""
    root = Section("", 0)
    for path, value in keys.items():
        if path.startswith("quorum."):
            *names, key = path.split(".")
            section = root
            for name in names:
                section.sections.append(Section(name, 0))
                section = section.sections[-1]
            section.entries.append(Entry(key, str(value), 0))
    return root


def check_file(root: Section, name: str) -> None:
    """Check that corosync.conf enables votequorum and lists the node `name`. Raises RingUnusable."""
    keys: dict[str, Value] = {"quorum.provider": root.get("quorum.provider")}
    for place, node in enumerate(root.below("nodelist.node")):
        keys |= {f"nodelist.node.{place}.{entry.key}": entry.value for entry in node.entries}
    names = [_name(entry) for entry in _entries(keys)]
    _check_provider(keys)
    if name not in names:
        expected = (
            f"a nodelist entry that contains 'name: {name}', this machine's node name (listed nodes: "
            f"{', '.join(names) or 'none'})"
        )
        raise RingUnusable("this machine is not in nodelist", expected)


def _check_provider(keys: Mapping[str, Value]) -> None:
    if keys.get("quorum.provider") != PROVIDER:
        expected = f"'provider: {PROVIDER}' in the quorum section"
        raise RingUnusable("votequorum is not enabled, so a network partition would cause split brain", expected)


def _usable_nodes(keys: Mapping[str, Value]) -> tuple[RingNode, ...]:
    _check_provider(keys)
    nodes = tuple(map(_node, _entries(keys)))
    names = [node.name.lower() for node in nodes]
    if twice := [node.name for node in nodes if names.count(node.name.lower()) > 1]:
        raise RingUnusable(f"two nodes have the name {twice[0]}", "unique names in nodelist")
    return nodes


def is_encrypted(keys: Mapping[str, Value]) -> bool:
    """Return whether Corosync encrypts its traffic; see crypto_cipher and secauth in corosync.conf(5)."""
    cipher = keys.get("totem.crypto_cipher", "aes256" if keys.get("totem.secauth") == "on" else "none")
    return cipher != "none" and keys.get("totem.transport", "knet") == "knet"


def _entries(keys: Mapping[str, Value]) -> list[dict[str, Value]]:
    entries: dict[int, dict[str, Value]] = {}
    for key, value in keys.items():
        if found := _NODE_KEY.fullmatch(key):
            entries.setdefault(int(found[1]), {})[found[2]] = value
    return [entries[place] for place in sorted(entries)]


def _name(entry: Mapping[str, Value]) -> str:
    """Return a node's name. Like Pacemaker, fall back to the host name of its first link."""
    address = str(entry.get("ring0_addr", ""))
    return str(entry.get("name", address if parsed(address) is None else ""))


def _node(entry: Mapping[str, Value]) -> RingNode:
    name = _name(entry)
    if "nodeid" not in entry:
        raise RingUnusable(f"the node {name or entry.get('ring0_addr')!s} has no nodeid", "a nodeid for each node")
    number = int(entry["nodeid"])
    if not name:
        raise RingUnusable(
            f"the node {number} has no name",
            "a 'name:' line in the node's nodelist entry, set to the output of `uname -n` on that node",
        )
    try:
        return RingNode(number, ha_cf_values.node_name(name))
    except ha_cf_values.BadValue as error:
        raise RingUnusable(f"node {number} has the invalid name {name!r}", error.expected) from None
