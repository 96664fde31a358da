"""The `cibstatus` level: edit a copy of the cluster status and simulate the scheduler's response."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import redirect_stderr, redirect_stdout

from msgspec import Struct

from cib.tree.xml import MalformedXml, parse_xml, to_text
from cib.values.scalars import ValueFormatError, is_false, is_true, parse_interval_ms
from crmsh.invocation.cib_selection import file_backend
from crmsh.invocation.shadow_copies import shadow_path
from crmsh.levels.framework.command_framework import Command, CommandError, Completion, Level, ShellSession, commands
from crmsh.levels.framework.json_documents import Text, Value
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.completion_sources import source
from crmsh.tools import crm_simulate
from ipc.system import syscalls
from ipc.text.integer_parsing import is_number
from manage.cib_backend import Backend, BackendError, FileBackend
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.option_parser import UsageError
from manage.state.command_outcomes.predicted_actions import prediction_of
from manage.state.simulation.editable_status import StatusCopy
from manage.state.simulation.injected_events import (
    ACTIVATING,
    FAILING,
    GRANTING,
    OFFLINE,
    ONLINE,
    REVOKING,
    STANDBY,
    Injections,
    NodeModified,
    ResultInjected,
    TicketModified,
)
from manage.state.status.display_options import ShowOptions
from manage.state.status.json_html_output import Status, status_document
from manage.state.status.queries import active_nodes
from manage.state.status.service_status import read_status_with_services

EXIT_CODES = ("success", "generic", "args", "unimplemented", "perm", "installed", "configured", "not_running",
              "master", "failed_master")  # fmt: skip
"""The names of the OCF exit codes, indexed by code."""
STATUSES = {"done": None, "timeout": 1, "error": 1, "notsupported": 3}
"""The exit code implied by each operation status. None means that the user supplies the code."""
OPERATIONS = ("probe", "monitor", "start", "stop", "promote", "demote", "notify", "migrate_to", "migrate_from")
NODE_STATES = ("online", "offline", "unclean")
TICKET_STATES = ("grant", "revoke", "standby", "activate")


class SimulatedStatus(Struct, frozen=True):
    """The status after a simulated transition."""

    status: Status


def _copy(session: ShellSession) -> StatusCopy:
    if session.status is None:
        load(session, ["live"])
    assert session.status is not None
    return session.status


def load(session: ShellSession, arguments: list[str]) -> None:
    """Load the CIB status section for simulations from a file, a shadow CIB or the cluster.

    Earlier edits to the simulated status are discarded.
    """
    origin = arguments[0]
    session.status = StatusCopy(origin, _place(session, origin).read())
    for warning in session.status.warnings:
        session.warning(warning)


def _place(session: ShellSession, name: str) -> Backend:
    if name == "live":
        return session.backend
    kind, colon, shadow = name.partition(":")
    return file_backend(str(shadow_path(shadow)), shadow) if colon and kind == "shadow" else file_backend(name)


def save(session: ShellSession, arguments: list[str]) -> None:
    """Save the simulated status to a CIB file.

    In an existing file, only the status section is replaced. A new file also gets the configuration that is being
    edited.
    """
    status = _copy(session)
    name = arguments[0] if arguments else status.origin
    target = _place(session, name)
    if name == "live" or not isinstance(target, FileBackend):
        raise CommandError("save: cannot overwrite the live status: specify a file or shadow:NAME")
    try:
        base = parse_xml(target.read())
    except BackendError:
        base = session.copy.cib
    except MalformedXml as error:
        raise CommandError(f"{name} exists and is not a CIB, so it was not overwritten: {error}") from None
    target.write(status.combined_with(base))


def origin(session: ShellSession, arguments: list[str]) -> None:
    """Print the source from which the status was loaded."""
    name = _copy(session).origin
    session.report(Value(name), name)


def show(session: ShellSession, arguments: list[str]) -> None:
    """Print the status as XML, or list the changes made to it."""
    reject_stray(session, arguments, ("changed",))
    status = _copy(session)
    text = "\n".join(status.changes) if arguments else to_text(status.status)
    session.report(Text(text), text)


def quorum(session: ShellSession, arguments: list[str]) -> None:
    """Set the simulated quorum state."""
    value = arguments[0]
    if not is_true(value) and not is_false(value):
        raise CommandError(f"quorum: '{value}' is neither true nor false")
    _change(session, f"quorum {value}", lambda injections: setattr(injections, "quorum", value))


def node(session: ShellSession, arguments: list[str]) -> None:
    """Mark a node as online, offline or unclean in the simulated status."""
    name, state = arguments
    action = dict(zip(NODE_STATES, (ONLINE, OFFLINE, FAILING), strict=True)).get(_one_of("node", state, NODE_STATES))
    assert action is not None
    known = session.copy.all_node_names()
    if name not in known:
        raise CommandError(f"there is no node '{name}'{did_you_mean(name, known)}; nodes: {', '.join(known)}")
    _change(session, f"node {name} {state}", lambda asked: asked.nodes.append(NodeModified(action, name)))


def ticket(session: ShellSession, arguments: list[str]) -> None:
    """Set the state of a ticket in the simulated status."""
    name, state = arguments
    actions = dict(zip(TICKET_STATES, (GRANTING, REVOKING, STANDBY, ACTIVATING), strict=True))
    action = actions[_one_of("ticket", state, TICKET_STATES)]
    _change(session, f"ticket {name} {state}", lambda asked: asked.tickets.append(TicketModified(action, name)))


def operation(session: ShellSession, arguments: list[str]) -> None:
    """Inject an operation result into the simulated status."""
    task, resource, *rest = arguments
    name, colon, seconds = task.partition(":")
    _one_of("op", name, OPERATIONS)
    rc, where = _result(rest, session.copy.all_node_names())
    interval_ms = 0
    if name == "monitor":
        interval_ms = _milliseconds(seconds) if colon else _first_monitor_ms(session, resource)
    spec = (
        f"{resource}_{'monitor' if name == 'probe' else name}_{interval_ms}@{where or _active(session, resource)}={rc}"
    )
    try:
        result = ResultInjected(spec)
    except UsageError as error:
        raise CommandError(f"op: {error}") from None
    _change(session, f"op {' '.join(arguments)}", lambda injections: injections.results.append(result))


def _result(words: list[str], nodes: list[str]) -> tuple[int, str]:
    """Parse the exit code and node of an operation, given in any order."""
    rc, status, node = None, "done", ""
    for word in words:
        if word in EXIT_CODES:
            rc = EXIT_CODES.index(word)
        elif is_number(word):
            rc = int(word)
        elif word in STATUSES:
            status = word
        elif word in nodes:
            node = word
        else:
            known = [*EXIT_CODES, *STATUSES, *nodes]
            raise CommandError(
                f"op: '{word}' is not an exit code, an operation status or a node{did_you_mean(word, known)}"
            )
    counts = STATUSES[status] if status != "done" else rc
    if counts is None:
        raise CommandError(f"op: the result is missing: expected a number or one of {', '.join(EXIT_CODES)}")
    return counts, node


def _milliseconds(text: str) -> int:
    try:
        return parse_interval_ms(text)
    except ValueFormatError as error:
        raise CommandError(f"op: '{text}' is not {error.expected}") from None


def _first_monitor_ms(session: ShellSession, resource: str) -> int:
    """Return the interval of the resource's first recurring monitor, or 0 (a probe) if it has none."""
    element = session.copy.find(resource)
    if element is None:
        return 0
    intervals = (_milliseconds(e.get("interval", "0")) for e in element.iter("op") if e.get("name") == "monitor")
    return next((interval for interval in intervals if interval), 0)


def _active(session: ShellSession, resource: str) -> str:
    found = active_nodes(parse_xml(_copy(session).document), resource)
    if len(found) != 1:
        where = f"runs on {', '.join(found)}" if found else "is not running"
        raise CommandError(f"op: specify a node, because '{resource}' {where}")
    return found[0]


def _one_of(command: str, word: str, known: tuple[str, ...]) -> str:
    if word not in known:
        raise CommandError(f"{command}: expected {', '.join(known)}, not '{word}'")
    return word


def _change(session: ShellSession, words: str, ask: Callable[[Injections], None]) -> None:
    injections = Injections()
    ask(injections)
    problems = _copy(session).change(injections, words)
    if problems:
        raise CommandError("; ".join(problems))


def run(session: ShellSession, arguments: list[str]) -> None:
    """Show what the cluster would do."""
    _simulate(session, "--run", arguments)


def simulate(session: ShellSession, arguments: list[str]) -> None:
    """Show each action that the cluster would take, and the resulting status."""
    _simulate(session, "--simulate", arguments)


def _simulate(session: ShellSession, how: str, arguments: list[str]) -> None:
    options = [how]
    for word in arguments:
        if word in ("scores", "utilization"):
            options.append(f"--show-{word}")
        elif word != "nograph" and word.strip("v"):
            raise CommandError(f"unknown argument '{word}': expected scores, utilization, nograph")
    if session.json:
        _report_simulation(session, arguments, executes=how == "--simulate")
        return
    # Use an in-memory file, so that nothing is left behind if the shell is killed.
    with open(syscalls.memfd_create("cib.xml"), "wb") as file:
        file.write(_copy(session).document)
        file.flush()
        with redirect_stdout(session.out_stream), redirect_stderr(session.err_stream):
            code = crm_simulate.main([*options, "--xml-file", f"/proc/self/fd/{file.fileno()}"])
    if code:
        raise CommandError("the simulation did not complete", rc=code)


def _report_simulation(session: ShellSession, arguments: list[str], *, executes: bool) -> None:
    status = _copy(session)
    scores, utilization = "scores" in arguments, "utilization" in arguments
    session.report(prediction_of(status.document, operations=executes, scores=scores, utilization=utilization))
    if executes:
        after = StatusCopy(status.origin, status.document)
        after.run_transition()
        session.report(SimulatedStatus(status_document(read_status_with_services(after.document), ShowOptions())))


def _complete_operation(session: ShellSession, before: list[str], text: str) -> list[Completion]:
    if len(before) < 2:
        return source(session, "primitive") if before else [Completion(name) for name in OPERATIONS]
    return [*map(Completion, (*EXIT_CODES, *STATUSES)), *source(session, "node")]


_SHOWN = "scores|utilization|nograph"
LEVEL = Level(
    name="cibstatus",
    summary="simulate failures on a copy of the cluster status",
    commands=commands(
        Command("load", load, "load {FILE|shadow:NAME|live}",
                "load a cluster status and discard all simulated changes", minimum=1,
                maximum=1, arguments=("file",), example="load pe-input-7.bz2"),
        Command("save", save, "save [FILE|shadow:NAME]", "save the status to a file", maximum=1, arguments=("file",),
                example="save /tmp/node-lost.xml"),
        Command("origin", origin, "origin", "show where the simulated cluster status was loaded from",
                maximum=0, example="origin"),
        Command("show", show, "show [changed]", "show the status as XML, or the changes made to it", maximum=1,
                arguments=("changed",), example="show changed"),
        Command("quorum", quorum, "quorum {true|false}", "simulate gaining or losing quorum", minimum=1, maximum=1,
                arguments=("true|false",), example="quorum false"),
        Command("node", node, f"node NODE {{{'|'.join(NODE_STATES)}}}", "simulate a node joining, leaving or failing",
                minimum=2, maximum=2, arguments=("node", "|".join(NODE_STATES)), example="node alpha unclean"),
        Command("ticket", ticket, f"ticket TICKET {{{'|'.join(TICKET_STATES)}}}",
                "simulate a change of a ticket's state", minimum=2, maximum=2, arguments=("", "|".join(TICKET_STATES)),
                example="ticket db-owner revoke"),
        Command("op", operation, "op OPERATION[:INTERVAL] RSC RESULT [STATUS] [NODE]",
                "simulate the result of an operation", minimum=3, maximum=5, complete=_complete_operation,
                example="op monitor web not_running done alpha"),
        Command("run", run, "run [scores] [utilization]", "show what the cluster would do", arguments=(_SHOWN,),
                repeat=True, example="run scores"),
        Command("simulate", simulate, "simulate [scores] [utilization]",
                "simulate the cluster's response, and show each action and the resulting status",
                arguments=(_SHOWN,), repeat=True, example="simulate"),
    ),
)  # fmt: skip
