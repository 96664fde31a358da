"""The JSON preview of the objects that a wizard or importer has added to the working copy."""

from __future__ import annotations

from cib.tree.xml import to_line
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.shell.dry_run_backend import plan_changes
from manage.configuration.as_json import ConfigurationObjects, exported
from manage.configuration.show import changed_objects
from manage.simulation.json_output import PlannedAction, planned_actions


class GeneratedConfiguration(ConfigurationObjects, frozen=True):
    """The generated objects, and the actions that they would cause."""

    actions: list[PlannedAction]


def generated_configuration(session: ShellSession) -> GeneratedConfiguration:
    """Return the preview of the pending changes."""
    copy = session.copy
    added, _ = plan_changes(to_line(copy.base).encode(), copy.text.encode())
    objects = exported(changed_objects(copy), session.obscured).objects
    return GeneratedConfiguration(objects, planned_actions(added))
