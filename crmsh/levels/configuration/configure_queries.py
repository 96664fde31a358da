"""`crm configure` commands that inspect the working copy: diff, simulation, properties, timeouts and graph."""

from __future__ import annotations

from msgspec import Struct

from cib.document import Document
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.json_documents import Diff, Names, Settings, Text
from crmsh.shell.external_programs import draw
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.verify import verify
from manage.configuration.editing.advised_timeouts import (
    OperationTimeout,
    apply_advised_timeouts,
    operation_timeouts,
)
from manage.configuration.editing.conflict_resolution import rebase
from manage.configuration.editing.graphviz_output import dot_of
from manage.configuration.editing.properties import PROPERTY_DEFAULTS, naming_notice, property_value
from manage.configuration.editing.text_diff import configuration_differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.command_outcomes.predicted_actions import (
    actions_of,
    capacities_of,
    placement_of,
    plan_of,
    prediction_of,
    scores_of,
)


class OperationTimeouts(Struct, frozen=True):
    """The effective timeouts, by resource."""

    operations: dict[str, list[OperationTimeout]]


def show_changes(session: ShellSession, arguments: list[str]) -> None:
    """Print the pending changes as a diff."""
    before, after = session.copy.base, session.copy.cib
    diff = "\n".join(configuration_differences(before, after, ("committed", "working copy"), context=1))
    session.report(Diff(diff), diff)


def explain(session: ShellSession, arguments: list[str]) -> None:
    """Explain where the scheduler would place a resource if the pending configuration changes were committed."""
    found = placement_of(_on_current_cib(session).document, *arguments)
    session.report(found, "\n".join(found.lines))


def _on_current_cib(session: ShellSession) -> WorkingCopy:
    """Return the pending changes with the current status. At the prompt, a failover may have happened since."""
    return rebase(session.copy, session.read_cib(), lambda _: "yours") if session.interactive else session.copy


_PTEST_WORDS = ("scores", "utilization", "actions", "nograph")
"""Arguments of `ptest`. `nograph` is accepted for compatibility; `ptest` never draws a graph."""


def simulate(session: ShellSession, arguments: list[str]) -> None:
    """Print the actions that the cluster would take if the working copy were committed."""
    unknown = next((word for word in arguments if word not in _PTEST_WORDS and word.strip("v")), "")
    if unknown:
        raise CommandError(f"ptest: unknown argument '{unknown}': expected {', '.join(_PTEST_WORDS)}")
    copy = _on_current_cib(session)
    loops = [each for each in verify(copy.document) if each.code == "constraint.loop"]
    for loop in loops:
        session.warning(loop.at(0).sentence())
    data = copy.document if session.status is None else Document.of(session.status.combined_with(copy.cib))
    if session.json:
        scores, utilization = "scores" in arguments, "utilization" in arguments
        session.report(prediction_of(data, operations="actions" in arguments, scores=scores, utilization=utilization))
        return
    lines = plan_of(data)
    if loops and not lines:
        lines = ["nothing would be done now, but a resource in an ordering loop cannot start again once it stops"]
    session.out("\n".join(lines) if lines else "nothing would be done")
    for word, more in (("actions", actions_of), ("scores", scores_of), ("utilization", capacities_of)):
        if word in arguments:
            session.out("\n".join(more(data)))


def get_property(session: ShellSession, arguments: list[str]) -> None:
    """Print the values of cluster properties, or list all property names."""
    as_boolean = arguments[:1] in (["-t"], ["--true"])
    names = arguments[1:] if as_boolean else arguments
    if not names:
        session.report(Names(sorted(PROPERTY_DEFAULTS)), "\n".join(sorted(PROPERTY_DEFAULTS)))
        return
    values: dict[str, str | None] = {}
    for name in names:
        value = property_value(session.copy, name)
        if value is None:
            raise CommandError(f"there is no property '{name}'{did_you_mean(name, list(PROPERTY_DEFAULTS))}")
        if notice := naming_notice(session.copy, name):
            session.info(notice)
        truth = value.lower() in ("true", "yes", "on", "1", "y")
        values[name] = shown = ("true" if truth else "false") if as_boolean else value
        session.report(Settings(values), shown)


def default_timeouts(session: ShellSession, arguments: list[str]) -> None:
    """Return operation timeouts to the values that the agents advise."""
    apply_advised_timeouts(session.copy, arguments)


def operations(session: ShellSession, arguments: list[str]) -> None:
    """Print the effective settings of each resource operation, and where each value is defined."""
    found = operation_timeouts(session.copy, arguments or session.copy.names("primitive"))
    lines = [
        line for name, timeouts in found.items() for line in (f"{name}:", *(f"  {each.line}" for each in timeouts))
    ]
    session.report(OperationTimeouts(found), "\n".join(lines))


def graph(session: ShellSession, arguments: list[str]) -> None:
    """Draw the dependencies between resources, or print them in Graphviz format."""
    if not arguments:
        raise CommandError("usage: graph dot [FILE [svg|png|…]]")
    if arguments[0] != "dot":
        raise CommandError(f"unknown kind of graph '{arguments[0]}': expected dot")
    text = dot_of(session.copy)
    if len(arguments) > 1:
        draw(text, arguments[1], *arguments[2:])
    else:
        session.report(Text(text), text)
