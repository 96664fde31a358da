"""Debian's Corosync as the engine of a lab: what ha.cf says of nodes and times becomes each node's corosync.conf.

`heartbeat start` starts it, as on a machine without systemd. Its files, shared memory and sockets are the node's own.
"""

import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from heartbeat.config import ha_cf_values
from heartbeat.config.engine import ENGINES
from heartbeat.config.ha_cf_directives import OF_THE_RING
from heartbeat.corosync.running import CONFIGURATION
from heartbeat.messages import Engine
from lab.namespaces.node import LabError, Node

ENGINE_VARIABLE = "PACEKEEPER_LAB_ENGINE"
"""The engine of each lab that is made without naming one."""
LOG = "/var/log/corosync-lab.log"
TOKEN_MS = 1000

_AUTHKEY = b"the key of the lab's Corosync\n" * 9


@dataclass(slots=True)
class CorosyncOptions:
    """What corosync.conf is to say; lines are without their section."""

    token_ms: int | None = None
    """None: the deadtime of ha.cf, or TOKEN_MS."""
    quorum: str | None = None
    """None: `two_node: 1` for two nodes."""
    totem: str = "crypto_cipher: aes256\ncrypto_hash: sha256"


def usual_engine() -> Engine:
    """Raises LabError."""
    word = os.environ.get(ENGINE_VARIABLE) or "heartbeat"
    for engine in ENGINES:
        if word == engine:
            return engine
    raise LabError(f"{ENGINE_VARIABLE}: {word!r} is no engine; expected {' or '.join(ENGINES)}")


def missing() -> str:
    """Why Corosync can't run here; empty when it can."""
    return "" if shutil.which("corosync", path="/usr/sbin") else "the command corosync (package corosync) is missing"


def lay(node: Node, ha_cf: str, nodes: Mapping[str, Node], options: CorosyncOptions) -> str:
    """Write Corosync's files for those of `nodes` that ha.cf names, or for all. Returns the ha.cf for them."""
    lines = [(line, line.split() or [""]) for line in ha_cf.splitlines()]
    named = [name for _, words in lines if words[0] == "node" for name in words[1:]]
    deadtime = next((ha_cf_values.duration(words[1], 1) for _, words in lines if words[0] == "deadtime"), TOKEN_MS)
    write_conf(node, corosync_conf(nodes, named or list(nodes), options.token_ms or deadtime, options))
    kept = [line for line, words in lines if words[0] not in (*OF_THE_RING, "engine")]
    return "\n".join(["engine corosync", *kept, ""])


def write_conf(node: Node, text: str) -> None:
    """With the key that all nodes have."""
    path = node.file(CONFIGURATION)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.with_name("authkey").write_bytes(_AUTHKEY)
    path.with_name("authkey").chmod(0o400)


def corosync_conf(nodes: Mapping[str, Node], names: Sequence[str], token_ms: int, options: CorosyncOptions) -> str:
    """A node's id is its place among `nodes`, from 1."""
    entries = (
        _section("node", f"name: {name}\nnodeid: {number}\nring0_addr: {node.address}")
        for number, (name, node) in enumerate(nodes.items(), 1)
        if name in names
    )
    quorum = options.quorum if options.quorum is not None else "two_node: 1" if len(names) == 2 else ""
    sections = {
        "totem": f"version: 2\ncluster_name: lab\ntoken: {token_ms}\ntoken_coefficient: 0\n{options.totem}",
        # That cgroup would be the machine's. And a ring that waits for a quorum device spins: in the real-time class
        # two of them leave no processor to anybody.
        "system": "move_to_root_cgroup: no\nsched_rr: no\npriority: max",
        "logging": f"to_logfile: yes\nlogfile: {LOG}\nto_syslog: no\ntimestamp: hires",
        "quorum": f"provider: corosync_votequorum\n{quorum}",
        "nodelist": "".join(entries),
    }
    return "".join(_section(name, lines) for name, lines in sections.items())


def _section(name: str, lines: str) -> str:
    return f"{name} {{\n" + "".join(f"    {line}\n" for line in lines.splitlines()) + "}\n"
