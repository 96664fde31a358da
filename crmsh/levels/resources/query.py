"""The `query` level: conditions that scripts test by exit code."""

from __future__ import annotations

import time
from collections.abc import Callable

from crmd.client_errors import ClientError
from crmsh.levels.framework.command_framework import Command, CommandError, Level, ShellSession, commands
from manage.cib_backend import BackendError
from manage.state.status.conditions import (
    NO_DC,
    NODE_STATES,
    RESOURCE_SETTINGS,
    RESOURCE_STATES,
    Answer,
    cluster_of,
    node_is,
    resource_has,
    resource_is,
    resource_is_in,
)
from pengine.working_set.cluster_model import Cluster

_RESULTS = {True: ("true", 0), False: ("false", 3), None: ("unknown", 4)}
"""The output and exit code of each answer. Errors exit with 1 or 2, so they cannot be mistaken for an answer."""
_RESOURCE_CONDITIONS = (*RESOURCE_STATES, *RESOURCE_SETTINGS, "in")


def resource(session: ShellSession, arguments: list[str]) -> None:
    """Test the state, a setting or the parent of a resource."""
    name, condition, *rest = arguments
    _check_state(condition, _RESOURCE_CONDITIONS)
    if condition in RESOURCE_STATES:
        _report(session, lambda cluster: resource_is(cluster, *arguments))
        return
    if bool(rest) != (condition == "in"):
        raise CommandError(f"query: '{condition}' {'takes no node' if rest else 'needs a group, clone or bundle'}")

    def evaluate(cluster: Cluster) -> Answer:
        if session.backend.is_filtered():
            return Answer(None, "ACLs may hide part of the configuration")
        return resource_is_in(cluster, name, rest[0]) if rest else resource_has(cluster, name, condition)

    _report(session, evaluate)


def node(session: ShellSession, arguments: list[str]) -> None:
    """Test the state of a node."""
    _check_state(arguments[1], NODE_STATES)
    _report(session, lambda cluster: node_is(cluster, *arguments))


def _check_state(state: str, known: tuple[str, ...]) -> None:
    if state not in known:
        raise CommandError(f"query: unknown state '{state}': expected {', '.join(known)}")


def _report(session: ShellSession, evaluate: Callable[[Cluster], Answer]) -> None:
    found = _answer(session, evaluate)
    word, code = _RESULTS[found.answer]
    session.exit_code = max(session.exit_code, code)
    session.report(found, f"{word}: {found.reason}" if found.reason else word)


def _answer(session: ShellSession, evaluate: Callable[[Cluster], Answer]) -> Answer:
    backend = session.backend
    if not backend.live:
        return evaluate(cluster_of(backend.parsed(), int(time.time())))
    try:
        document, state = backend.parsed(), backend.client().state()
    except (BackendError, ClientError) as error:
        return Answer(None, error.text)
    # The controller learns of a partition before a DC has recorded it in the CIB.
    if not state.dc:
        return NO_DC
    cluster = cluster_of(document, int(time.time()))
    cluster.quorate = cluster.quorate and state.quorate
    recorded = {each.name_lower for each in cluster.nodes if each.online and not each.is_remote_kind}
    if lost := sorted(recorded - {name.lower() for name in state.members}):
        return Answer(None, f"the DC has not yet recorded that {', '.join(lost)} left the cluster")
    return evaluate(cluster)


LEVEL = Level(
    name="query",
    summary="test a condition and answer by exit code",
    commands=commands(
        Command("resource", resource, "resource RSC {STATE [NODE]|SETTING|in PARENT}",
                "test the state of a resource", minimum=2, maximum=3,
                arguments=("resource", "|".join(_RESOURCE_CONDITIONS), "node"), example="resource db promoted n1"),
        Command("node", node, f"node NODE {{{'|'.join(NODE_STATES)}}}", "test the state of a node", minimum=2,
                maximum=2, arguments=("node", "|".join(NODE_STATES)), example="node n1 online"),
    ),
)  # fmt: skip
