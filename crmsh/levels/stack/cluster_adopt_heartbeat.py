"""`crm cluster adopt` for a node that runs classic Heartbeat."""

from __future__ import annotations

from cib.document import Document
from crmd.classic_import.to_cib import describe
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import can_prompt
from crmsh.levels.stack.cluster_migration_helpers import refuse, run_step
from host.adoption import from_heartbeat
from host.joining.setup_steps import wait_for_controller
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.actions.edit_configuration import set_property
from manage.configuration.systemd_units_check import check_units
from manage.status.queries import running_on

_DIFFERENT = """\
differences after the migration:
  resources are monitored, and restarted when they fail
  use 'crm configure' to change the configuration; haresources is no longer read"""


def adopt(session: ShellSession) -> None:
    """Migrate this node from Heartbeat without stopping its resources."""
    directories = NodeDirectories.from_environment()
    classic = run_step(lambda: from_heartbeat.inspect_cluster(directories))
    refuse(from_heartbeat.migration_objections(classic))
    if not classic.is_begun:
        session.out("haresources becomes:\n" + "\n".join(f"  {line}" for line in describe(classic.plan)))
        for warning in classic.plan.warnings:
            session.warning(warning)
        session.out(_DIFFERENT)
    for report in check_units(Document.from_bytes(from_heartbeat.first_cib(classic.plan)).root):
        session.warning(report.sentence())
    _check_peers_reachable(session, classic)
    if session.dry_run:
        return
    can_prompt(session)
    if not session.confirm("Migrate this node to Pacekeeper now? Its resources keep running"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    run_step(lambda: from_heartbeat.adopt(classic, directories, session.info))
    wait_for_controller(session)
    session.info(f"{local_node_name()} has been migrated to Pacekeeper")
    if classic.active:
        names = ", then on ".join(classic.active)
        session.info(
            f"now run the same command on {names}; nothing is started, stopped or fenced until all nodes are migrated"
        )
    else:
        session.info("check 'crm status', then run 'crm maintenance off'")


def _check_peers_reachable(session: ShellSession, classic: from_heartbeat.HeartbeatCluster) -> None:
    """Raise CommandError if this node runs resources and cannot reach its peers, unless forced.

    An unreachable peer may already run Pacekeeper with a different configuration.
    """
    if not classic.runs(here=True) or classic.is_begun or not classic.others or session.force:
        return
    names = ", ".join(classic.others)
    text = f"neither Heartbeat nor Pacekeeper responds on {names}; nothing was changed"
    raise CommandError(
        text,
        (
            f"  If you already migrated {names}, run 'heartbeat status' there. Use -F only if the other nodes "
            "are powered off.",
        ),
    )


def roll_back(session: ShellSession) -> None:
    """Roll this node back to Heartbeat without stopping its resources."""
    here = local_node_name()
    cib = session.read_cib()
    members = list(session.backend.client().state().members)
    busy = [name for name in members if running_on(cib, name)]
    if others := [name for name in busy if name != here]:
        text = (
            f"resources are running on {', '.join(others)}, and after the rollback Heartbeat would also "
            "start them on this node"
        )
        what = (
            ("first move all resources to one node with 'crm resource move'")
            if here in busy
            else f"roll back {others[0]} first"
        )
        raise CommandError(text, (f"  {what}",))
    directories = NodeDirectories.from_environment()
    left = [name for name in members if name != here]
    if left and from_heartbeat.will_fence(directories):
        session.warning(
            f"ha.cf has stonith lines: Heartbeat on this node will fence {', '.join(left)}, because it "
            "cannot communicate with Pacekeeper"
        )
    if session.dry_run:
        session.out(f"{here} would be rolled back to Heartbeat and its original files without stopping its resources")
        set_property(session.backend, "maintenance-mode", "true")
        return
    can_prompt(session)
    if not session.confirm("Roll this node back to Heartbeat and its original files? Its resources keep running"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    set_property(session.backend, "maintenance-mode", "true")
    wait_until_idle(session)
    runs_services = here in busy
    run_step(lambda: from_heartbeat.roll_back(directories, runs_services=runs_services, tell=session.info))
    session.info(f"{here} runs Heartbeat again; haresources does not contain the changes made since the migration")
    if left:
        session.info(f"now run the same command on {', then on '.join(left)}")
