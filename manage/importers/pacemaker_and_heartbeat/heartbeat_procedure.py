"""Checks, confirms and performs this node's migration from classic Heartbeat, and its rollback."""

from __future__ import annotations

from collections.abc import Callable

from cib.document import Document
from crmd.classic_import.to_cib import describe
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import local_node_name
from manage.cib_backend import read_cib
from manage.configuration.change.edit_configuration import set_property
from manage.configuration.checks.systemd_units_check import check_units
from manage.importers.pacemaker_and_heartbeat import from_heartbeat
from manage.importers.pacemaker_and_heartbeat.migration_summary import MigrationSummary, refuse
from manage.procedures.procedure import ProcedureContext, ProcedureError, require_approval, settle
from manage.procedures.wait_for_controller import wait_for_controller
from manage.state.status.queries import running_on

_DIFFERENT = (
    "resources are monitored, and restarted when they fail",
    "use 'crm configure' to change the configuration",
)


def migrate(context: ProcedureContext, preview: Callable[[MigrationSummary], None]) -> None:
    """Migrate this node without stopping its resources. `preview` is called before the user is asked."""
    directories = NodeDirectories.from_environment()
    classic = from_heartbeat.inspect_cluster(directories)
    refuse(from_heartbeat.migration_objections(classic))
    preview(_summarize(classic))
    _check_peers_reachable(context, classic)
    if context.dry_run:
        return
    require_approval(context, "Migrate this node to Pacekeeper now? Its resources keep running")
    from_heartbeat.adopt(classic, directories, context.info)
    wait_for_controller(context.backend)
    context.info(f"{local_node_name()} has been migrated to Pacekeeper")
    if classic.active:
        names = ", then on ".join(classic.active)
        context.info(
            f"now run the same command on {names}; nothing is started, stopped or fenced until all nodes are migrated"
        )
    else:
        context.info("check 'crm status', then run 'crm maintenance off'")


def _summarize(classic: from_heartbeat.HeartbeatCluster) -> MigrationSummary:
    root = Document.from_bytes(from_heartbeat.first_cib(classic.plan)).root
    units = tuple(report.sentence() for report in check_units(root))
    if classic.is_begun:
        return MigrationSummary((), units, ())
    migrated = ("haresources becomes:", *(f"  {line}" for line in describe(classic.plan)))
    return MigrationSummary(migrated, (*classic.plan.warnings, *units), _DIFFERENT)


def _check_peers_reachable(context: ProcedureContext, classic: from_heartbeat.HeartbeatCluster) -> None:
    """Raise ProcedureError if this node runs resources and cannot reach its peers, unless forced.

    An unreachable peer may already run Pacekeeper with a different configuration.
    """
    if not classic.runs(here=True) or classic.is_begun or not classic.others or context.force:
        return
    names = ", ".join(classic.others)
    text = f"neither Heartbeat nor Pacekeeper responds on {names}; nothing was changed"
    raise ProcedureError(
        text,
        (
            f"  If you already migrated {names}, run 'heartbeat status' there. Use -F only if the other nodes "
            "are powered off.",
        ),
    )


def roll_back(context: ProcedureContext) -> None:
    """Roll this node back to Heartbeat without stopping its resources."""
    here = local_node_name()
    members = list(context.backend.client().state().members)
    _check_placement(context, here, "nothing was changed")
    directories = NodeDirectories.from_environment()
    left = [name for name in members if name != here]
    if left and from_heartbeat.will_fence(directories):
        context.warning(
            f"ha.cf has stonith lines: Heartbeat on this node will fence {', '.join(left)}, because it "
            "cannot communicate with Pacekeeper"
        )
    if context.dry_run:
        set_property(context.backend, "maintenance-mode", "true")
        return
    require_approval(context, "Roll this node back to Heartbeat and its original files? Its resources keep running")
    # Otherwise Pacekeeper would move the resources to another node when it stops, and Heartbeat would then start them
    # here as well.
    set_property(context.backend, "maintenance-mode", "true")
    settle(context)
    # Check again: a failover or another administrator may have moved a resource before maintenance mode began.
    runs_services = _check_placement(context, here, "Pacekeeper keeps running in maintenance mode")
    from_heartbeat.roll_back(directories, runs_services=runs_services, tell=context.info)
    context.info(f"{here} runs Heartbeat again; haresources does not contain the changes made since the migration")
    if left:
        context.info(f"now run the same command on {', then on '.join(left)}")


def _check_placement(context: ProcedureContext, here: str, outcome: str) -> bool:
    """Return whether this node runs resources. Raise Failure, which names `outcome`, if another member runs any."""
    cib = read_cib(context.backend)
    busy = [name for name in context.backend.client().state().members if running_on(cib, name)]
    if others := [name for name in busy if name != here]:
        text = (
            f"resources are running on {', '.join(others)}, and after the rollback Heartbeat would also "
            f"start them on this node; {outcome}"
        )
        advice = f"roll back {others[0]} first"
        if here in busy:
            advice = "first move all resources to one node with 'crm resource move'"
        raise ProcedureError(text, (f"  {advice}",))
    return here in busy
