"""corosync.conf, as far as another messaging layer needs it. Source: corosync.conf(5)."""

from __future__ import annotations

from collections.abc import Iterator

from msgspec import Struct

from heartbeat.config.corosync_conf import BadConf, Section, parse
from ipc import exit_codes
from manage.ground.failure import Failure

TOKEN_MS_DEFAULT = 3000
LINKS_MAX = 8
KEY_FILE_DEFAULT = "/etc/corosync/authkey"


class CorosyncNode(Struct, frozen=True):
    """An entry of the node list."""

    id: str
    name: str
    """Empty where the file has none."""
    addresses: tuple[str, ...]
    """One for each link, in the order of the links; names are possible."""


class Corosync(Struct, frozen=True):
    """A cluster of Corosync."""

    cluster_name: str
    token_ms: int
    nodes: tuple[CorosyncNode, ...]
    quorum_device: str
    """Its model; empty: none."""
    key_file: str
    of_votes: tuple[str, ...] = ()
    """The settings that count votes in another way than one for each node."""
    only_ipv6: bool = False
    """`ip_version: ipv6`: the IPv4 addresses of names are not meant."""
    wait_for_all: str = ""
    """Empty: as `two_node` has it."""


def read_corosync_conf(text: str, source: str) -> Corosync:
    """Read the file; `source` names it in errors. Raises Failure."""
    try:
        root = parse(text)
    except BadConf as error:
        raise Failure(exit_codes.CONFIG, error.at(source)) from None
    nodes = []
    for section in root.below("nodelist.node"):
        keys = (f"ring{number}_addr" for number in range(LINKS_MAX))
        addresses = tuple(section.get(key) for key in keys if section.all(key))
        if not addresses:
            raise _wrong(source, section.line, "a node without ring0_addr: expected its address")
        nodes.append(CorosyncNode(section.get("nodeid"), section.get("name"), addresses))
    if not nodes:
        raise Failure(exit_codes.CONFIG, f"{source}: there is no nodelist, so the nodes of the cluster are not known")
    token = root.get("totem.token", str(TOKEN_MS_DEFAULT))
    if not token.isdecimal():
        raise Failure(exit_codes.CONFIG, f"{source}: totem token '{token}': expected milliseconds")
    return Corosync(
        cluster_name=root.get("totem.cluster_name", "cluster"),
        token_ms=int(token),
        nodes=tuple(nodes),
        quorum_device=next((device.get("model", "?") for device in root.below("quorum.device")), ""),
        key_file=root.get("totem.keyfile", KEY_FILE_DEFAULT),
        of_votes=tuple(dict.fromkeys(_of_votes(root))),
        only_ipv6=root.get("totem.ip_version") == "ipv6",
        wait_for_all=root.get("quorum.wait_for_all"),
    )


def _of_votes(root: Section) -> Iterator[str]:
    yield from (name for name in ("last_man_standing", "auto_tie_breaker") if root.get(f"quorum.{name}", "0") != "0")
    yield from ("quorum_votes" for node in root.below("nodelist.node") if node.get("quorum_votes", "1") != "1")


def _wrong(source: str, line: int, text: str) -> Failure:
    return Failure(exit_codes.CONFIG, f"{source}:{line}: {text}")
