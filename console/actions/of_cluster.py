"""Console actions for the whole cluster and for tickets."""

from __future__ import annotations

from functools import partial

from console.actions.dry_run import MemoryBackend
from console.actions.kinds import Order, OrderKind, Tell
from console.actions.without_status import WithoutStatus
from ipc import exit_codes
from manage.actions.asking_devices import ask_all_devices
from manage.actions.editing import ActionError, read_copy, set_property
from manage.actions.tickets import change_ticket
from manage.backend import Backend
from manage.ground.errors import did_you_mean
from manage.tickets import SWITCHES, tickets


def _property(name: str, value: str, backend: Backend, order: Order, tell: Tell) -> None:
    set_property(WithoutStatus(backend), name, value)


def _test_fencing(backend: Backend, order: Order, tell: Tell) -> None:
    found = ask_all_devices(backend, lambda member: tell(f"{member} asks its devices"))
    for member, answers in found.answers.items():
        for each in answers:
            about = f" about {each.target}" if each.target else ""
            tell(f"{each.device}, asked by {member}{about}: {'' if each.ok else 'FAILED: '}{each.text}")
    for member, reason in found.unasked.items():
        tell(f"{member} asked no device: {reason}")
    if not found.is_good:
        reasons = (*found.consequences, *found.bad_answers) or ("not every node could ask",)
        raise ActionError(1, "fencing does not work as configured", reasons)
    tell("every node could be fenced by all that is configured for it")


def _nothing(trial: MemoryBackend, order: Order, tell: Tell) -> None:
    """Simulate an action that changes nothing."""


def _ticket(verb: str, backend: Backend, order: Order, tell: Tell) -> None:
    root, (attribute, value) = read_copy(backend).cib, SWITCHES[verb]
    known = tickets(root)
    if order.name not in known:
        near = did_you_mean(order.name, list(known))
        raise ActionError(exit_codes.NO_SUCH, f"this site knows no ticket '{order.name}'{near}")
    change_ticket(backend, root, order.name, {attribute: value}, [], force=True)
    if verb == "grant" and known[order.name].standby:
        tell(f"{order.name} is in standby: what depends on it stays down until that ends")


KINDS = {
    "cluster.maintenance": OrderKind(
        "Maintenance", "Maintenance of the cluster", "crm maintenance on",
        partial(_property, "maintenance-mode", "true"),
    ),
    "cluster.ready": OrderKind(
        "End maintenance", "End the maintenance of the cluster", "crm maintenance off",
        partial(_property, "maintenance-mode", "false"),
    ),
    "cluster.stop-all": OrderKind(
        "Stop everything", "Stop all resources", "crm configure property stop-all-resources=true",
        partial(_property, "stop-all-resources", "true"),
        damage="Every service of the cluster is stopped, and stays down until somebody lets them start again.",
    ),
    "cluster.start-all": OrderKind(
        "Start everything again", "Let all resources run again", "crm configure property stop-all-resources=false",
        partial(_property, "stop-all-resources", "false"),
    ),
    "cluster.fence-test": OrderKind(
        "Test fencing", "Ask all fencing devices", "crm cluster fence-test", _test_fencing, is_live=True,
        rehearsal=_nothing, leads_nowhere=True,
    ),
    "ticket.grant": OrderKind(
        "Grant", "Grant the ticket {}", "crm site ticket grant", partial(_ticket, "grant"), ("--force",),
        back="ticket.revoke",
        damage="Nobody here can tell whether another site has {} already. If one has, both run what depends on it, and "
        "its data is changed twice.",
    ),
    "ticket.revoke": OrderKind(
        "Revoke", "Revoke the ticket {}", "crm site ticket revoke", partial(_ticket, "revoke"), ("--force",),
        back="ticket.grant",
    ),
    "ticket.standby": OrderKind(
        "Standby", "Standby of the ticket {}", "crm site ticket standby", partial(_ticket, "standby"),
        back="ticket.activate",
    ),
    "ticket.activate": OrderKind(
        "End standby", "End the standby of the ticket {}", "crm site ticket activate", partial(_ticket, "activate"),
        back="ticket.standby",
    ),
}  # fmt: skip
