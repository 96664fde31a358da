"""`crm cluster drill --move|--stop|--reset NODE`: the prompts and output of a live drill."""

from __future__ import annotations

import os
import pwd
import signal
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType

import msgspec

from crmd.client import names_server
from crmd.incidents.records import Step
from crmd.running_drill_record import KINDS, Kind
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.tool_error import Failure
from manage.common.option_parser import Parsed
from manage.common.suggested_fix import advise
from manage.drill.live import admission, report, runner
from manage.drill.live.report import Plan
from manage.health.failover_readiness.planned import current_failover

_USAGE = (
    "drill [--move NODE] [--stop NODE] [--reset NODE] [--ask COMMAND]… [--json] [-y|--yes] [-F|--force] [--dry-run]"
)
COMMANDS_MAX = 32


def drill(session: ShellSession, arguments: list[str]) -> None:
    """Check the preconditions, ask for confirmation, run the live drill and print its report."""
    given = parse_options(_USAGE, arguments)
    steps = [(kind, name) for kind in KINDS for name in given.all(f"--{kind}")]
    if len(steps) != 1:
        raise CommandError("drill: expected exactly one of --move NODE, --stop NODE and --reset NODE")
    if given.count("--ask") > COMMANDS_MAX:
        raise CommandError(f"drill: --ask is given {given.count('--ask')} times, expected {COMMANDS_MAX} at most")
    kind, name = steps[0]
    require_live_cib(session)
    if not is_root_on_node():
        raise CommandError("a live drill must be run as root on a cluster node", rc=exit_codes.INSUFFICIENT_PRIVILEGES)
    node = admission.configured_node(session.backend.parsed(), name)
    plan = _prepared(session, given, kind, node)
    is_tried = session.dry_run or given.has("--dry-run")
    (session.out_stream if is_tried else session.err_stream).write("\n".join(report.announcement(plan)) + "\n")
    for sentence in plan.readiness.remarks:
        session.warning(sentence)
    if is_tried:
        session.report(plan)
        session.info("all preconditions for the drill are met; nothing was done")
        return
    if not (session.agree or session.force or given.has("--yes") or given.has("--force")):
        if not _is_confirmed(session, node):
            raise CommandError(f"nothing was done: type the full name of {node} at the prompt, or use -y")
        plan = admission.require_same_prediction(plan, _prepared(session, given, kind, node))
    _run_drill(session, plan, as_json=given.has("--json"))


def is_root_on_node() -> bool:
    """Return whether this process runs on a node, as root or as the daemons' user."""
    return not names_server() and os.access(NodeDirectories.from_environment().state, os.W_OK)


def _prepared(session: ShellSession, given: Parsed, kind: Kind, node: str) -> Plan:
    failover = current_failover(session.backend)
    plan = runner.prepare(session.backend, kind, node, given.all("--ask"), _user(), session.info, failover)
    how_to_force = advise(
        "Check the data yourself, then force the drill",
        "crm cluster drill",
        *(word for option in given.given for word in option if word),
        "--force",
        risk="Promoting an instance that is not in sync loses data.",
    )
    admission.require_ready(plan, how_to_force, force=session.force or given.has("--force"))
    return plan


def _is_confirmed(session: ShellSession, node: str) -> bool:
    if session.decline or not can_prompt(session) or not session.interactive or session.ask is None:
        return False
    return session.ask("Type the name of the node to begin: ").strip() == node


def _run_drill(session: ShellSession, plan: Plan, *, as_json: bool) -> None:
    def print_step(step: Step) -> None:
        with suppress(OSError):  # the terminal may have been connected through a virtual IP that moved
            session.info(f"{time.strftime('%H:%M:%S', time.localtime(step.at // 1000))} {step.text}")

    running = runner.Drill(plan, print_step)
    with _signals(running.abort):
        told = running.run()
        try:
            kept = f"the report was saved to {runner.save_report(told)}"
        except (Failure, OSError) as error:
            kept = f"the report could not be saved: {error}"
    session.report(
        told, msgspec.json.format(msgspec.json.encode(told)).decode() if as_json else "\n".join(report.lines(told))
    )
    session.out_stream.flush()
    session.info(kept)
    if told.troubles:
        raise CommandError(f"the drill has failed: {told.troubles[0]}")


@contextmanager
def _signals(break_off: Callable[[str], None]) -> Iterator[None]:
    """Handle signals during a drill.

    SIGHUP is ignored. The first interrupt rolls the drill back; the second exits and leaves the rollback to the DC.
    """

    def interrupted(number: int, _: FrameType | None) -> None:
        signal.signal(number, before[number])
        break_off("the drill was cancelled by the user")

    before = {int(each): signal.getsignal(each) for each in (signal.SIGHUP, signal.SIGINT, signal.SIGTERM)}
    for number in before:
        signal.signal(number, signal.SIG_IGN if number == signal.SIGHUP else interrupted)
    try:
        yield
    finally:
        for number, handler in before.items():
            signal.signal(number, handler)


def _user() -> str:
    account = pwd.getpwuid(os.geteuid()).pw_name
    person = os.environ.get("SUDO_USER", "")
    return f"{person} as {account}" if person.isprintable() and person not in ("", account) else account
