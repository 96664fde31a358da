"""The cluster summary that appears in the header of every page."""

from __future__ import annotations

from msgspec import Struct

from cib.configuration import cluster_options
from manage.frontend.cluster_snapshot import Snapshot
from manage.frontend.view_models.action_buttons import Choice, choices, for_cluster
from manage.frontend.view_models.health_findings import health
from manage.frontend.view_models.permitted_actions import why_not_configured
from manage.health.findings.health_finding import WRONG
from manage.state.status.model import UNKNOWN
from manage.state.status.pending_actions import describe_pending


class Overview(Struct, frozen=True):
    """A summary of the cluster's health, membership and quorum."""

    name: str
    """The `cluster-name` property. Empty if it is not set."""
    sentence: str
    level: str
    """The highest severity of any finding: wrong, risk or well."""
    answering: str
    """The node, file or report that supplied the data."""
    at: int
    """The time of the data in seconds since the epoch."""
    members: list[str]
    """The online nodes. This field, `missing` and `nodes` exclude remote and guest nodes."""
    missing: list[str]
    """The offline nodes."""
    nodes: int
    quorate: bool
    coordinator: str
    """The name of the DC. Empty if there is none."""
    version: str
    working: list[str]
    """Descriptions of the operations in progress."""
    writable: bool
    """Whether the viewer can make changes."""
    read_only: str
    """The reason why changes are not possible, if any."""
    choices: list[Choice]
    """The available cluster-wide actions."""
    urgent: list[str] = []
    """The problems that need an administrator's attention."""
    tone: str = ""
    """The display level, as in `Health.tone`."""
    is_part: bool = False
    """Whether an ACL may hide part of the cluster from the viewer."""
    not_configured: str = ""
    """The reason why the viewer cannot apply drafts, if any."""


def overview(snapshot: Snapshot) -> Overview:
    """Return the cluster summary. Raises Failure."""
    status = snapshot.brief_status
    found = health(snapshot)
    name = cluster_options(snapshot.reading.document).values.get("cluster-name", "")
    dc = status.summary.coordinator
    voters = [node for node in status.nodes if node.kind == "cluster"]
    members = [node.name for node in voters if node.online]
    if not status.nodes and snapshot.reading.cluster is not None:
        members = list(snapshot.reading.cluster.members)  # An ACL hides the nodes section.
    return Overview(
        name=name,
        sentence=found.sentence,
        level=found.level,
        answering=snapshot.reading.name,
        at=snapshot.at,
        members=members,
        missing=[node.name for node in voters if not node.online],
        nodes=len(voters) or len(members),
        quorate=dc.quorate,
        coordinator=dc.name,
        version="" if dc.version == UNKNOWN else dc.version,
        working=describe_pending(status, snapshot.at),
        writable=not snapshot.read_only,
        read_only=snapshot.read_only,
        choices=choices(snapshot, for_cluster(snapshot)),
        urgent=[each.text for each in found.findings if each.level == WRONG and not each.is_mending],
        tone=found.tone,
        is_part=snapshot.reading.part is not None,
        not_configured=why_not_configured(snapshot),
    )
