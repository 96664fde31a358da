"""`crm cluster init -A`: add a virtual IP for administration, such as for the web console."""

from __future__ import annotations

from crmsh.levels.configuration import wizards
from crmsh.levels.framework.command_framework import ShellSession
from manage.common.option_parser import REQUIRED, Option, Parsed
from manage.nodes.setup.admin_ip import RESOURCE, require_unused

STAGE = "admin"
OPTIONS = (Option("admin_ip", ("-A", "--admin-ip"), value=REQUIRED),)


def check(session: ShellSession, options: Parsed) -> None:
    """Raise Failure if the address is invalid or in use."""
    require_unused(session, options.get("admin_ip"))


def set_up(session: ShellSession, options: Parsed) -> None:
    """Configure the virtual IP."""
    if session.dry_run:
        session.info(f"{RESOURCE} would be configured with the address {options.get('admin_ip')}")
    else:
        wizards.run(session, ["virtual-ip", f"id={RESOURCE}", f"ip={options.get('admin_ip')}"])
