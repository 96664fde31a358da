"""Read-only `crm resource` commands: status, location, constraints, operations and scores."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec import Struct

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.root_commands import report_leftover_constraints
from crmsh.tools import crm_mon
from crmsh.tools.crm_resource_operations import operation_history, operation_lines
from ipc.lazy_import import on_demand
from ipc.text.control_characters import join_lines
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.resource_references import constraints_of, refers_to
from manage.configuration.editing.show import text_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.cleanup_targets import check_resource
from manage.state.status.resource_location import location_lines, places_of

if TYPE_CHECKING:
    from manage.configuration.editing import as_json
    from manage.state.command_outcomes import predicted_actions
else:
    as_json = on_demand("manage.configuration.editing.as_json")
    predicted_actions = on_demand("manage.state.command_outcomes.predicted_actions")


class Location(Struct, frozen=True):
    """The nodes on which a resource is active."""

    resource: str
    nodes: list[str]
    promoted: list[str]
    """The nodes on which the resource is promoted."""


class Locations(Struct, frozen=True):
    """The locations of the named resources."""

    locations: list[Location]


def operations(session: ShellSession, arguments: list[str]) -> None:
    """Print the operations recorded in a resource's history."""
    data = session.backend.parsed()
    if arguments:
        check_resource(copy := WorkingCopy(data.root), arguments[0])
        if arguments[1:] and arguments[1] not in copy.all_node_names():
            session.warning(f"there is no node '{arguments[1]}'")
    if session.json:
        session.report(operation_history(data, *arguments))
    else:
        session.out(join_lines(operation_lines(data, *arguments)))


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the status of all resources, or the location of the named ones."""
    if arguments:
        locate(session, arguments)
        return
    options = ["-1", "--exclude=all", "--include=resources", "-r"]
    if session.json:
        session.report(crm_mon.status_document(options, session.backend))
        return
    crm_mon.run(options, session.backend, session.out_stream, session.err_stream, colours=session.colours)
    report_leftover_constraints(session)


def locate(session: ShellSession, arguments: list[str]) -> None:
    """Print the nodes on which each resource is running."""
    data = session.backend.parsed()
    copy = WorkingCopy(data.root)
    for name in arguments:
        check_resource(copy, name)
        if session.json:
            places = places_of(data, name)
            promoted = [node for node, is_promoted in places if is_promoted]
            session.report(Locations([Location(name, list(dict(places)), promoted)]), append=True)
            continue
        running, missing = location_lines(data, name)
        session.out(join_lines(running))
        for line in missing:
            session.err_stream.write(f"{line}\n")


def constraints(session: ShellSession, arguments: list[str]) -> None:
    """Print the constraints that refer to a resource."""
    copy = read_copy(session.backend)
    found = [element for element in constraints_of(copy.root) if refers_to(element, arguments[0])]
    if session.json:
        session.report(as_json.exported(found, session.obscured))
    else:
        session.out(text_of(copy, found, session.style))


def scores(session: ShellSession, arguments: list[str]) -> None:
    """Print each resource's placement score on each node."""
    if session.json:
        session.report(predicted_actions.prediction_of(session.backend.parsed(), scores=True))
    else:
        session.out(join_lines(predicted_actions.scores_of(session.backend.parsed())))
