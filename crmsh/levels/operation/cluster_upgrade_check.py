"""`crm cluster upgrade-check`: list what the installed version would stop, move or reject."""

from __future__ import annotations

import time

from cib.configuration import voters
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.confirmations import require_live_cib
from manage.installation.upgrade_check.on_nodes import UpgradeFindings, check_upgrade, obstacles, require_root
from manage.installation.upgrade_check.supported_releases import query_unsupported_releases
from manage.nodes.joining.machine_setup import reject_on_remote_node
from manage.state.status.display_words import finding_lines


def upgrade_check(session: ShellSession, arguments: list[str]) -> None:
    """Print the findings of all members, and fail unless each of them has passed."""
    require_live_cib(session)
    reject_on_remote_node("upgrade-check")
    members = voters(session.backend.parsed())
    require_root()
    unsupported = query_unsupported_releases(session.backend.client(), session.backend.parsed())
    found = list(unsupported) or check_upgrade(members)
    session.report(UpgradeFindings(found), finding_lines(found, int(time.time())))
    if obstacles(found):
        raise CommandError("the cluster is not ready for the upgrade")
