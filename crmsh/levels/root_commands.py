"""The commands of the root level."""

from __future__ import annotations

from typing import TYPE_CHECKING

from crmsh.invocation.tool_runner import reject_cib_file
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.shared_syntax import STATUS_OPTIONS
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.tools import crm_mon
from ipc.lazy_import import on_demand
from ipc.text.control_characters import join_lines
from manage.common.crm_syntax_errors import did_you_mean
from manage.state.simulation.placement_explanation import with_claims
from manage.state.status.controller_status import query_controller_status

if TYPE_CHECKING:
    from crmsh.levels.configuration import configure_commit
    from crmsh.shell import report_command
    from manage.configuration.change import edit_configuration
    from manage.resources.operations import move_constraints
    from manage.state.command_outcomes import predicted_actions
else:
    edit_configuration = on_demand("manage.configuration.change.edit_configuration")
    move_constraints = on_demand("manage.resources.operations.move_constraints")
    predicted_actions = on_demand("manage.state.command_outcomes.predicted_actions")
    configure_commit = on_demand("crmsh.levels.configuration.configure_commit")
    report_command = on_demand("crmsh.shell.report_command")


def status(session: ShellSession, arguments: list[str]) -> None:
    """Print the cluster status, like `crm_mon -1`."""
    # By default include inactive resources, so that a resource that is down is never hidden.
    options = ["-1"] if arguments else ["-1", "-r"]
    for word in arguments:
        if word.startswith("-"):
            options.append(word)
            continue
        name = next((known for known in STATUS_OPTIONS if known.startswith(word)), None)
        if name is None:
            raise CommandError(f"status: unknown argument '{word}'{did_you_mean(word, list(STATUS_OPTIONS))}")
        options.append(STATUS_OPTIONS[name])
    if session.json:
        session.report(crm_mon.status_document(options, session.backend))
        return
    if session.backend.live:
        options.append("--include=unserved")
    session.out_stream.flush()
    code = crm_mon.run(options, session.backend, session.out_stream, session.err_stream, colours=session.colours)
    if code:
        raise CommandError("the status could not be shown", rc=code)
    if not any("output-as" in option or option in ("-s", "-X") for option in options):
        report_leftover_constraints(session)


def report_leftover_constraints(session: ShellSession) -> None:
    """Report the constraints from earlier moves and bans that still restrict placement."""
    data = session.backend.read()
    if b'"cli-' not in data and b"-stopped-by-" not in data:
        return
    for left in move_constraints.leftovers(edit_configuration.read_copy(session.backend)):
        session.info(left.remedy.after(left.text))


def verify(session: ShellSession, arguments: list[str]) -> None:
    """Check the committed configuration."""
    reject_cib_file(arguments, "crm_verify --xml-file")
    reject_stray(session, arguments, ignored=("scores",))
    configure_commit.verify_copy(session, edit_configuration.read_copy(session.backend))


def report(session: ShellSession, arguments: list[str]) -> None:
    """Collect logs, configuration and scheduler inputs in a report."""
    report_command.report(session, arguments)


def explain(session: ShellSession, arguments: list[str]) -> None:
    """Explain a resource's placement, or why it does not run on a given node."""
    found = predicted_actions.placement_of(session.backend.parsed(), *arguments)
    if controller := query_controller_status(session.backend):
        found = with_claims(found.explanation, controller.topics)
    session.report(found, join_lines(found.lines))
