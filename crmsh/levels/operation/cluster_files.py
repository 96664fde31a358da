"""`crm cluster copy` and `crm cluster diff`."""

from __future__ import annotations

from pathlib import Path

from msgspec import Struct

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.operation.cluster_services import NodeResults, selected_nodes
from manage.cib_backend import BackendError
from manage.nodes.file_transfer import compare_on_nodes, copy_to_nodes
from manage.nodes.file_transfer.compare_on_nodes import FileComparison, permissions_of
from manage.nodes.remote_execution.run_on_nodes import is_local_node
from manage.nodes.restarting.cluster_services import COMMAND_TIMEOUT_S
from manage.resources.service_files import live_data


class FileComparisons(Struct, frozen=True):
    """The comparisons with all selected nodes."""

    nodes: list[FileComparison]


def copy_file(session: ShellSession, arguments: list[str]) -> None:
    """Copy a local file or directory to other nodes."""
    if not arguments[0]:  # An empty path would resolve to the current directory.
        raise CommandError("copy: the path is empty: expected a file or directory")
    name = str(Path(arguments[0]).absolute())
    nodes = [node for node in selected_nodes(session, arguments[1:] or ["--all"]) if not is_local_node(node)]
    if not session.force:
        _refuse_live_data(session, name, nodes)
    refused = []
    results = copy_to_nodes.copy_path(nodes, Path(name), COMMAND_TIMEOUT_S)
    session.report(NodeResults(results))
    for ran in results:
        if ran.code:
            refused.append(ran.node)
            session.error(f"{ran.node}: {ran.err.strip() or f'exit code {ran.code}'}")
        else:
            session.out(f"{ran.node}: {name} was copied")
            if ran.err:
                session.warning(f"{ran.node}: {ran.err}")
    if refused:
        raise CommandError(f"{name} was not copied to {', '.join(refused)}")


def _refuse_live_data(session: ShellSession, path: str, nodes: list[str]) -> None:
    try:
        document = session.backend.parsed()
    except BackendError:  # The cluster's own files must also be copied while it is stopped.
        return
    if found := tuple(f"  {each}" for each in dict.fromkeys(live_data.overwritten_data(document, path, nodes))):
        raise CommandError(f"{path} was not copied, because that would overwrite data in use (-F copies anyway)", found)


def compare_file(session: ShellSession, arguments: list[str]) -> None:
    """Compare a local file with its copies on other nodes."""
    brief = "--checksum" in arguments
    name, *named = [word for word in arguments if word != "--checksum"]
    name = str(Path(name).absolute())
    nodes = [node for node in selected_nodes(session, named or ["--all"]) if not is_local_node(node)]
    found, lines = compare_on_nodes.compare_file(nodes, Path(name), with_diff=not brief), []
    for each in found:
        if each.state == "unreadable":
            session.error(f"{each.node}: {each.error}")
        else:
            lines.append(
                each.diff or f"{each.node}: {'there is no such file' if each.state == 'missing' else each.state}"
            )
        if each.permissions:
            lines.append(f"{each.node}: the owner and mode are {each.permissions}, not {permissions_of(Path(name))}")
    session.report(FileComparisons(found), "\n".join(lines))
    different = [each.node for each in found if each.state in ("missing", "differs")]
    unseen = [each.node for each in found if each.state == "unreadable"]
    verdicts = (("differs", different), ("could not be read", unseen))
    if said := [f"{verdict} on {', '.join(nodes)}" for verdict, nodes in verdicts if nodes]:
        raise CommandError(f"{name} {', and '.join(said)}")
