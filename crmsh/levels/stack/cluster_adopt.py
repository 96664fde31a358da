"""`crm cluster adopt`: migrate one node at a time from Pacemaker or Heartbeat, or roll the migration back."""

from __future__ import annotations

import shlex
import time

from cib.configuration import nodes
from cib.document import Document
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib, with_confirmation_flags
from crmsh.levels.stack import cluster_adopt_heartbeat
from crmsh.levels.stack.cluster_migration_helpers import refuse, run_step
from heartbeat.messages import Member, Status
from host.adoption import (
    cib_secrets,
    from_heartbeat,
    from_pacemaker,
    heartbeat_control,
    migrated_node_attributes,
    pacemaker_control,
    ticket_transfer,
    unmigrated_settings,
)
from host.adoption.config_conversion import our_cib
from host.adoption.from_pacemaker import PacemakerCluster
from host.adoption.preflight import KEEP
from host.joining.member_admission import ask_status
from host.joining.setup_steps import wait_for_controller
from ipc.files.node_directories import NodeDirectories
from ipc.system.node_name import chosen_node_name, host_name, local_node_name
from manage.actions.edit_configuration import set_property
from manage.cib_backend import BackendError
from manage.configuration.systemd_units_check import check_units
from manage.configuration.verify import verify_cib

BACK = "--back"
_JOINS_S_MAX = 180.0
_POLL_S = 0.5
_DIFFERENT = """\
differences after the migration:
  the nodes communicate as configured in /etc/ha.d/ha.cf (UDP port 694) instead of corosync.conf
  a node failure is detected after the deadtime set in ha.cf
  existing fail counts are cleared"""
_DIFFERENT_ON_COROSYNC = """\
differences after the migration:
  Corosync keeps running unchanged, and the nodes also use TCP port 694
  existing fail counts are cleared"""


@with_confirmation_flags
def adopt(session: ShellSession, arguments: list[str]) -> None:
    """Migrate this node to Pacekeeper without stopping its resources, or roll back with `--back`."""
    require_live_cib(session)
    unknown = [word for word in arguments if word not in (BACK, KEEP)]
    if unknown:
        raise CommandError(f"adopt: unknown option '{unknown[0]}': expected {KEEP}, {BACK} or -y")
    if BACK in arguments:
        if from_heartbeat.is_adopted(NodeDirectories.from_environment()):
            cluster_adopt_heartbeat.roll_back(session)
        else:
            with chosen_node_name(local_node_name()):  # the rollback deletes the stored name
                _roll_back(session)
        return
    if heartbeat_control.runs():
        if KEEP in arguments:
            raise CommandError(
                f"adopt: {KEEP} does not apply to a Heartbeat cluster; to switch to Corosync after the "
                "migration, run 'crm cluster engine corosync'"
            )
        cluster_adopt_heartbeat.adopt(session)
        return
    theirs = run_step(lambda: from_pacemaker.inspect_cluster(keeps_corosync=KEEP in arguments))
    name = host_name() if host_name() in theirs.names.values() else run_step(pacemaker_control.node_name)
    with chosen_node_name(name):
        _migrate(session, theirs)


def _migrate(session: ShellSession, theirs: from_pacemaker.PacemakerCluster) -> None:
    refuse(from_pacemaker.migration_objections(theirs))
    _print_migration_summary(session, theirs)
    if session.dry_run:
        return
    can_prompt(session)
    if not session.confirm("Migrate this node to Pacekeeper now? Its resources keep running"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    left = run_step(lambda: from_pacemaker.adopt(theirs, NodeDirectories.from_environment(), session.info))
    wait_for_controller(session)
    _transfer_tickets(session, left)
    if theirs.keeps_corosync:
        _wait_for_configuration(session)
    session.info(f"{_here()} has been migrated to Pacekeeper")
    if theirs.others:
        session.info(
            f"now run the same command on {', then on '.join(theirs.others)}; nothing is started, "
            "stopped or fenced until all nodes are migrated"
        )
    else:
        session.info("all nodes are migrated: check 'crm status', then run 'crm maintenance off'")


def _transfer_tickets(session: ShellSession, left: Document) -> None:
    """Wait for the cluster's CIB, then copy Pacemaker's ticket states into it.

    On timeout, raise CommandError with the commands to run manually.
    """
    until, why = time.monotonic() + _JOINS_S_MAX, "this node has not joined the other nodes"
    while ticket_transfer.marks(left):
        try:
            ours = Document.from_bytes(session.backend.read())
            if nodes(ours):
                if requests := ticket_transfer.merge_requests(ticket_transfer.changes_to_transfer(left, ours)):
                    session.backend.apply(requests)
                return
        except BackendError as error:
            why = error.text
        if time.monotonic() > until:
            grants = tuple(f"  crm site ticket grant {shlex.quote(name)}" for name in ticket_transfer.granted(left))
            text = (
                f"{_here()} has been migrated, but its tickets could not be transferred ({why}): check them "
                "before you end maintenance mode"
            )
            raise CommandError(text, grants)
        time.sleep(_POLL_S)


def _wait_for_configuration(session: ShellSession) -> None:
    """Wait until this node has a DC after its migration from Pacemaker.

    If the next node were migrated sooner, it might not see that Pacekeeper already runs here, and would import the
    Pacemaker configuration a second time.
    """
    until = time.monotonic() + _JOINS_S_MAX
    while not session.backend.client().state().dc:
        if time.monotonic() > until:
            raise CommandError(f"{_here()} has been migrated, but has no DC: run 'heartbeat status' for the reason")
        time.sleep(_POLL_S)


def _here() -> str:
    return local_node_name()


def _print_migration_summary(session: ShellSession, theirs: PacemakerCluster) -> None:
    """Print which parts of the configuration will be migrated. Raise CommandError if it violates the schema."""
    document = our_cib(theirs.document)
    reports = verify_cib(document)
    errors = tuple(f"  {each.sentence()}" for each in reports if each.code.startswith("schema."))
    if errors:
        raise CommandError("cannot migrate because the configuration has errors; nothing was changed", errors)
    root = Document.from_bytes(document).root
    counts = {
        "nodes": len(root.findall("configuration/nodes/node")),
        "resources": len([each for each in root.iter("primitive") if each.get("class") != "stonith"]),
        "fencing devices": len([each for each in root.iter("primitive") if each.get("class") == "stonith"]),
        "constraints": len(root.findall("configuration/constraints/*")),
    }
    session.out("migrated unchanged: " + ", ".join(f"{count} {what}" for what, count in counts.items()))
    for what, names in {
        "secrets of this node": [*theirs.secrets],
        "granted tickets": ticket_transfer.granted(theirs.document),
        "settings for heartbeat.service": theirs.settings.lines(),
        "node options": [f"{each.name}={each.value}" for each in theirs.settings.node_options],
    }.items():
        if names:
            session.out(f"{what}: {', '.join(names)}")
    doubts = [each.sentence() for each in (*reports, *check_units(root))]
    doubts += [*cib_secrets.missing(theirs.document, theirs.secrets), *theirs.settings.left]
    doubts += unmigrated_settings.property_warnings(theirs.document)
    of_votes = () if theirs.keeps_corosync else theirs.corosync.of_votes
    doubts += [
        f"corosync.conf: {name} is not migrated, because Pacekeeper gives each node exactly one vote"
        for name in of_votes
    ]
    for sentence in doubts:
        session.warning(sentence)
    session.out(_DIFFERENT_ON_COROSYNC if theirs.keeps_corosync else _DIFFERENT)
    for line in unmigrated_settings.changed_defaults(theirs.document):
        session.out(f"  {line}")


def _roll_back(session: ShellSession) -> None:
    directories = NodeDirectories.from_environment()
    run_step(lambda: from_pacemaker.read_rollback_state(directories))
    status = _check_rollback(session, "nothing was changed")
    keeps_corosync = status.engine == "corosync"
    theirs = "Pacemaker" if keeps_corosync else "Corosync and Pacemaker"
    if session.dry_run:
        session.out(f"{_here()} would be rolled back to {theirs} without stopping its resources")
        set_property(session.backend, "maintenance-mode", "true")
        return
    can_prompt(session)
    if not session.confirm(f"Roll this node back to {theirs}? Its resources keep running"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    # Force the write: on a shared Corosync ring, the last Pacekeeper nodes have quorum but are not a majority.
    set_property(session.backend, "maintenance-mode", "true", force=keeps_corosync)
    if keeps_corosync:
        me = Member(status.node, status.generation)
        session.backend.apply(
            migrated_node_attributes.marking(Document.from_bytes(session.backend.read()), [me]), force=True
        )
    wait_until_idle(session)
    # Check again: every node that is still a member after the mark was written has received it.
    _check_rollback(session, "Pacekeeper keeps running in maintenance mode")
    ours = Document.from_bytes(session.backend.read())
    if requests := ticket_transfer.merge_requests(ticket_transfer.status_with_marks(ticket_transfer.marks(ours))):
        session.backend.apply(requests)
    staying = run_step(lambda: from_pacemaker.roll_back(ours, directories, session.info, keeps_corosync=keeps_corosync))
    if staying:
        session.info(f"now run the same command on {', then on '.join(staying)}; until then Pacemaker starts nothing")
    session.info(f"{_here()} runs Pacemaker again. When all nodes are rolled back, end maintenance mode:")
    session.info("  crm_attribute --type crm_config --name maintenance-mode --update false")


def _check_rollback(session: ShellSession, outcome: str) -> Status:
    """Check that this node can safely be rolled back to Pacemaker, and return its status.

    Raise CommandError if it cannot.
    """
    ours = Document.from_bytes(session.backend.read())
    status = run_step(lambda: ask_status(NodeDirectories.from_environment()))
    against = run_step(
        lambda: list(from_pacemaker.rollback_objections(ours, status, NodeDirectories.from_environment()))
    )
    if against:
        lines = tuple(f"  {each.text}: {each.remedy}" for each in against)
        raise CommandError(f"cannot roll this node back to Pacemaker; {outcome}", lines)
    return status
