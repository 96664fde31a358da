"""Finds the machines whose release cannot be upgraded to this one directly."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from cib.document import Document
from crmd.client import Client
from crmd.messages import NodeFiles
from crmd.request_origin import one_line
from ipc.version import is_unsupported
from manage.common.suggested_fix import advise
from manage.health.findings.health_finding import WRONG, Finding
from manage.health.node_checks.node_inspection import inspectable_nodes, versions_by_node
from manage.state.status.queries import active_nodes
from manage.state.status.stopped_resources import listed

UNSUPPORTED = "upgrade.unsupported"


def about_unsupported_releases(members: Sequence[NodeFiles], remote_versions: Mapping[str, str]) -> Iterator[Finding]:
    """Report the members, the arbiter and the remote nodes that run a release before 1.2."""
    snapshots = {each.node: each.taken.now for each in members if each.taken.now}
    versions = {name: snapshot.version for name, snapshot in snapshots.items()}
    for snapshot in snapshots.values():
        versions |= {f"the arbiter {name}": version for name, version in snapshot.arbiter_version.items()}
    return _findings({**versions, **remote_versions})


def query_unsupported_releases(client: Client, document: Document, connected_to: str = "") -> Iterator[Finding]:
    """Ask the machines for their versions, and report the unsupported ones. Raises ClientError.

    With `connected_to`, omit the remote nodes of other members, so that not every member inspects every remote node.
    """
    for version in document.root.xpath("configuration/crm_config//nvpair[@name='dc-version']/@value"):
        if version.startswith("0."):
            return _findings({"the DC": version})  # This DC may not be able to query the members.
    remote = inspectable_nodes(document, ())
    if connected_to:
        remote = [name for name in remote if connected_to in active_nodes(document.root, name)]
    return about_unsupported_releases(client.change_files(None, trial=True).members, versions_by_node(document, remote))


def _findings(versions: Mapping[str, str]) -> Iterator[Finding]:
    too_old: dict[str, list[str]] = {}
    for machine, version in versions.items():
        if is_unsupported(version):
            too_old.setdefault(one_line(version, 100) or "1.1 or older", []).append(machine)
    for version, machines in too_old.items():
        yield Finding.of(
            WRONG,
            UNSUPPORTED,
            f"version {version} is running on {listed(sorted(machines))}",
            "this version works only with release 1.2 and later",
            remedy=advise("Install 1.2 on all machines first, and restart the cluster software with it"),
        )
