"""Find running resources that a change removes, and predict whether the cluster will stop them."""

from __future__ import annotations

from collections.abc import Collection

from msgspec import Struct

from cib.configuration import cluster_options, fencing_devices
from cib.document import Document
from cib.errors import CibError
from cib.tree.xml import Element
from cib.values.attribute_names import base_name
from manage.configuration.predicted_actions import summary_of
from manage.configuration.sections import primitives
from manage.simulation.transition_summary import TransitionSummary
from manage.status.queries import active_among
from manage.status.reader import read_status


def removed_running_primitives(before: Element, after: Element, agreed: Collection[str] = ()) -> list[str]:
    """Return the running primitives of `before` that are missing from `after`, in document order.

    `agreed` lists primitives to ignore because the user deleted them explicitly with force.
    """
    kept = set(primitives(after))
    gone = [name for name in primitives(before) if name not in kept and name not in agreed]
    return active_among(before, gone) if gone else []


class RemovalEffect(Struct, frozen=True):
    """Messages that predict what happens to running resources when they are removed from the configuration.

    The messages do not end with a full stop.
    """

    of_all: str
    of_those_left: str = ""
    """The message for only the resources that would keep running. Empty if all would stop."""


def predict_removal(names: list[str], after: Document, decision: TransitionSummary | None = None) -> RemovalEffect:
    """Predict whether running resources will be stopped after they are removed from the configuration.

    `decision` is an existing scheduler result to use. Without it, the scheduler is run.
    """
    try:
        decision = decision or summary_of(after)
    except CibError:
        return RemovalEffect(not_configured(names))
    stops = {base_name(each.resource) for each in decision.resources if each.change == "Stop" and not each.blocked}
    stopped = [name for name in names if name in stops]
    stopping = f"{not_configured(stopped)}: the cluster will stop {'it' if len(stopped) == 1 else 'them'}"
    if not (left := [name for name in names if name not in stops]):
        return RemovalEffect(stopping)
    verb = "is not in the new configuration" if len(left) == 1 else "are not in the new configuration"
    staying = f"{', '.join(left)} {verb} but will keep running {_cause(left, after)}"
    return RemovalEffect(f"{stopping}; {staying}" if stopped else staying, staying)


def not_configured(names: list[str]) -> str:
    """Return a message that the resources are running but missing from the new configuration."""
    return f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} running but not in the new configuration"


def _cause(left: list[str], after: Document) -> str:
    options = cluster_options(after)
    if not options.stop_removed_resources:
        return "because of stop-removed-resources=false"
    if options.maintenance_mode:
        return "until maintenance-mode ends"
    if options.stonith_enabled and not fencing_devices(after):
        return (
            "because the cluster does not stop resources while stonith-enabled is true and no fence device "
            "is configured"
        )
    status = read_status(after)
    views = [each for view in status.resources for each in view.primitives() if base_name(each.id) in left]
    places = {node.name for view in views for node in view.nodes}
    if resting := [node.name for node in status.nodes if node.maintenance and node.name in places]:
        return f"until the maintenance of {', '.join(resting)} ends"
    if any(not view.managed and not view.failed for view in views):
        return (
            "because rsc_defaults leave it unmanaged" if len(left) == 1 else "because rsc_defaults leave them unmanaged"
        )
    return "because the cluster cannot currently stop resources on the affected nodes"
