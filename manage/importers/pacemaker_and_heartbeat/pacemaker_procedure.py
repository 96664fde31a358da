"""Checks, confirms and performs this node's migration from Pacemaker, and its rollback."""

from __future__ import annotations

import shlex
from collections.abc import Callable

from cib.configuration import nodes
from cib.document import Document
from heartbeat.messages import Member, Status
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name, host_name, local_node_name
from ipc.system.waiting import wait_for
from ipc.tool_error import Failure
from manage.common.retrying import retry
from manage.configuration.change.edit_configuration import set_property
from manage.configuration.checks.bmc_ownership_check import BMC_OWNERSHIP
from manage.configuration.checks.systemd_units_check import check_units
from manage.configuration.checks.verify import verify_cib
from manage.importers.pacemaker_and_heartbeat import (
    cib_secrets,
    from_pacemaker,
    migrated_node_attributes,
    pacemaker_control,
    ticket_transfer,
    unmigrated_settings,
)
from manage.importers.pacemaker_and_heartbeat.config_conversion import our_cib
from manage.importers.pacemaker_and_heartbeat.from_pacemaker import PacemakerCluster
from manage.importers.pacemaker_and_heartbeat.migration_summary import MigrationSummary, refuse
from manage.nodes.joining.member_admission import ask_status
from manage.procedures.procedure import ProcedureContext, ProcedureError, require_approval, settle
from manage.procedures.wait_for_controller import wait_for_controller

_JOINS_S_MAX = 180.0
_DIFFERENT = (
    "the nodes communicate as configured in /etc/ha.d/ha.cf (UDP port 694) instead of corosync.conf",
    "a node failure is detected after the deadtime set in ha.cf",
    "existing fail counts are cleared",
)
_DIFFERENT_ON_COROSYNC = (
    "Corosync keeps running unchanged, and the nodes also use TCP port 694",
    "existing fail counts are cleared",
)


def migrate(context: ProcedureContext, preview: Callable[[MigrationSummary], None], *, keeps_corosync: bool) -> None:
    """Migrate this node without stopping its resources. `preview` is called before the user is asked."""
    theirs = from_pacemaker.inspect_cluster(keeps_corosync=keeps_corosync)
    with chosen_node_name(host_name() if host_name() in theirs.names.values() else pacemaker_control.node_name()):
        refuse(from_pacemaker.migration_objections(theirs))
        preview(summarize(theirs))
        if not context.dry_run:
            _migrate(context, theirs)


def _migrate(context: ProcedureContext, theirs: PacemakerCluster) -> None:
    require_approval(context, "Migrate this node to Pacekeeper now? Its resources keep running")
    left = from_pacemaker.adopt(theirs, NodeDirectories.from_environment(), context.info)
    wait_for_controller(context.backend)
    _transfer_tickets(context, left)
    if theirs.keeps_corosync:
        _wait_for_configuration(context)
    context.info(f"{local_node_name()} has been migrated to Pacekeeper")
    if theirs.others:
        context.info(
            f"now run the same command on {', then on '.join(theirs.others)}; nothing is started, "
            "stopped or fenced until all nodes are migrated"
        )
    else:
        context.info("all nodes are migrated: check 'crm status', then run 'crm maintenance off'")


def _transfer_tickets(context: ProcedureContext, left: Document) -> None:
    """Wait for the cluster's CIB, then copy Pacemaker's ticket states into it.

    On timeout, raise ProcedureError with the commands to run manually.
    """

    def transfer() -> None:
        ours = Document.from_bytes(context.backend.read())
        if not nodes(ours):
            raise ProcedureError("this node has not joined the other nodes")
        if requests := ticket_transfer.merge_requests(ticket_transfer.changes_to_transfer(left, ours)):
            context.backend.apply(requests)

    try:
        if ticket_transfer.ticket_digests(left):
            retry(transfer, _JOINS_S_MAX, 0.5)
    except Failure as error:
        grants = tuple(f"  crm site ticket grant {shlex.quote(name)}" for name in ticket_transfer.granted(left))
        text = (
            f"{local_node_name()} has been migrated, but its tickets could not be transferred ({error.text}): check "
            "them before you end maintenance mode"
        )
        raise ProcedureError(text, grants) from None


def _wait_for_configuration(context: ProcedureContext) -> None:
    """Wait until this node has a DC after its migration from Pacemaker.

    If the next node were migrated sooner, it might not see that Pacekeeper already runs here, and would import the
    Pacemaker configuration a second time.
    """
    if not wait_for(lambda: context.backend.client().state().dc, _JOINS_S_MAX, 0.5):
        raise ProcedureError(
            f"{local_node_name()} has been migrated, but has no DC: run 'heartbeat status' for the reason"
        )


def summarize(theirs: PacemakerCluster) -> MigrationSummary:
    """Return which parts of the configuration will be migrated. Raise ProcedureError if it cannot be used."""
    document = our_cib(theirs.document)
    reports = verify_cib(document)
    errors = tuple(f"  {each.sentence()}" for each in reports if each.code.startswith("schema."))
    if errors:
        raise ProcedureError("cannot migrate because the configuration has errors; nothing was changed", errors)
    if unsafe := tuple(f"  {each.sentence()}" for each in reports if each.code == BMC_OWNERSHIP):
        text = "cannot migrate, because these fence devices would not be used. Correct them in Pacemaker first"
        raise ProcedureError(f"{text}; nothing was changed", unsafe)
    root = Document.from_bytes(document).root
    counts = {
        "nodes": len(root.findall("configuration/nodes/node")),
        "resources": len([each for each in root.iter("primitive") if each.get("class") != "stonith"]),
        "fencing devices": len([each for each in root.iter("primitive") if each.get("class") == "stonith"]),
        "constraints": len(root.findall("configuration/constraints/*")),
    }
    migrated = ["migrated unchanged: " + ", ".join(f"{count} {what}" for what, count in counts.items())]
    for what, names in {
        "secrets of this node": [*theirs.secrets],
        "granted tickets": ticket_transfer.granted(theirs.document),
        "settings for heartbeat.service": theirs.settings.lines(),
        "node options": [f"{each.name}={each.value}" for each in theirs.settings.node_options],
    }.items():
        if names:
            migrated.append(f"{what}: {', '.join(names)}")
    doubts = [each.sentence() for each in (*reports, *check_units(root))]
    doubts += [*cib_secrets.missing_secret_warnings(theirs.document, theirs.secrets), *theirs.settings.left]
    doubts += unmigrated_settings.property_warnings(theirs.document)
    of_votes = () if theirs.keeps_corosync else theirs.corosync.of_votes
    doubts += [
        f"corosync.conf: {name} is not migrated, because Pacekeeper gives each node exactly one vote"
        for name in of_votes
    ]
    differences = _DIFFERENT_ON_COROSYNC if theirs.keeps_corosync else _DIFFERENT
    defaults = unmigrated_settings.changed_defaults(theirs.document)
    return MigrationSummary(tuple(migrated), tuple(doubts), (*differences, *defaults))


def roll_back(context: ProcedureContext) -> str:
    """Return this node to Pacemaker without stopping its resources. Return the name of the software that takes over."""
    with chosen_node_name(local_node_name()):  # The rollback deletes the stored name.
        return _roll_back(context)


def _roll_back(context: ProcedureContext) -> str:
    directories = NodeDirectories.from_environment()
    from_pacemaker.read_rollback_state(directories)
    status = _check_rollback(context, "nothing was changed")
    keeps_corosync = status.engine == "corosync"
    theirs = "Pacemaker" if keeps_corosync else "Corosync and Pacemaker"
    if context.dry_run:
        set_property(context.backend, "maintenance-mode", "true")
        return theirs
    require_approval(context, f"Roll this node back to {theirs}? Its resources keep running")
    # Force the write: on a shared Corosync ring, the last Pacekeeper nodes have quorum but are not a majority.
    set_property(context.backend, "maintenance-mode", "true", force=keeps_corosync)
    if keeps_corosync:
        # The other nodes must have this mark before the node disappears. It keeps them from fencing the node and
        # starting its resources, even if maintenance mode ends.
        me = Member(status.node, status.generation)
        context.backend.apply(
            migrated_node_attributes.marking_requests(Document.from_bytes(context.backend.read()), [me]), force=True
        )
    settle(context)
    # Check again: every node that is still a member after the mark was written has received it.
    _check_rollback(context, "Pacekeeper keeps running in maintenance mode")
    ours = Document.from_bytes(context.backend.read())
    # The digests keep the next node's rollback from overwriting newer ticket states in Pacemaker with these.
    if requests := ticket_transfer.merge_requests(
        ticket_transfer.status_with_digests(ticket_transfer.ticket_digests(ours))
    ):
        context.backend.apply(requests)
    staying = from_pacemaker.roll_back(ours, directories, context.info, keeps_corosync=keeps_corosync)
    if staying:
        context.info(f"now run the same command on {', then on '.join(staying)}; until then Pacemaker starts nothing")
    context.info(f"{local_node_name()} runs Pacemaker again. When all nodes are rolled back, end maintenance mode:")
    context.info("  crm_attribute --type crm_config --name maintenance-mode --update false")
    return theirs


def _check_rollback(context: ProcedureContext, outcome: str) -> Status:
    """Check that this node can safely be rolled back to Pacemaker, and return its status.

    Raise ProcedureError if it cannot.
    """
    ours = Document.from_bytes(context.backend.read())
    status = ask_status(NodeDirectories.from_environment())
    against = list(from_pacemaker.rollback_objections(ours, status, NodeDirectories.from_environment()))
    if against:
        lines = tuple(f"  {each.text}: {each.remedy}" for each in against)
        raise ProcedureError(f"cannot roll this node back to Pacemaker; {outcome}", lines)
    return status
