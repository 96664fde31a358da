"""The answer that a node sends when it has been asked to inspect itself."""

from __future__ import annotations

import msgspec

from manage.health.failover_readiness.node_facts import NodeFacts
from manage.health.findings.health_finding import Finding

CANNOT_START = "surroundings.cannot-start"
"""The code of the finding that the node would not rejoin the cluster after a reboot."""


class Observation(msgspec.Struct, frozen=True):
    """One result of running health checks on a node.

    The finding's text contains the placeholder `{}`, which is later replaced by the names of all nodes that have the
    same finding.
    """

    finding: Finding | None = None
    names: dict[str, str] = {}
    """The address that the node's /etc/hosts gives for each other node."""
    own: tuple[str, ...] = ()
    """The addresses that the node has."""
    failover: NodeFacts | None = None
    """A part of the results of the failover checks."""
    version: str = ""
    """The version that the node runs, sent with `own`."""
