"""`crm cluster health knet` checks corosync.conf and converts it to knet. `health sles16` also checks the agents."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.dispatch import check_skill_level
from crmsh.levels.stack.corosync import on_corosync, report_difference
from heartbeat.config.corosync_conf import parse
from heartbeat.config.corosync_nodes import ID_MAX
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.backups.creation import stored_document
from manage.configuration.checks.sles16_agents import unsupported_agents
from manage.health.node_checks.corosync_transport import about_transports, local_transport
from manage.stack.corosync import knet_rollout, link_settings, local_corosync, node_list


def health(session: ShellSession, arguments: list[str]) -> None:
    """Report the nodes whose corosync.conf does not use knet. With --fix, convert the files."""
    name, *options = arguments
    given = parse_options(f"health {name} [-f|--fix] [--local]", options)
    fix = given.has("--fix")
    if fix and given.has("--local"):
        raise CommandError(f"health {name}: converting only one node would split the cluster: omit --local")
    unsupported = _unsupported_agents(session) if name == "sles16" else []
    for line in unsupported:
        session.out(line)
    on_corosync(_convert if fix else _check, _report_native)(session, options)
    if unsupported:
        raise CommandError("SLES 16 does not support the resources listed above: change them before you migrate")


def _unsupported_agents(session: ShellSession) -> list[str]:
    session.info("this command checks Corosync's transport and the agents, not whether SUSE supports the cluster")
    with suppress(Failure):
        return unsupported_agents(session.read_cib())
    try:
        return unsupported_agents(stored_document(NodeDirectories.from_environment()).root)
    except (Failure, OSError) as error:
        session.warning(f"the agents were not checked: {error}")
        return []


def _report_native(session: ShellSession, options: list[str]) -> None:
    session.out("This cluster does not use Corosync, so there is nothing to convert.")


def _check(session: ShellSession, options: list[str]) -> None:
    transports: Mapping[str, str] = {"localhost": local_transport()}
    try:
        if "--local" not in options:
            transports = knet_rollout.plan().transports
    finally:  # This node's result is useful even if the other nodes cannot be checked.
        for node, transport in transports.items():
            session.out(f"{node}: corosync.conf uses {transport or 'knet'}")
    for finding in about_transports(transports.values()):
        raise CommandError(finding.text, (f"  {finding.remedy}",))


def _convert(session: ShellSession, options: list[str]) -> None:
    check_skill_level(session, "corosync", "set")
    conversion = knet_rollout.plan()
    if not conversion.pending:
        session.out("corosync.conf already uses knet on all nodes.")
        return
    with local_corosync.conf_errors_as_failure():
        root = parse(conversion.after)
        ports = sorted({node_list.port_of(root, link) for link in link_settings.read_links(root)})
    if session.dry_run:
        report_difference(session, conversion.before, conversion.after)
    else:
        knet_rollout.install(conversion)
        backup = f"{local_corosync.conf_path()}{knet_rollout.BACKUP_SUFFIX}"
        session.out(f"Converted corosync.conf to knet on {', '.join(conversion.pending)}. The backup is {backup}.")
    for node in conversion.renumbered:
        session.warning(f"the new ID of {node.name} is {node.id}, because knet needs IDs from 1 to {ID_MAX}")
    session.info(f"before you start the cluster, allow these UDP ports between the nodes: {', '.join(map(str, ports))}")
