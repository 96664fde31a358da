"""The `site` level, which manages tickets in multi-site (geo) clusters."""

from __future__ import annotations

import shlex
import time

from cib.tree.xml import Element
from cib.values.ticket_leases import lease_end
from crmsh.levels.framework.autocommit import FORCE_WORDS
from crmsh.levels.framework.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from manage.common.crm_syntax_errors import did_you_mean
from manage.geo_tickets.ticket_changes import change_ticket, check_manual_grant, delete_ticket_state
from manage.geo_tickets.tickets import SWITCHES, TicketAttributes, tickets
from manage.state.status.model import TicketView

_VERBS = (*SWITCHES, "show", "time", "delete")
_QUESTIONS = {
    "grant": "Granting '{}' to two sites runs its resources twice. Have you verified that no other site holds it?",
    "revoke": "Revoking '{}' applies the loss-policy to the resources that depend on it. Continue?",
    "delete": "This deletes all state of ticket '{}' at this site. Continue?",
}
"""The confirmation prompt of each action. --force skips it."""


def ticket(session: ShellSession, arguments: list[str]) -> None:
    """Grant, revoke, suspend, activate, show or delete a ticket."""
    words = [word for word in arguments if word not in FORCE_WORDS]
    if len(words) != 2:
        raise CommandError(f"ticket: expected an action and a ticket, found '{' '.join(words)}'")
    verb, name = words
    if verb not in _VERBS:
        raise CommandError(f"ticket: unknown action '{verb}': expected {', '.join(_VERBS)}{did_you_mean(verb, _VERBS)}")
    root = session.read_cib()
    if verb in ("show", "time"):
        found = _known(root, name)
        expires = lease_end(found.attributes)
        expired = expires is not None and expires <= time.time()
        if verb == "show":
            text = f"ticket {name} is {'expired' if expired else 'granted' if found.granted else 'revoked'}"
        elif found.last_granted is None:
            raise CommandError(f"ticket '{name}' was never granted to this site")
        else:
            text = f"ticket {name} last time granted on {time.ctime(found.last_granted)}"
        session.report(TicketView(name, found.granted, found.standby, found.last_granted, expires, expired), text)
        return
    if verb == "grant":
        check_manual_grant(root, name)
    force = (
        session.force
        or len(words) < len(arguments)
        or (verb in _QUESTIONS and session.confirm(_QUESTIONS[verb].format(name)))
    )
    if verb == "delete":
        delete_ticket_state(session.backend, root, name, force=force)
    else:
        attribute, value = SWITCHES[verb]
        change_ticket(session.backend, root, name, {attribute: value}, [], force=force)
        if verb == "grant" and name in (known := tickets(root)) and known[name].standby:
            session.warning(
                f"'{name}' is granted but in standby: its resources stay stopped until you run 'crm site "
                f"ticket activate {shlex.quote(name)}'"
            )


def _known(root: Element, name: str) -> TicketAttributes:
    found = tickets(root)
    if name not in found:
        raise CommandError(f"this site has no ticket '{name}'{did_you_mean(name, list(found))}")
    return found[name]


def _complete(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if not before:
        return [Completion(verb) for verb in _VERBS]
    return [Completion(name) for name in tickets(session.read_cib())] if len(before) == 1 else []


LEVEL = Level(
    name="site",
    summary="manage the tickets of a multi-site cluster",
    commands=commands(
        Command("ticket", ticket, f"ticket {{{'|'.join(_VERBS)}}} TICKET [--force]",
                "grant, revoke, show or delete a ticket", minimum=2, maximum=3, changes=True, complete=_complete,
                example="ticket standby db-owner"),
    ),
)  # fmt: skip
