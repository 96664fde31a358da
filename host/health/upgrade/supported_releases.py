"""Finds the machines whose release cannot be upgraded to this one directly."""

from __future__ import annotations

from collections.abc import Iterator

from cib.document import Document
from crmd.client import Client
from crmd.request_origin import one_line
from host.health.node_inspection import inspectable_nodes, versions_by_node
from ipc.version import is_unsupported
from manage.common.suggested_fix import advise
from manage.status.health_finding import WRONG, Finding
from manage.status.queries import active_nodes
from manage.status.stopped_resources import listed


def about_unsupported_releases(client: Client, document: Document, member: str) -> Iterator[Finding]:
    """Report the machines that run a release before 1.2. Raises ClientError."""
    too_old: dict[str, list[str]] = {}
    for machine, version in _running_versions(client, document, member).items():
        if is_unsupported(version):
            too_old.setdefault(one_line(version, 100) or "1.1 or older", []).append(machine)
    for version, machines in too_old.items():
        yield Finding.of(
            WRONG,
            "upgrade.unsupported",
            f"version {version} is running on {listed(sorted(machines))}",
            "only a cluster that runs release 1.2 can be upgraded to this version",
            remedy=advise("Install 1.2 on all machines first, and restart the cluster software with it"),
        )


def _running_versions(client: Client, document: Document, member: str) -> dict[str, str]:
    """Return the versions of the members, the arbiter, and the remote nodes to which `member` is connected."""
    for version in document.root.xpath("configuration/crm_config//nvpair[@name='dc-version']/@value"):
        if version.startswith("0."):
            return {"the DC": version}  # This DC may not be able to query the members.
    snapshots = {each.node: each.taken.now for each in client.change_files(None, trial=True).members if each.taken.now}
    versions = {name: snapshot.version for name, snapshot in snapshots.items()}
    for snapshot in snapshots.values():
        versions |= {f"the arbiter {name}": version for name, version in snapshot.arbiter_version.items()}
    remote = [name for name in inspectable_nodes(document, ()) if member in active_nodes(document.root, name)]
    return versions | versions_by_node(document, remote)
