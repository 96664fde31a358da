"""Replaces the certificate authority (CA) for remote nodes without downtime.

There are three steps, each completed everywhere before the next. The remote nodes add the new CA, the members switch to
a certificate from it, and the remote nodes drop the old CA. Every remote node therefore trusts every member throughout,
and repeating an interrupted rotation completes it.

Remote nodes keep their own certificates, and members keep the old CAs to verify them. An old CA key cannot be used to
impersonate a remote node, because each is identified by its certificate's fingerprint.
"""

from __future__ import annotations

import ssl
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from cib.configuration import voters
from crmd.remote_access.remote_node_certificates import member_context
from crmd.remote_messages import Here, Knock, Trust, Trusted
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.access.remote_node_certificates import create_replacement_ca
from manage.cib_backend import Backend
from manage.nodes.joining.ca_distribution import replace_on_all_members
from manage.nodes.remote_execution.remote_node_requests import JoinedMachine, NoAnswer, ask_machine, joined_machines

AGAIN = "all members can still connect to all remote nodes. Fix the following problems and repeat the command"
AT_ONCE = 32


@dataclass(frozen=True, slots=True)
class LeftOut:
    """The members and remote nodes that were skipped when the certificate authority (CA) was replaced.

    They still have only the old CA.
    """

    members: list[str]
    machines: list[str]


def rotate_authority(config: Path, backend: Backend, tell: Callable[[str], None], *, force: bool) -> LeftOut:
    """Replace the cluster's certificate authority (CA) with a new one on all members and remote nodes.

    With `force`, skip offline members and unreachable remote nodes. Raises Failure or ClientError.
    """
    document, state = backend.parsed(), backend.client().state()
    machines = joined_machines(document)
    if not machines:
        raise Failure(
            exit_codes.UNAVAILABLE, "the cluster has no remote nodes. To add one, run 'crm cluster add --remote NAME'"
        )
    if not state.quorate:
        raise Failure(
            exit_codes.TRY_AGAIN,
            "cannot rotate the CA without quorum: the unreachable members would lose access to their remote nodes",
        )
    off = sorted(set(voters(document)) - set(state.members))
    # Contact every remote node before the first change. A node that misses the new CA would reject all members.
    silent = _send_to_all(config, machines, Knock())
    if (off or silent) and not force:
        text = (
            "some nodes are unreachable, so nothing was changed. Use 'crm -F' to skip them; they must "
            "then join the cluster again"
        )
        raise Failure(exit_codes.UNAVAILABLE, text, (*(f"{name}: offline" for name in off), *_lines(silent)))
    machines = [each for each in machines if each.name not in silent]

    authority, files = create_replacement_ca(config)
    _raise_on_errors(_send_to_all(config, machines, Trust(authority, alone=False)))
    tell(f"the new CA is now trusted by {', '.join(each.name for each in machines) or 'no remote node'}")
    _raise_on_errors(replace_on_all_members(config, state.members, files))
    tell(f"the new member certificate is now used by {', '.join(state.members)}")
    _raise_on_errors(_send_to_all(config, machines, Trust(authority, alone=True)))
    tell("the remote nodes no longer trust the old CA")
    return LeftOut(off, sorted(silent))


def _raise_on_errors(troubles: dict[str, str]) -> None:
    if troubles:
        raise Failure(
            exit_codes.ERROR, f"some nodes could not update their certificates, but {AGAIN}", _lines(troubles)
        )


def _lines(troubles: dict[str, str]) -> tuple[str, ...]:
    return tuple(f"{name}: {trouble}" for name, trouble in troubles.items())


def _send_to_all(config: Path, machines: list[JoinedMachine], message: Knock | Trust) -> dict[str, str]:
    """Send a message to all given remote nodes. Return an error message for each node that failed."""
    context = member_context(config)
    with ThreadPoolExecutor(AT_ONCE) as pool:
        troubles = pool.map(lambda each: _send(context, each, message), machines)
        return {each.name: trouble for each, trouble in zip(machines, troubles, strict=True) if trouble}


def _send(context: ssl.SSLContext, machine: JoinedMachine, message: Knock | Trust) -> str:
    """Send a CA rotation message to one remote node. Return the reason for a failure, or "" on success."""
    try:
        if isinstance(message, Knock):
            ask_machine(context, machine, message, Here)
        elif trouble := ask_machine(context, machine, message, Trusted).trouble:
            return ascii(trouble)
    except NoAnswer as error:
        return str(error)
    return ""
