"""Detects the layouts and changes of bundles that can start a replica without its data."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from msgspec.structs import replace

from cib.configuration import ClusterOptions, cluster_options, fenceable_nodes
from cib.document import Document
from cib.tree.location_constraints import node_locations
from cib.tree.xml import Element
from cib.values.scalars import add_scores, boolean_or, leading_integer, score_or
from cib.values.validation_reports import Report

_EMPTY_REPLICA = "bundle.empty-replica"
_MOUNT_OPTIONS = ("-v", "--volume", "--mount")


def check_bundle_storage(document: Document, options: ClusterOptions) -> Iterator[Report]:
    """Yield a warning for each promotable bundle whose storage settings allow a replica without data to be promoted."""
    return _risks(document, options, fenceable_nodes(document))


def bundles_with_spare_host(document: Document, node: str) -> list[str]:
    """Return the bundles that could promote a replica without data only after a node has been added."""
    options, nodes = cluster_options(document), fenceable_nodes(document)
    before, after = (
        {each.id for each in _risks(document, options, names) if each.code == _EMPTY_REPLICA}
        for names in (nodes, {*nodes, node})
    )
    return sorted(after - before)


def _risks(document: Document, options: ClusterOptions, nodes: Collection[str]) -> Iterator[Report]:
    for bundle in document.root.iterfind("configuration/resources/bundle[primitive]"):
        for runtime in bundle.iterchildren("podman", "docker"):
            if found := _risk(bundle, runtime, _hosts(document, options, bundle.get("id", ""), nodes)):
                yield Report(found[0], "warning", found[1], "bundle", bundle.get("id", ""), bundle.sourceline or 0)


def with_bundle_errors(introduced: list[Report], before: Element, after: Element) -> list[Report]:
    """Return the problems that a change introduces, with an error for each new way to lose a replica's data.

    A layout that already exists remains a warning, because its storage may be shared.
    """
    reports = [replace(each, severity="error") if each.code == _EMPTY_REPLICA else each for each in introduced]
    return [*reports, *_check_renamed_bundles(before, after)]


def _check_renamed_bundles(before: Element, after: Element) -> Iterator[Report]:
    """Yield an error for each new bundle that replaces another one under the same `source-dir-root`."""
    old, new = _directory_roots(before), _directory_roots(after)
    removed = {root: name for name, roots in old.items() if name not in new for root in roots}
    for name in sorted(new.keys() - old.keys()):
        for root in sorted(new[name] & removed.keys()):
            text = (
                f"the replicas would start with empty directories, because their data is in {root}/{removed[root]}-N. "
                f"Stop the bundle, rename these directories to {name}-N on every host, and repeat the change with force"
            )
            yield Report("bundle.renamed", "error", text, "bundle", name)


def _directory_roots(cib: Element) -> dict[str, set[str]]:
    return {
        bundle.get("id", ""): {
            root for each in bundle.iter("storage-mapping") if (root := each.get("source-dir-root", "").rstrip("/"))
        }
        for bundle in cib.iterfind("configuration/resources/bundle")
    }


def _risk(bundle: Element, runtime: Element, hosts: int) -> tuple[str, str] | None:
    """Return the code and the text of a warning."""
    promoted = leading_integer(runtime.get("promoted-max", runtime.get("masters"))) or 0
    if promoted < 1:
        return None
    writable = [each for each in bundle.iter("storage-mapping") if "ro" not in each.get("options", "").split(",")]
    if not (writable or any(word.startswith(_MOUNT_OPTIONS) for word in runtime.get("options", "").split())):
        return "bundle.storage", (
            "the bundle has no writable storage-mapping, so a restarted container loses its data and "
            "may still be promoted. Map the data directory to the host"
        )
    replicas = leading_integer(runtime.get("replicas")) or promoted
    per_host = leading_integer(runtime.get("replicas-per-host")) or 1
    if hosts < 2:
        return None
    if hosts * per_host > replicas:
        return _EMPTY_REPLICA, (
            "the hosts have room for more replicas than the bundle has, so a replica can move to "
            "another host. It starts there without its data, and is promoted if no other replica is "
            "eligible. Unless the storage is shared, increase 'replicas' or ban the bundle from the "
            "spare hosts"
        )
    if any(each.get("source-dir-root") and not _holds_logs(each) for each in writable):
        return _EMPTY_REPLICA, (
            "replicas can swap hosts when the whole cluster restarts. With source-dir-root, each "
            "replica has its own directory on its host, so a replica that moved starts without its "
            "data. Unless the storage is shared, run one replica on each host and use source-dir"
        )
    return None


def _holds_logs(mapping: Element) -> bool:
    return not {"log", "logs"}.isdisjoint(mapping.get("target-dir", "").split("/"))


def _hosts(document: Document, options: ClusterOptions, bundle: str, nodes: Collection[str]) -> int:
    """Count the nodes on which location constraints allow a bundle to run.

    Rules are not evaluated. The constraints of `move` and `ban` do not count, because `clear` removes them.
    """
    scores: dict[str, int] = {}
    for location in node_locations(document.root.iterfind("configuration/constraints/rsc_location")):
        is_temporary = location.id.startswith(("cli-ban-", "cli-prefer-"))
        if location.resource == bundle and location.role not in ("Promoted", "Master") and not is_temporary:
            scores[location.node] = add_scores(scores.get(location.node, 0), score_or(location.score))
    default = 0 if boolean_or(options.values.get("symmetric-cluster"), default=True) else -1
    return sum(scores.get(name, default) >= 0 for name in nodes)
