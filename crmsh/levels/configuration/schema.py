"""`crm configure schema` and `upgrade`, which manage the CIB's schema version."""

from __future__ import annotations

from cib.tree.schema_versions import schema_names
from cib.tree.xml import parse_cib
from cib.upgrade.upgrade_steps import Upgrade
from cib.upgrade.upgrade_steps import upgrade as upgraded
from crmsh.levels.framework.command_framework import CommandError, ShellSession
from crmsh.levels.framework.json_documents import Value
from manage.configuration.change.raw_requests import upgrade_schema


def schema(session: ShellSession, arguments: list[str]) -> None:
    """Show or set the schema."""
    if not arguments:
        session.report(Value(session.copy.schema), session.copy.schema)
        return
    names = list(schema_names())
    if arguments[0] not in names:
        raise CommandError(f"unknown schema '{arguments[0]}' ({', '.join(names)})")
    session.copy.document.set_attribute(session.copy.cib, "validate-with", arguments[0])


def upgrade(session: ShellSession, arguments: list[str]) -> None:
    """Upgrade the configuration to the newest schema, after warning about settings that would change."""
    if arguments not in ([], ["force"]):
        raise CommandError("usage: upgrade [force]")
    if session.has_copy and session.copy.changed:
        raise CommandError("changes are pending: run 'commit' or 'refresh' first")
    result, claim = _preview(session)
    for report in (*result.changes, *result.failures):
        session.warning(report.at(0).sentence())
    if not result.version:
        raise CommandError(f"the configuration is not valid, and cannot be upgraded from {claim or 'no schema'}")
    if result.version == claim:
        session.info(f"the schema stays {claim}: no newer schema is available for this configuration")
        return
    if not arguments and not session.confirm(f"Upgrade the configuration from {claim} to {result.version}?"):
        raise CommandError(
            f"the configuration schema was not upgraded from {claim} to {result.version}: use 'upgrade force'"
        )
    upgrade_schema(session.backend, force=bool(arguments) or session.force)
    session.drop_copy()
    session.info(f"the configuration was upgraded from {claim} to {result.version}")


def _preview(session: ShellSession) -> tuple[Upgrade, str]:
    """Upgrade a copy of the configuration to the newest schema.

    Return the result and the name of the schema currently in use.
    """
    root = parse_cib(session.backend.read(), "the configuration")
    return upgraded(root), root.get("validate-with", "")
