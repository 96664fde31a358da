"""Warns about promotable bundles whose layout can start a replica without its data."""

from __future__ import annotations

from collections.abc import Iterator

from cib.configuration import ClusterOptions, fenceable_nodes
from cib.document import Document
from cib.tree.location_constraints import node_locations
from cib.tree.xml import Element
from cib.values.scalars import add_scores, boolean_or, leading_integer, score_or
from cib.values.validation_reports import Report

_MOUNT_OPTIONS = ("-v", "--volume", "--mount")


def check_bundle_storage(document: Document, options: ClusterOptions) -> Iterator[Report]:
    """Yield a warning for each promotable bundle whose storage settings allow a replica without data to be promoted."""
    for bundle in document.root.iterfind("configuration/resources/bundle[primitive]"):
        for runtime in bundle.iterchildren("podman", "docker"):
            if text := _risk(bundle, runtime, _hosts(document, options, bundle.get("id", ""))):
                yield Report("bundle.storage", "warning", text, "bundle", bundle.get("id", ""), bundle.sourceline or 0)


def _risk(bundle: Element, runtime: Element, hosts: int) -> str:
    promoted = leading_integer(runtime.get("promoted-max", runtime.get("masters"))) or 0
    if promoted < 1:
        return ""
    writable = [each for each in bundle.iter("storage-mapping") if "ro" not in each.get("options", "").split(",")]
    if not (writable or any(word.startswith(_MOUNT_OPTIONS) for word in runtime.get("options", "").split())):
        return (
            "the bundle has no writable storage-mapping, so a restarted container loses its data and "
            "may still be promoted. Map the data directory to the host"
        )
    replicas = leading_integer(runtime.get("replicas")) or promoted
    per_host = leading_integer(runtime.get("replicas-per-host")) or 1
    if hosts < 2:
        return ""
    if hosts * per_host > replicas:
        return (
            f"{hosts} hosts have room for more than replicas={replicas}, so a replica can move to "
            "another host. It starts there without its data, and is promoted if no other replica is "
            "eligible. Unless the storage is shared, increase 'replicas' or ban the bundle from the "
            "spare hosts"
        )
    if writable and all(each.get("source-dir-root") for each in writable):
        return (
            "replicas can swap hosts when the whole cluster restarts. With source-dir-root, each "
            "replica has its own directory on its host, so a replica that moved starts without its "
            "data. Unless the storage is shared, run one replica on each host and use source-dir"
        )
    return ""


def _hosts(document: Document, options: ClusterOptions, bundle: str) -> int:
    """Count the nodes on which location constraints allow a bundle to run. Rules are not evaluated."""
    scores: dict[str, int] = {}
    for location in node_locations(document.root.iterfind("configuration/constraints/rsc_location")):
        if location.resource == bundle and location.role not in ("Promoted", "Master"):
            scores[location.node] = add_scores(scores.get(location.node, 0), score_or(location.score))
    default = 0 if boolean_or(options.values.get("symmetric-cluster"), default=True) else -1
    return sum(scores.get(name, default) >= 0 for name in fenceable_nodes(document))
