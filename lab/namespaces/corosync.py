"""Configures Debian's Corosync on lab nodes, with the corosync.conf that `crm cluster init` and `join` write.

`heartbeat start` starts Corosync, as on a machine without systemd. Each node has its own files, shared memory and
sockets.
"""

import os
import shutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from heartbeat.config import ha_cf_values
from heartbeat.config.cluster_stack import ENGINES
from heartbeat.config.corosync_conf import parse, with_value, without_value
from heartbeat.config.ha_cf_directives import IGNORED_WITH_COROSYNC
from heartbeat.corosync.runtime_config import CONFIGURATION
from heartbeat.corosync.timeouts import with_token
from heartbeat.messages import Engine
from lab.namespaces.node import LabError, Node
from manage.stack.corosync import node_list

ENGINE_VARIABLE = "PACEKEEPER_LAB_ENGINE"
"""The environment variable that selects the default cluster stack of a lab."""
LOG = "/var/log/corosync-lab.log"
OVERRIDES = {
    # The root cgroup belongs to the machine that runs the lab.
    "system.move_to_root_cgroup": "no",
    # A ring that waits for a quorum device spins. With real-time scheduling, two nodes would starve the machine.
    "system.sched_rr": "no",
    # Replaces real-time scheduling, so that busy tests do not make Corosync lose its token.
    "system.priority": "max",
    # Lab nodes have no syslog daemon.
    "logging.to_syslog": "no",
    # Failed tests print this log, which must not depend on a directory of the distribution.
    "logging.to_logfile": "yes",
    "logging.logfile": LOG,
}
"""How every lab differs from a real cluster. Individual tests override only these further values:

- `totem.token`, through `deadtime` in their ha.cf or `CorosyncOptions`. A test that runs on both engines pauses nodes
  for times that are relative to its deadtime.
- `FAST_DEVICE`, and the settings that are the subject of the test.
"""
FAST_DEVICE = "timeout: 3000\nsync_timeout: 9000"
"""For the two-node failure table, whose many rows would each wait up to 30 s for the quorum device."""

_AUTHKEY = b"the key of the lab's Corosync\n" * 9


@dataclass(slots=True)
class CorosyncOptions:
    """Settings for a lab's corosync.conf. `quorum` and `totem` contain lines for the sections of those names."""

    token_ms: int | None = None
    """The token timeout. None selects the deadtime in ha.cf, or the default if ha.cf has none."""
    quorum: str | None = None
    """The lines of the quorum section. None selects `two_node: 1` in a two-node cluster."""
    totem: str = ""


def usual_engine() -> Engine:
    """Return the cluster stack that the environment selects. Raises LabError if the name is unknown."""
    word = os.environ.get(ENGINE_VARIABLE) or "heartbeat"
    for engine in ENGINES:
        if word == engine:
            return engine
    raise LabError(f"{ENGINE_VARIABLE}: unknown cluster stack {word!r}; expected {' or '.join(ENGINES)}")


def missing() -> str:
    """Return the reason why Corosync cannot run on this host, or an empty string if it can."""
    return "" if shutil.which("corosync", path="/usr/sbin") else "the command corosync (package corosync) is missing"


def write_files(node: Node, ha_cf: str, nodes: Mapping[str, Node], options: CorosyncOptions) -> str:
    """Write a node's Corosync files and return `ha_cf` adapted to Corosync.

    The node list contains the nodes that ha.cf names, or all of `nodes` if it names none.
    """
    lines = [(line, line.split() or [""]) for line in ha_cf.splitlines()]
    named = [name for _, words in lines if words[0] == "node" for name in words[1:]]
    deadtime = next((ha_cf_values.duration(words[1], 1) for _, words in lines if words[0] == "deadtime"), None)
    write_conf(node, corosync_conf(nodes, named or list(nodes), options.token_ms or deadtime, options))
    kept = [line for line, words in lines if words[0] not in (*IGNORED_WITH_COROSYNC, "engine")]
    return "\n".join(["engine corosync", *kept, ""])


def write_conf(node: Node, text: str) -> None:
    """Write a node's corosync.conf and the authentication key that all lab nodes share."""
    path = node.file(CONFIGURATION)
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.with_name("authkey").write_bytes(_AUTHKEY)
    path.with_name("authkey").chmod(0o400)


def corosync_conf(
    nodes: Mapping[str, Node], names: Sequence[str], token_ms: int | None, options: CorosyncOptions
) -> str:
    """Return a corosync.conf for the nodes in `names`. A node's id is its position in `nodes`, starting at 1."""
    (first_id, first), *others = ((number, name) for number, name in enumerate(nodes, 1) if name in names)
    text = node_list.new_conf("lab", first, [nodes[first].address])
    text = with_value(text, "nodelist.node.nodeid", str(first_id))
    for number, name in others:
        text = node_list.with_node(text, name, {0: nodes[name].address}, number)
    if options.quorum is not None:
        text = without_value(text, "quorum.two_node")
    chosen = parse(f"totem {{\n{options.totem}\n}}\nquorum {{\n{options.quorum or ''}\n}}\n")
    for path, value in (*OVERRIDES.items(), *chosen.paths()):
        text = with_value(text, path, value)
    return with_token(text, token_ms) if token_ms else text
