"""The entry point for importing a cman cluster.conf."""

from __future__ import annotations

import re
from collections.abc import Sequence

from cib.errors import ParseError
from cib.tree.xml import parse
from manage.actions.run_on_nodes import is_local_node
from manage.common.text_files import is_xml
from manage.configuration.working_copy import WorkingCopy
from manage.importers.cman.fencing import convert_fencing, sbd_devices
from manage.importers.cman.membership import node_names, note_membership
from manage.importers.cman.quorum_disk import convert_quorum_disk
from manage.importers.cman.services import convert_services
from manage.importers.cman.xml_elements import Tag, new_builder
from manage.importers.proposal import NotImported, Place, Proposal, Source

_MOST_BYTES = 1024 * 1024


def recognises(data: bytes) -> bool:
    """Return whether the data is XML with a `<cluster>` element, in UTF-8 or UTF-16."""
    return is_xml(data) and re.search(rb"<cluster[\s/>]", data.replace(b"\0", b"")) is not None


def propose(sources: Sequence[Source], copy: WorkingCopy) -> Proposal:
    """Convert a cluster.conf to an import proposal. Raises NotImported."""
    cluster = _read(sources)
    members = copy.member_names()
    nodes = node_names(cluster, members)
    # Preflight checks run only on this node, because other nodes may be down during the migration.
    builder = new_builder([*copy.node_names(), *nodes.values()], filter(is_local_node, members))
    note_membership(cluster, nodes, members, builder)
    is_fenced = convert_fencing(cluster, nodes, copy, builder)
    services: list[str] = []
    for manager in cluster.below("rm"):
        if manager.flag("disabled"):
            raise manager.error("rgmanager is disabled in this file, so its services were not in use")
        services += convert_services(manager, nodes, is_fenced, copy, builder)
    for tag in cluster.below("quorumd"):
        convert_quorum_disk(tag, len(nodes), services, bool(sbd_devices(copy)), builder)
    if not builder.lines:
        raise cluster.error(
            "there is no <service>, <vm> or fence device to import. To add nodes, use 'crm cluster join'"
        )
    builder.remarks += cluster.unconverted()
    return builder.proposal()


def _read(sources: Sequence[Source]) -> Tag:
    first = sources[0]
    for other in sources:
        if other.data != first.data:
            text = f"the file differs from {first.name}: import only the cluster.conf with the highest config_version"
            raise NotImported((Place(other.name), text))
    try:
        cluster = Tag(parse(first.data, first.name, _MOST_BYTES), first.name)
    except ParseError as error:
        problem = error.problem.replace("CIB", "cluster.conf")
        if "entity" in problem.lower():  # libxml2 would quote the following text, which is often part of a password.
            problem = "an '&' has to be written as '&amp;'"
        raise NotImported((Place(first.name, error.line), problem)) from None
    if cluster.name != "cluster":
        raise cluster.error("expected <cluster> as the outermost element")
    return cluster
