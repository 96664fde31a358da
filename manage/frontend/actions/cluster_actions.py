"""Console actions for the whole cluster and for tickets."""

from __future__ import annotations

from functools import partial

from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.change.edit_configuration import read_copy, set_property
from manage.fencing.devices.fence_device_checks import check_all_devices
from manage.frontend.actions.definitions import ActionDefinition, Order, ProgressCallback
from manage.frontend.actions.dry_run import MemoryBackend
from manage.geo_tickets.ticket_changes import change_ticket, check_manual_grant
from manage.geo_tickets.tickets import SWITCHES, tickets


def _property(name: str, value: str, backend: Backend, order: Order, tell: ProgressCallback) -> None:
    set_property(backend, name, value)


def _test_fencing(backend: Backend, order: Order, tell: ProgressCallback) -> None:
    found = check_all_devices(backend, lambda member: tell(f"Testing the fence devices from {member}"))
    for member, answers in found.answers.items():
        for each in answers:
            about = f" for {each.target}" if each.target else ""
            tell(f"{each.device}, tested from {member}{about}: {'' if each.ok else 'FAILED: '}{each.text}")
    for member, reason in found.unasked.items():
        tell(f"{member} could not test any device: {reason}")
    if not found.is_good:
        reasons = (*found.consequences, *found.device_problems) or ("some nodes could not run the fence device test",)
        raise ActionError(1, "fencing does not work as configured", reasons)
    tell("All configured fence devices passed the test for every node")


def _nothing(trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    """Simulate an action that changes nothing."""


def _ticket(verb: str, backend: Backend, order: Order, tell: ProgressCallback) -> None:
    root, (attribute, value) = read_copy(backend).cib, SWITCHES[verb]
    known = tickets(root)
    if order.name not in known:
        near = did_you_mean(order.name, list(known))
        raise ActionError(exit_codes.NO_SUCH, f"there is no ticket '{order.name}' at this site{near}")
    if verb == "grant":
        check_manual_grant(root, order.name)
    change_ticket(backend, root, order.name, {attribute: value}, [], force=True)
    if verb == "grant" and known[order.name].standby:
        tell(f"Ticket {order.name} is in standby. Resources that depend on it stay stopped until you activate it")


KINDS = {
    "cluster.maintenance": ActionDefinition(
        "Maintenance",
        "Put the cluster in maintenance mode",
        "crm maintenance on",
        partial(_property, "maintenance-mode", "true"),
    ),
    "cluster.ready": ActionDefinition(
        "End maintenance",
        "Take the cluster out of maintenance mode",
        "crm maintenance off",
        partial(_property, "maintenance-mode", "false"),
    ),
    "cluster.stop-all": ActionDefinition(
        "Stop all resources",
        "Stop all resources",
        "crm configure property stop-all-resources=true",
        partial(_property, "stop-all-resources", "true"),
        damage="All services in the cluster will stop, and stay down until you allow resources to start again.",
    ),
    "cluster.start-all": ActionDefinition(
        "Allow resources to start",
        "Allow all resources to start",
        "crm configure property stop-all-resources=false",
        partial(_property, "stop-all-resources", "false"),
    ),
    "cluster.fence-test": ActionDefinition(
        "Test fencing",
        "Test all fence devices",
        "crm cluster fence-test",
        _test_fencing,
        is_live=True,
        rehearsal=_nothing,
        leads_nowhere=True,
    ),
    "ticket.grant": ActionDefinition(
        "Grant",
        "Grant the ticket {}",
        "crm site ticket grant",
        partial(_ticket, "grant"),
        ("--force",),
        changes_status=True,
        back="ticket.revoke",
        damage="This cluster cannot check whether another site holds {}. If one does, both sites will run the "
        "dependent resources (split brain), which can corrupt data.",
    ),
    "ticket.revoke": ActionDefinition(
        "Revoke",
        "Revoke the ticket {}",
        "crm site ticket revoke",
        partial(_ticket, "revoke"),
        ("--force",),
        changes_status=True,
        back="ticket.grant",
    ),
    "ticket.standby": ActionDefinition(
        "Standby",
        "Put the ticket {} in standby",
        "crm site ticket standby",
        partial(_ticket, "standby"),
        changes_status=True,
        back="ticket.activate",
    ),
    "ticket.activate": ActionDefinition(
        "Activate",
        "Activate the ticket {}",
        "crm site ticket activate",
        partial(_ticket, "activate"),
        changes_status=True,
        back="ticket.standby",
    ),
}
