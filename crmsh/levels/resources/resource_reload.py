"""`crm resource reload`."""

from __future__ import annotations

from msgspec import Struct

from crmsh.levels.framework.command_framework import CommandError, ShellSession
from manage.resources.operations import resource_reload
from manage.resources.operations.resource_reload import InstanceReload


class ReloadReport(Struct, frozen=True):
    """The result of reloading a resource."""

    instances: list[InstanceReload]
    """The running primitives, in the order of their reloads."""


def reload(session: ShellSession, arguments: list[str]) -> None:
    """Reload a resource. Fail if any reload fails, or if none of its primitives can be reloaded."""
    instances = []
    for each in resource_reload.reload(session.backend, *arguments):
        instances.append(each)
        if each.outcome == "reloaded":
            session.out(f"Reloaded {each.resource} on {each.node}")
        elif each.outcome != "failed":
            session.info(f"skipped {each.resource} on {each.node}: {each.reason}")
    session.report(ReloadReport(instances))
    if failed := next((each for each in instances if each.outcome == "failed"), None):
        raise CommandError(f"reloading {failed.resource} on {failed.node} failed: {failed.reason}")
    if all(each.outcome == "unsupported" for each in instances):
        name = arguments[0]
        raise CommandError(f"'{name}' does not support reloading. To restart it, run 'crm resource restart {name}'")
