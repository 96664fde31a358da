"""`crm cluster check`: check the nodes and the network, both locally and from every member."""

from __future__ import annotations

import time

from msgspec import Struct

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.health.findings.health_finding import RISK, WRONG
from manage.health.findings.health_finding import Finding as Line
from manage.health.findings.merged_findings import merge_equal
from manage.health.node_checks.setup_checks import check_nodes
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.state.status.display_words import finding_lines


class CheckFindings(Struct, frozen=True):
    """The results of checking the nodes, their files and the network."""

    findings: list[Line]


def check(session: ShellSession, arguments: list[str]) -> None:
    """Print one line for each check, with a remedy for each problem."""
    reject_on_remote_node("check")
    lines = check_nodes(session.backend)
    shown = merge_equal(lines)
    session.report(CheckFindings(lines), finding_lines(shown, int(time.time())))
    count = sum(finding.level in (WRONG, RISK) for finding in shown)
    if count:
        raise CommandError("1 problem found" if count == 1 else f"{count} problems found")
