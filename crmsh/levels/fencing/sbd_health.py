"""Prints the SBD findings for `crm cluster health sbd` and the `sbd` level."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.command_options import parse_options
from crmsh.levels.framework.confirmations import require_live_cib, with_confirmation_flags
from crmsh.levels.framework.dispatch import check_skill_level
from ipc.tool_error import Failure
from manage.configuration.change.edit_configuration import read_copy
from manage.configuration.editing.properties import mixed_naming_notices
from manage.fencing.sbd.health.sbd_findings import ADVISORY, sbd_subset, watchdog_subset
from manage.fencing.sbd.inspection import sbd_checks
from manage.fencing.sbd.inspection.disks_and_daemons import (
    SbdDaemon,
    configured_disks,
    longest_wait,
    query_sbd_daemons,
)
from manage.fencing.sbd.inspection.sbd_inspection import read_disks
from manage.fencing.sbd.setup import repair, timing
from manage.fencing.sbd.setup.changes import cluster_nodes
from manage.health.findings.health_finding import WRONG, Finding

_UNRELIABLE = (sbd_checks.UNWATCHED, sbd_checks.MSGWAIT)
"""The findings that fail `crm sbd status` at any level."""


@with_confirmation_flags
def health(session: ShellSession, arguments: list[str]) -> None:
    """Check SBD or watchdog fencing. With --fix, first correct the timeouts."""
    if parse_options("health sbd [-f|--fix]", arguments).has("--fix"):
        require_live_cib(session)
        check_skill_level(session, "sbd", "configure")
        if session.dry_run:
            raise CommandError("health sbd: --fix has no dry run: omit --fix to list the problems")
        repair.fix(session)
    names = cluster_nodes(session)
    daemons = query_sbd_daemons(names)
    if repair.uses_disks(session, daemons):
        copy = read_copy(session.backend)
        nodes = read_disks(copy.document, daemons)
        for text in timing.excessive_settings(session, daemons, longest_wait(sbd_checks.headers_of(nodes))):
            session.warning(text)
        for text in (*mixed_naming_notices(copy), *repair.next_steps(copy, nodes)):
            session.info(text)
        findings = list(sbd_subset(copy.document, nodes))
    else:
        findings = list(watchdog_subset(session.backend, names))
    errors = [each for each in findings if each.code not in ADVISORY]
    _print(session, findings, errors)
    if errors:
        raise CommandError("the SBD check failed: see the errors above")
    session.out("SBD: Check sbd timeout configuration: OK")


def warn_about_settings(session: ShellSession, daemons: list[SbdDaemon]) -> None:
    """Print the problems of the SBD settings as warnings, which do not affect the exit status."""
    if configured_disks(daemons):
        try:
            document = session.backend.parsed()
            _print(session, list(sbd_subset(document, read_disks(document, daemons))), [])
        except Failure as error:
            session.warning(f"the SBD settings could not be checked: {error.text}")


def report_problems(session: ShellSession, daemons: list[SbdDaemon]) -> bool:
    """Print the problems and next steps of an SBD setup. Return False if fencing is not reliable."""
    copy = read_copy(session.backend)
    nodes = read_disks(copy.document, daemons)
    findings = list(sbd_checks.about_reliability(copy.document, nodes))
    errors = [each for each in findings if each.level == WRONG or each.code in _UNRELIABLE]
    _print(session, findings, errors)
    for text in repair.next_steps(copy, nodes):
        session.info(text)
    return not errors


def _print(session: ShellSession, findings: list[Finding], errors: list[Finding]) -> None:
    for each in findings:
        text = each.remedy.after(each.text) if each.remedy else each.text
        if each in errors:
            session.error(text)
        else:
            session.warning(text)
