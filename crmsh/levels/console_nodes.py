"""`crm console enable --all`: the other nodes."""

from __future__ import annotations

from collections.abc import Sequence

from crmsh.levels.framework import CommandError, ShellSession
from crmsh.levels.remote import copy_to
from manage.actions.other_nodes import is_here, known_nodes, run_on, why

ENABLE_S = 120.0


def enable_others(session: ShellSession, arguments: Sequence[str]) -> None:
    """Have the console run on them as here, with the same users and logins. Raises CommandError for who is left out."""
    others = [node for node in known_nodes(session.backend) if not is_here(node)]
    if not others:
        session.info("this is the only node")
        return
    # First the users and the key of the sessions: else each node would make its own.
    failed = copy_to(session, others)
    ready = [node for node in others if node not in failed]
    for ran in run_on(ready, ["crm", "console", "enable", *arguments], ENABLE_S):
        if ran.code:
            failed.append(ran.node)
            session.error(f"{ran.node}: {why(ran)}")
        else:
            session.out(ran.out)
    if failed:
        raise CommandError(f"the console does not run on {', '.join(failed)}; there: crm console enable")
