"""Match the nodes in a cluster.conf to cluster nodes, and report on its quorum and network settings."""

from __future__ import annotations

from collections.abc import Sequence

from manage.importers.cman.xml_elements import Tag, by_name
from manage.importers.proposal import NotImported, Verdict
from manage.importers.proposal_builder import ProposalBuilder


def node_names(cluster: Tag, members: Sequence[str]) -> dict[str, str]:
    """Map each node name in cluster.conf, in lower case, to the node's name in this cluster. Raises NotImported.

    The file may list nodes that have not been migrated to this cluster yet, but only if it also lists every current
    member.
    """
    tags = by_name(cluster.below("clusternodes", "clusternode"))
    for name, tag in tags.items():
        if not all(letter.isalnum() or letter in "._-" for letter in name):
            raise tag.error(f'name="{name}": expected a host name')
    whole = {member.lower(): member for member in members}
    short = {_short(member): member for member in members}
    is_clear = len(short) == len(members) and len({_short(name) for name in tags}) == len(tags)
    found = {name: whole.get(name) or (short.get(_short(name), "") if is_clear else "") for name in tags}
    strangers = [member for member in members if member not in found.values()]
    if strangers and (missing := [tags[name] for name in tags if not found[name]]):
        advice = (
            f"if this node is now called {' or '.join(strangers)}, change its name here and in the failover domains"
        )
        raise NotImported(*((tag.place, f"the cluster has no node '{tag.text('name')}': {advice}") for tag in missing))
    shorten = is_clear and any(member and "." not in member and "." in name for name, member in found.items())
    return {name: found[name] or (_short(name) if shorten else tag.needed("name")) for name, tag in tags.items()}


def _short(name: str) -> str:
    return name.lower().partition(".")[0]


def note_membership(cluster: Tag, nodes: dict[str, str], members: Sequence[str], builder: ProposalBuilder) -> None:
    """Add notes about cman's membership settings to the import preview.

    These settings have no equivalent in the CIB.
    """
    cluster.mark_handled("name", "alias", "config_version")
    for tag in cluster.below("clusternodes", "clusternode"):
        here = nodes[tag.needed("name").lower()]
        tag.mark_handled("nodeid", *(["votes"] if tag.values.get("votes") == "1" else []))
        if members and here not in members:
            builder.note(
                Verdict.TO_DO,
                tag.place,
                f"{here} is not a cluster node yet and must join under this name: run 'crm cluster add {here}'",
            )
        for other in tag.below("altname"):
            other.mark_handled()
            builder.note(Verdict.TO_DO, other.place, "add a second link to ha.cf to replace the redundant ring")
    for tag in cluster.below("cman"):
        expected = tag.number("expected_votes")
        if tag.flag("two_node"):
            builder.note(
                Verdict.SAME, tag.place, "in a two-node cluster, one node continues alone after it has fenced the other"
            )
        elif 0 < expected < len(nodes):
            builder.note(
                Verdict.DIFFERS,
                tag.place,
                "expected_votes is ignored: the cluster needs a majority of its nodes, even at startup",
            )
    for tag in cluster.below("totem"):
        if token_ms := tag.number("token"):
            text = (
                f"the token timeout was {token_ms / 1000:g} s. Check its equivalent, deadtime in ha.cf: run "
                "'crm cluster timing'"
            )
            builder.note(Verdict.TO_DO, tag.place, text)
