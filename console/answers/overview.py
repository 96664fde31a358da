"""The head of every page: which cluster, how it is, who says so, and of when that is."""

from __future__ import annotations

from msgspec import Struct

from cib.configuration import cluster_options
from console.answers.buttons import Choice, choices, for_cluster
from console.answers.findings import health
from console.answers.permitted_orders import why_not_configured
from console.picture import Picture
from manage.status.current_work import sentences
from manage.status.finding import WRONG
from manage.status.model import UNKNOWN


class Overview(Struct, frozen=True):
    """The cluster at a glance."""

    name: str
    """As cluster-name says it; empty: it has none."""
    sentence: str
    level: str
    """wrong, risk or well."""
    answering: str
    """What this was read from."""
    at: int
    """Of which time it is, in seconds since the epoch."""
    members: list[str]
    """The nodes that are there. Here and in the next two, remote and guest nodes do not count."""
    missing: list[str]
    """The nodes that are not."""
    nodes: int
    quorate: bool
    coordinator: str
    """Empty: none."""
    version: str
    working: list[str]
    """What the cluster is at, in sentences."""
    writable: bool
    """Whether anything can be changed from here."""
    read_only: str
    """Why not, as a clause."""
    choices: list[Choice]
    """What can be done with the whole cluster."""
    urgent: list[str] = []
    """What needs somebody now, a sentence for each."""
    tone: str = ""
    """See `Health`."""
    is_part: bool = False
    """An access list may hide something from whoever looks."""
    not_configured: str = ""
    """Why he could apply no draft, as a clause; empty: he may try."""


def overview(picture: Picture) -> Overview:
    """The cluster at a glance. Raises Failure."""
    status = picture.glance
    found = health(picture)
    name = cluster_options(picture.reading.document).values.get("cluster-name", "")
    dc = status.summary.coordinator
    voters = [node for node in status.nodes if node.kind == "cluster"]
    members = [node.name for node in voters if node.online]
    if not status.nodes and picture.reading.cluster is not None:
        members = list(picture.reading.cluster.members)  # an access list hides the nodes
    return Overview(
        name=name,
        sentence=found.sentence,
        level=found.level,
        answering=picture.reading.name,
        at=picture.at,
        members=members,
        missing=[node.name for node in voters if not node.online],
        nodes=len(voters) or len(members),
        quorate=dc.quorate,
        coordinator=dc.name,
        version="" if dc.version == UNKNOWN else dc.version,
        working=sentences(status, picture.at),
        writable=not picture.read_only,
        read_only=picture.read_only,
        choices=choices(picture, for_cluster(picture)),
        urgent=[each.text for each in found.findings if each.level == WRONG and not each.is_mending],
        tone=found.tone,
        is_part=picture.reading.part is not None,
        not_configured=why_not_configured(picture),
    )
