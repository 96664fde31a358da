"""The JSON preview of the objects that a wizard or importer has added to the working copy."""

from __future__ import annotations

from crmsh.levels.framework.command_framework import ShellSession
from manage.configuration.change.review import Review
from manage.configuration.editing.as_json import ConfigurationObjects, exported
from manage.configuration.editing.show import changed_objects
from manage.state.simulation.json_output import PlannedAction, planned_actions


class GeneratedConfiguration(ConfigurationObjects, frozen=True):
    """The generated objects, and the actions that they would cause."""

    actions: list[PlannedAction]


def generated_configuration(session: ShellSession, review: Review) -> GeneratedConfiguration:
    """Return the preview of the pending changes."""
    objects = exported(changed_objects(session.copy), session.obscured).objects
    return GeneratedConfiguration(objects, planned_actions(review.effects.steps if review.effects else []))
