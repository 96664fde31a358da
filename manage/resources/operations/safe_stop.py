"""Reject a stop that would affect other resources, for `crm resource stop --safe`."""

from __future__ import annotations

from cib.configuration import bundle_parts, primitives_within, remote_nodes
from cib.document import Document
from cib.values.attribute_names import base_name
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_roles import find_unmanaged
from manage.state.command_outcomes.prediction import PredictedEffects


def reject_side_effects(backend: Backend, copy: WorkingCopy, names: list[str], *, allow_moves: bool) -> None:
    """Raise ActionError unless the changes in `copy` are known to affect only the resources in `names`.

    With `allow_moves`, other resources may move, restart or start, provided that they stay in their role.
    """
    if backend.is_filtered():
        text = "nothing was stopped: the effects cannot be predicted, because ACLs hide part of the cluster"
        raise ActionError(exit_codes.INSUFFICIENT_PRIVILEGES, text)
    if unmanaged := find_unmanaged(backend, names):
        text = f"nothing was stopped: the effects of stopping '{unmanaged[0].resource}' cannot be predicted"
        raise ActionError(exit_codes.UNSAFE, f"{text}, because {unmanaged[0].text}")
    own = with_parts(copy.document, names)
    predicted = PredictedEffects(copy.base, copy.cib)
    added, cancelled = (
        [step for step in steps if base_name(step.subject) not in own]
        for steps in (predicted.steps, predicted.cancelled)
    )
    still_planned = {step.subject for step in predicted.changed.steps}
    effects = [f"would {step.text}" for step in added if not (allow_moves and step.brings_up)]
    effects += [
        f"would no longer {step.text}"
        for step in cancelled
        if step.action in ("start", "promote") and step.subject not in still_planned
    ]
    if effects:
        text = "nothing was stopped, because other resources would be affected. Name them too, or omit --safe"
        raise ActionError(exit_codes.UNSAFE, text, tuple(f"  the cluster {each}" for each in effects))


def with_parts(document: Document, names: list[str]) -> set[str]:
    """Return the resources with their members and the implicit resources of their bundles and guest nodes."""
    implicit = bundle_parts(document)
    own = {each for name in names for each in (name, *primitives_within(document, name), *implicit.get(name, ()))}
    return own | {node for node, remote in remote_nodes(document).items() if remote.launcher in own}
