"""`crm cluster rolling-restart`: its arguments, prompts and output."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator, Sequence

from cib.configuration import voters
from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import can_prompt, require_live_cib, with_confirmation_flags
from crmsh.levels.operation.cluster_drill_live import is_root_on_node
from ipc import exit_codes
from manage.cib_backend import own_name
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.durations import seconds
from manage.common.option_parser import Parsed
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.nodes.rolling_restart import control
from manage.nodes.rolling_restart.control import Progress
from manage.nodes.rolling_restart.prediction import NodePlan
from manage.nodes.rolling_restart.run_state import Event, Run
from manage.procedures.rolling_restart_record import COMMAND
from manage.state.status.service_status import read_status_with_services

_FOLLOW_S = 0.3
_UPDATE_BYTES_MAX = 64 << 10
_ACTIONS = {"--status": (), "--follow": (), "--abort": (), "--resume": ("--update", "--timeout", "--detach")}
"""The options that act on an existing run, and the further options that each accepts."""
_USAGE = (
    "rolling-restart [--reboot] [--no-downtime] [--update COMMAND] [--timeout TIME] [--detach] [--dry-run] [-y] "
    "[--status] [--follow] [--resume] [--abort] [NODE…]"
)


@with_confirmation_flags
def rolling_restart(session: ShellSession, arguments: list[str]) -> None:
    """Start a rolling restart or reboot, or act on the current one."""
    options = parse_options(_USAGE, arguments)
    action = _action(options, is_dry_session=session.dry_run)
    _check_values(options)
    require_live_cib(session)
    if action != "--status":
        reject_on_remote_node("rolling-restart")
        if not is_root_on_node():
            text = "a rolling restart must be run as root on a cluster node"
            raise CommandError(text, rc=exit_codes.INSUFFICIENT_PRIVILEGES)
    run = {"": _start, "--status": _status, "--follow": _attach, "--abort": _abort, "--resume": _resume}[action]
    run(session, options)


def _action(options: Parsed, *, is_dry_session: bool) -> str:
    action = next((key for key, _ in options.given if key in _ACTIONS), "")
    if action:
        others = [key for key, _ in options.given if key not in (action, *_ACTIONS[action])] + options.words
        others += DRY_RUN_OPTIONS if is_dry_session and action in ("--resume", "--abort") else ()
        if others:
            raise CommandError(f"rolling-restart: {action} cannot be combined with '{others[0]}'")
    return action


def _check_values(options: Parsed) -> None:
    if options.has("--no-downtime") and options.has("--reboot"):
        raise CommandError("rolling-restart: --no-downtime cannot be combined with --reboot, which stops all resources")
    if options.count("--update") > 1:
        raise CommandError("rolling-restart: --update is given twice. Join the commands with &&")
    update = options.get("--update")
    if len(update) > _UPDATE_BYTES_MAX:
        raise CommandError("rolling-restart: the command of --update exceeds 64 KiB. Put it in a script on each node")
    if invalid := [each for each in update if not each.isprintable() and each not in "\n\t"]:
        text = f"the command of --update contains {invalid[0]!a}, expected UTF-8 text with Unix line endings"
        raise CommandError(f"rolling-restart: {text}")
    if options.has("--timeout") and seconds(options.get("--timeout"), "--timeout") < 1:
        raise CommandError(f"rolling-restart: --timeout is '{options.get('--timeout')}', expected at least 1s")


def _apply_options(run: Run, options: Parsed) -> None:
    run.update = options.get("--update", run.update)
    run.timeout_s = round(seconds(options.get("--timeout", str(run.timeout_s)), "--timeout"))


def _start(session: ShellSession, options: Parsed) -> None:
    names, coordinator = _nodes(session, options.words), own_name(session.backend)
    run = Run(key=secrets.token_hex(4), coordinator=coordinator, pending=names, reboot=options.has("--reboot"))
    run.no_downtime = options.has("--no-downtime")
    _apply_options(run, options)
    plan, warnings = control.plan(session.backend, run, session.info, force=session.force)
    for line in _plan_lines(run, plan):  # One line at a time, so that no pager holds up the run.
        session.out(line)
    session.out_stream.flush()
    for text in warnings:
        session.warning(text)
    if session.dry_run or options.has("--dry-run"):
        session.report(Progress("planned", coordinator, pending=tuple(run.pending), plan=plan))
        session.info(f"all preconditions are met{', but see the warnings' if warnings else ''}; nothing was done")
        return
    can_prompt(session)
    if not session.confirm(f"Start the rolling {run.verb}?"):
        raise CommandError("nothing was done: confirm at the prompt, or use -y")
    control.start(session.backend, run)
    _follow(session, run.key, 0, detach=options.has("--detach"))


def _nodes(session: ShellSession, names: Sequence[str]) -> list[str]:
    document = session.backend.parsed()
    known = {each.name.lower(): each for each in read_status_with_services(document).nodes}
    if not names:
        if remotes := [each.name for each in known.values() if each.kind == "remote"]:
            session.info(f"remote nodes are restarted only if you name them: {', '.join(remotes)}")
        return list(voters(document))
    for name in names:
        if name.lower() not in known:
            hint = did_you_mean(name, [each.name for each in known.values()])
            raise CommandError(f"rolling-restart: there is no node '{name}'{hint}", rc=exit_codes.NO_SUCH)
        if known[name.lower()].kind == "guest":
            raise CommandError(f"rolling-restart: {name} is a guest or bundle node. Use 'crm resource restart'")
    return list(dict.fromkeys(known[name.lower()].name for name in names))


def _plan_lines(run: Run, plan: Sequence[NodePlan]) -> Iterator[str]:
    mode = " in maintenance mode" if run.no_downtime else ""
    yield f"Rolling {run.verb}{' with update' if run.update else ''}{mode}, one node at a time:"
    for number, each in enumerate(plan, 1):
        effects = [
            f"{name} moves to {', '.join(nodes)}" if nodes else f"{name} would stay down"
            for name, nodes in each.moves.items()
        ]
        effects += (f"{name} is interrupted again when {each.node} returns (failback)" for name in each.failback)
        otherwise = "stays in standby" if each.stays_in_standby else "no downtime is expected"
        yield f"  {number}. {each.node}: {'; '.join(effects) or otherwise}"


def _resume(session: ShellSession, options: Parsed) -> None:
    run = control.resumable(session.backend)
    shown = len(run.events)
    _apply_options(run, options)
    control.resume(session.backend, run, session.info, force=session.force)
    _follow(session, run.key, shown, detach=options.has("--detach"))


def _abort(session: ShellSession, _: Parsed) -> None:
    progress, warnings = control.abort(session.backend)
    session.report(progress, _summary(progress))
    for text in warnings:
        session.warning(text)


def _status(session: ShellSession, _: Parsed) -> None:
    key, progress = control.progress(session.backend, is_privileged=is_root_on_node())
    lines = [*map(_event_line, progress.events), _summary(progress), *_advice(progress, is_local=bool(key))]
    session.report(progress, "\n".join(lines))


def _attach(session: ShellSession, _: Parsed) -> None:
    key, progress = control.progress(session.backend, is_privileged=True)
    if not key:
        raise CommandError(_summary(progress), _advice(progress, is_local=False))
    if progress.state == "running":
        _follow(session, key, 0, detach=False)
    else:
        _print_result(session, progress)


def _follow(session: ShellSession, key: str, shown: int, *, detach: bool) -> None:
    """Print the events after the first `shown`, until the run ends."""
    hint = f"the run continues in the background. Use '{COMMAND}' with --follow, --status or --abort"
    try:
        while True:
            current, progress = control.local_progress()
            if current != key:
                raise CommandError("the rolling restart has ended, and another one has been started")
            for event in progress.events[shown:]:
                session.info(_event_line(event))
            shown = len(progress.events)
            if progress.state != "running":
                _print_result(session, progress)
                return
            if detach:
                session.report(progress)
                session.info(hint)
                return
            time.sleep(_FOLLOW_S)
    except KeyboardInterrupt:
        raise CommandError(hint) from None


def _print_result(session: ShellSession, progress: Progress) -> None:
    if progress.state != "finished":
        session.report(progress)
        raise CommandError(_summary(progress), _advice(progress, is_local=True))
    session.report(progress, _summary(progress))


def _event_line(event: Event) -> str:
    return f"{time.strftime('%Y-%m-%d %H:%M:%S', time.localtime(event.at))} {event.text}"


def _summary(progress: Progress) -> str:
    place = f" at {progress.node} (step: {progress.step})" if progress.node else ""
    return {
        "none": "No rolling restart is in progress.",
        "running": f"The rolling restart is in progress{place}.",
        "stopped": f"The rolling restart has stopped{place}{progress.problem and ': '}{progress.problem}",
        "aborted": f"The rolling restart was aborted{place}.",
        "finished": f"The rolling restart has finished: {', '.join(progress.done)}.",
    }[progress.state]


def _advice(progress: Progress, *, is_local: bool) -> tuple[str, ...]:
    if not is_local and progress.coordinator:
        return (f"This is the last report of {progress.coordinator}. For details, run this command there as root.",)
    remaining = (f"Unfinished nodes: {' '.join(progress.pending)}",) if progress.pending else ()
    if progress.state == "stopped":
        return (*remaining, f"Fix the cause and run '{COMMAND} --resume', or end the run with --abort.")
    return remaining
