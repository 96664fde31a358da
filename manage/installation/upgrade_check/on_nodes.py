"""Runs the upgrade check on nodes. An inspection by their daemons would use the running version, so it runs a command.

`pacekeeper upgrade-check --json` is therefore an interface between versions.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

import msgspec
from msgspec.structs import replace

from crmd.client import names_server
from crmd.messages import NodeFiles
from crmd.request_origin import one_line
from ipc import exit_codes
from ipc.files.node_directories import RUN_VARIABLE, NodeDirectories
from ipc.tool_error import Failure
from ipc.transport.safe_decoding import from_json
from manage.common.suggested_fix import advise
from manage.health.findings.health_check_results import by_severity
from manage.health.findings.health_finding import RISK, UNSEEN, WRONG, Finding
from manage.installation.system.installed_paths import OWN_NAME, package_home
from manage.installation.upgrade_check.supported_releases import UNSUPPORTED
from manage.nodes.remote_execution.run_on_nodes import NodeResult, command_error_text, run_on, script

NOT_RUN = "upgrade.not-run"
ANSWER_S = 150
_HEALTH_S = 30
_SCRIPT = f"""\
installed={OWN_NAME}
running=${{{RUN_VARIABLE}:-{NodeDirectories.from_environment({}).run}}}/commands/{OWN_NAME.name}
[ -x "$installed" ] || installed=$running
[ "$1" = all ] || [ ! "$installed" -ef "$running" ] || exec echo '{{"findings": []}}'
exec "$installed" upgrade-check --json
"""


class UpgradeFindings(msgspec.Struct, frozen=True):
    """The results of the upgrade check."""

    findings: list[Finding]


def require_root() -> None:
    """Raise Failure unless this process runs on a node, with the privileges that agents need."""
    if names_server() or not os.access(NodeDirectories.from_environment().state, os.W_OK):
        raise Failure(exit_codes.INSUFFICIENT_PRIVILEGES, "the upgrade check must be run as root on a cluster node")


def check_upgrade(nodes: Sequence[str], *, only_pending: bool = False, timeout_s: float = ANSWER_S) -> list[Finding]:
    """Return the nodes' distinct findings. With `only_pending`, skip the nodes that run their installed version."""
    results = run_on(nodes, script("upgrade-check", _SCRIPT, "pending" if only_pending else "all"), timeout_s)
    return by_severity({each.text: each for ran in results for each in _findings(ran)}.values())


def obstacles(findings: Iterable[Finding]) -> list[Finding]:
    """Return the findings that forbid a restart."""
    return [each for each in findings if each.level in (WRONG, UNSEEN)]


def about_pending_upgrade(members: Sequence[NodeFiles]) -> list[Finding]:
    """Return the findings for the health check, if an upgrade has begun. None is `wrong`, as nothing has failed yet."""
    if package_home() is None or os.geteuid() != 0 or names_server():
        return []
    running = NodeDirectories.from_environment().run / "commands" / OWN_NAME.name
    versions = {each.taken.now.version for each in members if each.taken.now}
    if len(versions) < 2 and running.resolve() == OWN_NAME.resolve():
        return []
    found = check_upgrade([each.node for each in members], only_pending=True, timeout_s=_HEALTH_S)
    prefix = "after the upgrade, "
    return [
        replace(each, level=RISK, text=prefix + each.text, summary=prefix + each.summary)
        if each.level == WRONG
        else each
        for each in found
        if each.code != UNSUPPORTED  # The health check reports this itself.
    ]


def _findings(ran: NodeResult) -> list[Finding]:
    try:
        return from_json(ran.out.encode(), UpgradeFindings).findings
    except msgspec.MsgspecError:
        summary, cause = f"the upgrade check could not be run on {ran.node}", one_line(command_error_text(ran), 500)
        remedy = advise("Check that node directly", "pacekeeper upgrade-check", on=ran.node)
        return [Finding.of(UNSEEN, NOT_RUN, summary, cause, remedy=remedy, node=ran.node)]
