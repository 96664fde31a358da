"""`crm history` commands that list, show and explain past transitions."""

from __future__ import annotations

import re
from collections.abc import Iterable

from msgspec import UNSET, Struct, UnsetType

from crmsh.invocation.cib_selection import file_backend
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_progress import wait_until_idle
from crmsh.levels.framework.json_documents import Names, Text
from crmsh.levels.framework.stray_arguments import reject_stray
from crmsh.shell.history_log import in_detail, show_entries
from crmsh.shell.history_sessions import history_of
from crmsh.tools.crm_mon import status_document
from ipc.text.control_characters import join_lines
from ipc.text.integer_parsing import is_number
from ipc.tool_error import Failure
from manage.cib_backend import BackendError
from manage.state.history.history_session import AFTER_S, HistoryBrowser
from manage.state.history.log_entry import LogEntry
from manage.state.history.log_filters import tags_of
from manage.state.history.scheduler_inputs import SavedInput
from manage.state.history.scheduler_replay import SchedulerReplay
from manage.state.history.time_formats import show_time
from manage.state.history.transitions import PastTransition
from manage.state.simulation.json_output import Prediction
from manage.state.status.json_html_output import Status
from pengine.local_timezone import process_zone

PLANS_SHOWN = 8
"""The number of actions shown in a transition's one-line summary."""


class Transition(Struct):
    """A past transition. Times are in seconds since the epoch."""

    node: str
    """The DC at the time."""
    number: int
    path: str
    """The saved scheduler input."""
    at: int
    ended: float | None = None
    outcome: str | None = None
    """`complete`, `incomplete` or `aborted`. Null if the log does not contain the outcome."""
    failures: list[str] = []
    """Descriptions of the actions that failed."""
    plan: Prediction | UnsetType = UNSET
    """Omitted by `peinputs`, and if the input is unreadable."""
    status: Status | UnsetType = UNSET
    """The status before the transition, with `transition N v`."""


class Transitions(Struct, frozen=True):
    """Past transitions, oldest first."""

    transitions: list[Transition]


def _document(each: PastTransition) -> Transition:
    found = Transition(each.kept.node, each.kept.number, str(each.kept.path), each.kept.at)
    if each.run is not None:
        found.ended, found.outcome, found.failures = each.run.over, each.run.outcome or None, each.run.orders.failures
    return found


def _document_with_plan(session: ShellSession, each: PastTransition) -> Transition:
    found = _document(each)
    try:
        found.plan = SchedulerReplay(each.kept).prediction()
    except Failure as error:
        session.warning(error.text)
    return found


def peinputs(session: ShellSession, arguments: list[str]) -> None:
    """List the saved scheduler inputs."""
    verbose = "v" in arguments
    history = history_of(session)
    ranges = [_range(word) for word in arguments if word != "v"]
    chosen = [kept for kept in history.inputs() if not ranges or any(a <= kept.number <= b for a, b in ranges)]
    if session.json:
        session.report(Transitions([_document(each) for each in history.transitions(chosen)]))
    elif not verbose:
        session.out(join_lines(str(kept.path) for kept in chosen))
    else:
        zone = process_zone()
        for each in history.transitions(chosen):
            session.out(f"{show_time(each.kept.at, zone)}  {each.kept.node}  {each.kept.path}  {each.label}")
    if not chosen:
        session.info(history.no_transitions)


def _range(word: str) -> tuple[int, int]:
    first, colon, last = word.partition(":")
    if not is_number(first) or (colon and not is_number(last)):
        raise CommandError(f"'{word}' is not a number or a range such as 440:444")
    return int(first), int(last or first)


def transitions(session: ShellSession, arguments: list[str]) -> None:
    """Print one line per transition with its number, time, duration, result and planned actions."""
    history = history_of(session)
    inputs = history.inputs()
    if session.json:
        session.report(Transitions([_document_with_plan(session, each) for each in history.transitions(inputs)]))
    else:
        for each in history.transitions(inputs):
            session.out(_line(each, len({kept.node for kept in inputs}) > 1))
    if not inputs:
        session.info(history.no_transitions)


def _line(each: PastTransition, several_nodes: bool) -> str:
    name = f"{each.kept.node}:{each.kept.number}" if several_nodes else str(each.kept.number)
    try:
        plans = SchedulerReplay(each.kept).planned_actions()
    except Failure as error:
        plans = [f"unreadable: {error.text}"]
    if len(plans) > PLANS_SHOWN + 1:
        plans[PLANS_SHOWN:] = [f"and {len(plans) - PLANS_SHOWN} more"]
    words = ", ".join(plans) or "nothing but monitors and clean-up"
    return f"{name:>5}  {show_time(each.kept.at, process_zone())}  {each.label}: {each.describe(words)}"


def transition(session: ShellSession, arguments: list[str]) -> None:
    """Show a transition's planned actions, log, tags or graph."""
    ignored = [word for word in arguments if re.fullmatch("actions|utilization|vv+", word)]
    words = [word for word in arguments if word not in ("nograph", "v", "scores", *ignored)]
    if words and words[0] in ("log", "tags", "showdot"):
        reject_stray(session, arguments, (*words[:2], "nograph"))
        _part(session, words[0], words[1:])
        return
    reject_stray(session, [*words[1:], *ignored], ignored=ignored)
    history = history_of(session)
    kept = history.find_input(words[0] if words else "")
    each = history.transitions([kept])[0]
    decision = SchedulerReplay(kept)
    if session.json:
        found = _document(each)
        found.plan = decision.prediction(scores="scores" in arguments)
        if "v" in arguments:
            found.status = status_document([], file_backend(str(kept.path)))
        session.report(found)
        return
    session.out(f"Transition {kept.number} of {kept.node}, {show_time(kept.at, process_zone())}: {each.label}")
    session.out(join_lines(f"  {line}" for line in decision.planned_actions()) or "  nothing but monitors and clean-up")
    for failure in each.run.orders.failures if each.run is not None else ():
        session.out(failure)
    text = decision.text(details="v" in arguments, scores="scores" in arguments)
    session.out(f"\n{text}" if text else "")


def _part(session: ShellSession, part: str, arguments: list[str]) -> None:
    history = history_of(session)
    kept = history.find_input(arguments[0] if arguments else "")
    if part == "showdot":
        graph = SchedulerReplay(kept).graph()
        session.report(Text(graph), graph)
    elif part == "tags":
        tags = list(tags_of(_entries_of(history, kept)))
        session.report(Names(tags), " ".join(tags))
    else:
        show_entries(session, lambda entry: in_detail(history, entry), _entries_of(history, kept))


def _entries_of(history: HistoryBrowser, kept: SavedInput) -> Iterable[LogEntry]:
    """Return the log entries of all nodes from a scheduler run until the end of its transition."""
    run = history.transitions([kept])[0].run
    following = [other.at for other in history.inputs(all_times=True) if other.at > kept.at]
    end = run.over if run is not None and run.over is not None else min([*following, kept.at + AFTER_S])
    return history.entries(run.began if run is not None else kept.at, end)


def latest(session: ShellSession, arguments: list[str]) -> None:
    """Wait until the cluster is idle, then show the last transition and its log."""
    if history_of(session).source.live and session.backend.live:
        try:
            wait_until_idle(session)
        except BackendError:
            session.info("the cluster is not running on this node: showing the last recorded transition")
    transition(session, [])
    _part(session, "log", [])


def explain(session: ShellSession, arguments: list[str]) -> None:
    """Explain a resource's placement in a past transition."""
    kept = history_of(session).find_input(arguments[0])
    decision = SchedulerReplay(kept, complete=True)
    found = decision.explain(arguments[1], arguments[2] if len(arguments) > 2 else "")
    session.report(found, join_lines(found.lines))
