"""Rejects a file that is meant for another cluster, is too large, or interferes with services or operators."""

from __future__ import annotations

from cib.configuration import cluster_options
from cib.document import Document
from cib.tree.xml import to_line
from cib.values.attribute_names import base_name
from ipc import exit_codes
from ipc.size_limits import CONFIGURATION_BYTES_MAX, MIB
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.apply.apply_plan import ApplyPlan
from manage.configuration.editing.changed_objects import touched_names
from manage.configuration.editing.resource_hierarchy import Nesting
from manage.configuration.editing.sections import RESOURCES, configuration_in
from manage.configuration.editing.value_owners import holders_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.resource_parameters import resources_named
from manage.resources.operations.safe_stop import with_parts
from manage.state.command_outcomes.prediction import PredictedEffects

_LISTED_MAX = 5


def reject_other_cluster(change: WorkingCopy, file: str) -> None:
    """Raise Failure if a change both renames the cluster and changes resources."""
    ours, theirs = (cluster_options(Document(each)).values.get("cluster-name") for each in (change.base, change.cib))
    if not (ours and theirs) or ours == theirs:
        return
    resources = {*Nesting.of(configuration_in(change.base)), *Nesting.of(change.root)}
    if names := [name for name in touched_names(change) if name in resources]:
        listed = ", ".join(names[:_LISTED_MAX]) + ", …" * (len(names) > _LISTED_MAX)
        raise Failure(
            exit_codes.ERROR,
            f"{file} was not applied: it sets cluster-name={theirs} and changes resources ({listed}), but this cluster "
            f"is named {ours}. If the file is correct, rename the cluster first, or use 'crm -F'",
        )


def reject_oversized(change: WorkingCopy, file: str) -> None:
    """Raise Failure if no cluster would accept a configuration of this size."""
    if (size := len(to_line(change.root).encode())) > CONFIGURATION_BYTES_MAX:
        limit = f"the limit is {CONFIGURATION_BYTES_MAX // MIB} MiB"
        raise Failure(exit_codes.ERROR, f"{file} was not applied: it needs {size / MIB:.1f} MiB as XML, and {limit}")


def reject_interruptions(change: WorkingCopy, effects: PredictedEffects, allowed: list[str], file: str) -> None:
    """Raise Failure if a change interrupts anything but the `allowed` resources, services and tags.

    The names have their current meaning, so a file cannot widen its own permission by extending a group or tag.
    """
    current = WorkingCopy(change.base, with_status=False)
    services = {each.name: each.resources for each in effects.states_before.status.services}
    known = [*current.names(*RESOURCES, "tag"), *change.names(*RESOURCES, "tag")]
    names: list[str] = []
    for word in allowed:
        if word not in known:
            text = f"--may-interrupt: there is no resource or tag '{word}'{did_you_mean(word, known)}"
            raise Failure(exit_codes.NO_SUCH, text)
        names += [each for name in resources_named(current, word) for each in services.get(name, (name,))]
    own = with_parts(current.document, names)
    if steps := [step for step in effects.interruptions if base_name(step.subject) not in own]:
        text = f"{file} was not applied, because it would interrupt resources that --may-interrupt does not name"
        raise Failure(exit_codes.UNSAFE, text, tuple(f"  the cluster would {step.text}" for step in steps))


def reject_ended_operator_state(plan: ApplyPlan, file: str) -> None:
    """Raise Failure if a file overrides an operator's stop, standby or maintenance of an object that it keeps.

    An export contains values such as `target-role=Started`, which would otherwise interfere with every later repair.
    """
    if plan.change is None:
        return
    kept = {name or kind for kind, name in holders_of(plan.change.root)}
    overridden = (each for each in plan.lost if each not in plan.expired)
    if ended := [each.text for each in overridden if each.kind == "setting" and each.object in kept]:
        raise Failure(
            exit_codes.ERROR,
            f"{file} was not applied, because it would override {', '.join(ended)}, which an operator has set. "
            "Delete the setting from the file, or add --discard-operator-state",
        )
