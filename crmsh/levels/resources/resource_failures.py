"""`crm resource` commands that show and clear failures, and trace agents."""

from __future__ import annotations

import time

from msgspec import Struct

from cib.values.attribute_names import base_name
from cib.values.scalars import INFINITY, score_or
from crmd.messages import Done
from crmsh.levels.framework.autocommit import FORCE_WORDS
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.stray_arguments import reject_stray
from ipc.text.control_characters import join_lines
from manage.configuration.change.edit_configuration import edit, read_copy
from manage.configuration.editing.working_copy import WorkingCopy
from manage.nodes.attributes_and_standby import node_element
from manage.resources.operations.agent_tracing import trace as let_trace
from manage.resources.operations.agent_tracing import untrace as end_trace
from manage.resources.operations.cleanup_targets import check_resource, clean_up
from manage.resources.operations.failcounts import delete_failcount, failcounts_of, set_failcount
from manage.state.status.failures import failure_lines, failures_of
from manage.state.status.pending_actions import describe_pending
from manage.state.status.reader import read_status
from manage.state.status.resource_location import primitive_names


class FailCountAttribute(Struct, frozen=True):
    """The node attribute that counts the failures of one operation."""

    node: str
    name: str
    count: int
    """1000000 is INFINITY."""


class FailCountAttributes(Struct, frozen=True):
    """The fail counts of a resource. The list is empty if the resource has not failed."""

    attributes: list[FailCountAttribute]


def _cleanup(session: ShellSession, arguments: list[str], refresh: bool) -> None:
    words = [word for word in arguments if word not in FORCE_WORDS]
    reject_stray(session, words[2:])
    resource = words[0] if words else ""
    node = words[1] if len(words) > 1 else ""

    def ask(name: str) -> Done:
        client = session.backend.client()
        limit_ms, is_forced = _report_pending(session, name, node), session.force or words != arguments
        return client.cleanup(name, node, refresh=refresh, abandon=is_forced, limit_ms=limit_ms)

    if resource:
        copy = read_copy(session.backend)
        check_resource(copy, resource)
        resource, done = clean_up(copy, resource, ask, alone=words != arguments)
    else:
        done = ask("")
    what = "history" if refresh else "failures"
    session.info(
        done.text or f"{what} of {resource or 'all resources'} on {node or 'all nodes'} cleared, probing again"
    )


def _report_pending(session: ShellSession, resource: str, node: str) -> int:
    """Print the pending resource operations that a cleanup must wait for, and return their longest timeout in
    milliseconds.
    """
    data = session.backend.parsed()
    status = read_status(data)
    inside = primitive_names(status.resources, resource) if resource else None
    status.under_way = [
        each
        for each in status.under_way
        if (inside is None or base_name(each.resource) in inside) and node in ("", each.node)
    ]
    status.fencing = []
    for sentence in describe_pending(status, int(time.time())):
        session.info(f"waiting for a pending operation: {sentence}")
    return max((each.limit_ms for each in status.under_way), default=0)


def cleanup(session: ShellSession, arguments: list[str]) -> None:
    """Clear failed operations and fail counts."""
    _cleanup(session, arguments, refresh=False)


def refresh(session: ShellSession, arguments: list[str]) -> None:
    """Clear the whole operation history, so that the resources are probed again."""
    _cleanup(session, arguments, refresh=True)


def failures(session: ShellSession, arguments: list[str]) -> None:
    """Show the failed operations with their last error output, and the fail counts."""
    data = session.backend.parsed()
    status = read_status(data)
    wanted = None
    if arguments:
        check_resource(WorkingCopy(data.root), arguments[0])
        wanted = primitive_names(status.resources, arguments[0])
    text = join_lines(failure_lines(status, int(time.time()), wanted)) or "No failed operations."
    session.report(failures_of(status, wanted), text)


def _is_time(word: str) -> bool:
    return word[:1].isdigit()


def trace(session: ShellSession, arguments: list[str]) -> None:
    """Enable agent tracing for a resource's operations."""
    name, *words = arguments
    directory = next((word for word in words if word.startswith("/")), "")
    interval = next((word for word in words if _is_time(word)), "")
    operation = next((word for word in words if word not in (directory, interval, "force")), "")
    reject_stray(session, words, (directory, interval, operation), ignored=("force",))

    def change(copy: WorkingCopy) -> list[str]:
        return let_trace(copy, name, operation, interval, directory)

    traced = edit(session.backend, change, session.force)
    where = directory or "$HA_VARLIB/trace_ra (usually /var/lib/heartbeat/trace_ra)"
    session.info(
        f"tracing starts with the next run of {', '.join(traced)}; the traces are written to {where} on the "
        "node that runs the resource"
    )


def untrace(session: ShellSession, arguments: list[str]) -> None:
    """Disable agent tracing for a resource's operations."""
    name, *words = arguments
    interval = next((word for word in words if _is_time(word)), "")
    operation = next((word for word in words if word != interval), "")
    reject_stray(session, words, (interval, operation))
    ended = edit(session.backend, lambda copy: end_trace(copy, name, operation, interval), session.force)
    session.info(
        f"no longer traced: {', '.join(ended)}" if ended else f"tracing was not enabled for '{' '.join(arguments)}'"
    )


def failcount(session: ShellSession, arguments: list[str]) -> None:
    """Show, set or delete fail counts."""
    resource, verb = arguments[:2]
    node = arguments[2] if len(arguments) > 2 else ""
    if verb == "show":
        reject_stray(session, arguments[3:])
        copy = read_copy(session.backend)
        check_resource(copy, resource)
        if node:
            node_element(copy, node)
        found = failcounts_of(session.backend.parsed(), resource, node)
        lines = [] if node else [f"scope=status name={name} value={value} node={at}" for at, name, value in found]
        total = sum(score_or(value) for _, _, value in found)
        session.report(
            FailCountAttributes([FailCountAttribute(at, name, score_or(value)) for at, name, value in found]),
            join_lines(lines)
            or f"scope=status name=fail-count-{resource} value={total if total < INFINITY else 'INFINITY'}",
        )
    elif verb == "set" and 4 <= len(arguments) <= 6:
        check_resource(read_copy(session.backend), resource)
        if not set_failcount(session.backend, resource, node, arguments[3], arguments[4:]):
            session.info(f"'{resource}' has no fail count on {node}, so nothing was changed")
    elif verb == "delete":
        reject_stray(session, arguments[3:])
        delete_failcount(session.backend, resource, node)
    else:
        raise CommandError(
            "expected: failcount RSC show [NODE], RSC set NODE VALUE [OPERATION [INTERVAL]], RSC delete NODE"
        )
