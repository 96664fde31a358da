"""The entry point for importing a cman cluster.conf."""

from __future__ import annotations

import re
from collections.abc import Sequence

from msgspec.structs import replace

from cib.errors import ParseError
from cib.tree.xml import parse
from manage.common.text_files import is_xml
from manage.configuration.editing.working_copy import WorkingCopy
from manage.importers.cman.fencing import convert_fencing, sbd_devices
from manage.importers.cman.membership import node_names, note_membership
from manage.importers.cman.quorum_disk import convert_quorum_disk
from manage.importers.cman.services import convert_services
from manage.importers.cman.xml_elements import Tag, new_builder
from manage.importers.proposal import MigratedService, NotImported, Place, Proposal, Source
from manage.nodes.remote_execution.run_on_nodes import is_local_node

_MOST_BYTES = 1024 * 1024
_WANTED_FILES = {"cluster": "the cluster.conf with the highest config_version", "clustat": "clustat's latest output"}


def recognises(data: bytes) -> bool:
    """Return whether the data is XML with a `<cluster>` or `<clustat>` element, in UTF-8 or UTF-16."""
    return is_xml(data) and re.search(rb"<clust(er|at)[\s/>]", data.replace(b"\0", b"")) is not None


def propose(sources: Sequence[Source], copy: WorkingCopy) -> Proposal:
    """Convert a cluster.conf, and optionally the output of `clustat -x`, to an import proposal. Raises NotImported."""
    cluster, clustat = _read(sources)
    members = copy.member_names()
    nodes = node_names(cluster, members)
    # Preflight checks run only on this node, because other nodes may be down during the migration.
    builder = new_builder([*copy.node_names(), *nodes.values()], filter(is_local_node, members))
    note_membership(cluster, nodes, members, builder)
    is_fenced = convert_fencing(cluster, nodes, copy, builder)
    services: list[str] = []
    migrated: list[MigratedService] = []
    for manager in cluster.below("rm"):
        if manager.flag("disabled"):
            raise manager.error("rgmanager is disabled in this file, so its services were not in use")
        ids, starting = convert_services(manager, clustat, nodes, is_fenced, copy, builder)
        services += ids
        migrated += starting
    for tag in cluster.below("quorumd"):
        convert_quorum_disk(tag, len(nodes), services, bool(sbd_devices(copy)), builder)
    if not builder.lines:
        raise cluster.error(
            "there is no <service>, <vm> or fence device to import. To add nodes, use 'crm cluster join'"
        )
    builder.remarks += cluster.unconverted()
    return replace(builder.proposal(), services=tuple(migrated))


def _read(sources: Sequence[Source]) -> tuple[Tag, Tag | None]:
    """Return the root elements of cluster.conf and of clustat's output."""
    roots: dict[str, Tag] = {}
    for source in {source.data: source for source in sources}.values():
        root = _parse(source)
        if root.name not in _WANTED_FILES:
            raise root.error("expected <cluster> as the outermost element")
        if (first := roots.setdefault(root.name, root)) is not root:
            text = f"the file differs from {first.place.file}: import only {_WANTED_FILES[root.name]}"
            raise NotImported((Place(source.name), text))
    if "cluster" not in roots:
        raise roots["clustat"].error("this file holds only the state of the services: import it with cluster.conf")
    return roots["cluster"], roots.get("clustat")


def _parse(source: Source) -> Tag:
    try:
        return Tag(parse(source.data, source.name, _MOST_BYTES), source.name)
    except ParseError as error:
        problem = error.problem.replace("CIB", "cluster.conf")
        if "entity" in problem.lower():  # libxml2 would quote the following text, which is often part of a password.
            problem = "an '&' has to be written as '&amp;'"
        raise NotImported((Place(source.name, error.line), problem)) from None
