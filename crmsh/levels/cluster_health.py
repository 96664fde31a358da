"""`crm cluster health`: print the health findings as text or JSON."""

from __future__ import annotations

import time

import msgspec

from crmsh.levels.command_framework import CommandError, ShellSession
from host.health.runner import examine
from manage.status.health_check_results import check_results
from manage.status.health_finding import WELL, WRONG

_QUIET = ("--quiet", "-q")


def health(session: ShellSession, arguments: list[str]) -> None:
    """Report current problems and risks, each with its remedy."""
    if unknown := [word for word in arguments if word not in (*_QUIET, "--json")]:
        raise CommandError(f"health: unknown argument '{unknown[0]}': expected --quiet or --json")
    seen, found = examine(session.backend)
    checks = check_results(found)
    if any(word in _QUIET for word in arguments):
        found = [each for each in found if each.level != WELL]
    if "--json" in arguments:
        told = {"state": seen.summary.state, "services": seen.services, "findings": found, "checks": checks}
        session.out(msgspec.json.format(msgspec.json.encode(told)).decode())
    else:
        session.out("\n".join(finding.line(int(time.time())) for finding in found))
    wrong = [each for each in found if each.level == WRONG]
    if count := sum(not each.is_mending for each in wrong):
        raise CommandError(f"{count} problem{'s' if count > 1 else ''} need{'' if count > 1 else 's'} attention")
    if wrong:
        raise CommandError("some services are unavailable; the cluster is recovering them")
