"""`crm configure apply`: make the configuration equal to a file."""

from __future__ import annotations

from functools import partial

from msgspec.structs import replace

from crmsh.levels.configuration.commit_dialogue import check_policy
from crmsh.levels.configuration.configure_load_save import read_source
from crmsh.levels.framework.command_framework import DRY_RUN_OPTIONS, WAIT, CommandError, ShellSession
from crmsh.levels.framework.command_progress import names_interruptions
from crmsh.levels.framework.dry_run import run_dry
from manage.common.durations import seconds
from manage.common.option_parser import REQUIRED, Option, Parsed, parse
from manage.configuration.apply.declared_file import DeclaredFile
from manage.configuration.apply.procedure import ApplyRun
from manage.configuration.apply.request import ApplyMessage, ApplyOptions, ApplyReport

OPTIONS = (
    Option("check", ("--check", *DRY_RUN_OPTIONS)),
    Option("wait", WAIT),
    Option("rollback", ("--rollback",)),
    Option("timeout", ("--timeout",), value=REQUIRED),
    Option("settle", ("--settle",), value=REQUIRED),
    Option("may-interrupt", ("--may-interrupt",), value=REQUIRED),
    Option("stop-removed", ("--stop-removed",)),
    Option("discard", ("--discard-operator-state",)),
)
DEFAULT_TIMEOUT = "10min"


def apply(session: ShellSession, arguments: list[str]) -> None:
    """Make the configuration equal to a file, or show the effects of doing so."""
    given = parse(OPTIONS, arguments)
    if len(given.words) != 1:
        raise CommandError("apply: expected one file name, or - for standard input")
    if session.has_copy and session.copy.changed:
        raise CommandError("apply: there are pending changes: run 'commit' or 'refresh' first")
    session.drop_copy()
    report, name = ApplyReport(), given.words[0]

    def run() -> None:
        nonlocal report
        options = _options(session, given)
        file = DeclaredFile(read_source(name), "standard input" if name == "-" else name)
        procedure = ApplyRun(session.backend, file, options, partial(_print, session))
        report = procedure.result
        procedure.run()

    try:
        if session.dry_run and not given.has("check"):
            run_dry(session, run, cumulative=True)
        else:
            run()
    finally:
        session.report(report)
    if not session.json:
        session.out(report.result)


def _options(session: ShellSession, given: Parsed) -> ApplyOptions:
    wait = any(map(given.has, ("wait", "rollback", "settle"))) or (session.wait and session.backend.live)
    if given.has("timeout") and not (wait or given.has("stop-removed")):
        raise CommandError("apply: --timeout needs --wait, --rollback or --stop-removed")
    return ApplyOptions(
        limit_s=seconds(given.get("timeout", DEFAULT_TIMEOUT), "--timeout"),
        check=given.has("check"),
        wait=wait,
        rollback=given.has("rollback"),
        settle_s=seconds(given.get("settle"), "--settle") if given.has("settle") else None,
        may_interrupt=given.get("may-interrupt").replace(",", " ").split() if given.has("may-interrupt") else None,
        stop_removed=given.has("stop-removed"),
        discard=given.has("discard"),
        force=session.force,
        checks=replace(check_policy(session), as_live=given.has("check"), stops_all_removed=given.has("stop-removed")),
        obscure=session.obscured,
        names_interruptions=names_interruptions(session, session.backend),
    )


def _print(session: ShellSession, message: ApplyMessage) -> None:
    match message.level:
        case "info":
            session.info(message.text)
        case "warning":
            session.warning(message.text)
        case "error":
            session.error(message.text, message.details)
        case "output" if not session.json:
            session.out_stream.write(message.text.removesuffix("\n") + "\n")  # A pager would delay the write.
            session.out_stream.flush()
