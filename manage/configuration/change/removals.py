"""Finds the active resources that a change removes from the configuration."""

from __future__ import annotations

import re
from collections.abc import Collection

from msgspec import Struct

from cib.checking.ordering_loops import started_before
from cib.configuration import cluster_options, fencing_devices, resources
from cib.document import Document
from cib.tree.xml import Element, without_status
from cib.typed_views.claims import claims
from cib.values.attribute_names import base_name
from cib.values.validation_reports import Report
from manage.configuration.change.instance_layout import resource_ids
from manage.configuration.checks.fencing_check import is_without_target
from manage.configuration.checks.precommit_checks import POSTPONED_STOP
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.simulation.transition_steps import PlannedStep
from manage.state.status.model import ResourceView
from manage.state.status.queries import active_among
from manage.state.status.reader import read_status
from manage.state.status.service_status import read_status_with_services

_CONTAINER = re.compile(r"(.+)-(?:docker|podman)-\d+")
"""The ID of a bundle's container, which starts with the ID of the bundle."""


class Removals(Struct, frozen=True):
    """The primitives and bundles that a change removes although they may be active."""

    running: list[str] = []
    unmanaged: list[str] = []
    """The resources that the cluster cannot stop, or whose state it does not know."""
    fence_devices: list[str] = []
    """The running fence devices that have a target. They need no stop, so fencing works until the change."""
    released: list[str] = []
    """The running resources among `unmanaged` that only a meta attribute protects, which their removal deletes."""

    @property
    def names(self) -> list[str]:
        return [*self.running, *self.fence_devices, *self.unmanaged]


def removals_of(change: WorkingCopy) -> Removals:
    """Return the resources that a change removes although they may be active.

    A primitive also counts as removed if it enters or leaves a bundle or a globally unique clone.
    """
    if change.base.find("status/node_state") is None:
        return Removals()
    kept = resource_ids(change.root)
    old = _distinct_instances(change.base)
    new = _distinct_instances(change.cib)
    before = resource_ids(configuration_in(change.base))
    gone = {name for name in before if name not in kept or old.get(name) != new.get(name)}
    return _classify(Document(change.base), gone) if gone else Removals()


def _classify(document: Document, gone: set[str]) -> Removals:
    status = read_status_with_services(document)
    unknown = {name for each in status.services if each.state == "unknown" for name in each.resources}
    claimed = {each.primitive for each in claims(document) if not each.abandoned}
    running, unmanaged, devices, released = (dict[str, None]() for _ in range(4))
    for top in status.resources:
        for view in (top, *top.primitives()):
            if (name := base_name(view.id)) not in gone:
                continue
            parts = view.primitives()
            is_active = bool(view.running_on()) or any(each.pending_task == "start" for each in parts)
            is_disabled = all(each.target_role == "Stopped" for each in parts)
            is_unknown = top.id in unknown and (is_active or not is_disabled)
            if not (is_active or is_unknown or name in claimed):
                continue
            if view.agent.startswith("stonith:"):
                if not is_without_target(document, name):
                    devices[name] = None
            elif is_active and not is_unknown and all(each.managed for each in parts):
                running[name] = None
            else:
                unmanaged[name] = None
                if is_active and not status.summary.maintenance_mode and all(map(_can_be_stopped, parts)):
                    released[name] = None
    return Removals(list(running), [name for name in unmanaged if name not in running], list(devices), list(released))


def _can_be_stopped(primitive: ResourceView) -> bool:
    """Return whether the cluster could stop a primitive if its meta attributes allowed that."""
    return not primitive.failed and all(
        node.online and not (node.maintenance or node.unclean) for node in primitive.nodes
    )


def _distinct_instances(cib: Element) -> dict[str, tuple[str, bool]]:
    """Map each primitive in a bundle or globally unique clone to its bundle's ID and whether instances are numbered.

    If either value changes, the cluster treats the running instances as removed, although the primitive keeps its ID.
    """
    parents = {each.get("id"): each.tag for each in configuration_in(cib).iter("bundle", "clone", "master")}
    found = {}
    for top in read_status(Document(without_status(cib))).resources if parents else ():
        bundle = top.id if parents.get(top.id) == "bundle" else ""
        for each in top.primitives():
            if bundle or (top.id in parents and each.unique):
                found[base_name(each.id)] = bundle, each.unique
    return found


def loses_ability_to_stop(change: WorkingCopy) -> bool:
    """Return whether a change that asks for removed resources to stop also enables fencing without a fence device."""
    options = cluster_options(change.document)
    if options.maintenance_mode or not options.stop_removed_resources:
        return False
    return _lacks_fence_device(change.document) and not _lacks_fence_device(Document(change.base))


def _lacks_fence_device(document: Document) -> bool:
    return cluster_options(document).stonith_enabled and not fencing_devices(document)


def left_running(names: Collection[str], change: WorkingCopy, plan: list[PlannedStep]) -> list[str]:
    """Return the removed resources that the cluster's plan for the new configuration does not stop."""
    stopped = {base_name(step.subject) for step in plan if step.action == "stop" and not step.blocked}
    stopped |= {match[1] for name in stopped if (match := _CONTAINER.fullmatch(name))}
    configured = resource_ids(change.root)
    return [name for name in names if name not in stopped and name not in configured]


def check_postponed_stops(left: Collection[str], change: WorkingCopy) -> list[Report]:
    """Return an error for each removed resource that would later stop under a running resource that depends on it.

    `left` are the removed resources that the commit leaves running, as in maintenance. Their orderings are lost.
    """
    if not cluster_options(change.document).stop_removed_resources:
        return []
    remaining = resource_ids(configuration_in(change.base)) & resource_ids(change.root)
    dependents = _dependents(change, left, active_among(change.base, sorted(remaining)))
    return [
        Report(
            POSTPONED_STOP,
            "error",
            f"the cluster cannot stop it now, and would later stop it while {dependent} depends on it. "
            "End the maintenance first",
            "primitive",
            name,
        )
        for name, dependent in dependents.items()
    ]


def check_removed_filesystems(change: WorkingCopy) -> list[Report]:
    """Return an error for each removed filesystem whose server would start on the directory below the mount point.

    That directory is empty, or has the outdated original of a copy on DRBD.
    """
    before, after = resources(Document(change.base)), resources(change.document)
    kept = {each.id for each in after}
    mounted = {each.parameters.get("directory") for each in after if each.type == "Filesystem"}
    removed = {
        each.id: directory
        for each in before
        if each.type == "Filesystem" and each.id not in kept
        if (directory := each.parameters.get("directory")) and directory not in mounted
    }
    if not removed:
        return []
    views = (each for top in read_status(change.document).resources for each in top.primitives())
    enabled = {base_name(each.id) for each in views if each.target_role != "Stopped"}
    servers = enabled & {each.id for each in before if each.runs_a_server and each.type != "Filesystem"}
    return [
        Report(
            "removal.filesystem-in-use",
            "error",
            f"{server} would start without its data, on the node's own {removed[name]}. "
            f"Stop {server} first, and copy the data before you start it again",
            "primitive",
            name,
        )
        for name, server in _dependents(change, removed, servers).items()
    ]


def _dependents(change: WorkingCopy, names: Collection[str], candidates: Collection[str]) -> dict[str, str]:
    """Map each of `names` to one of the candidates that starts after it in the old configuration, if there is one."""
    old = configuration_in(change.base)
    section, constraints = old.find("resources"), old.find("constraints")
    if section is None or constraints is None:
        return {}
    orderings = started_before(section, constraints, old.find("tags"), set(candidates))
    return {name: dependent for name, dependent in sorted(orderings) if name in names}


def describe_removed(names: list[str]) -> str:
    """Return a message that the resources are running but missing from the new configuration."""
    return f"{', '.join(names)} {'is' if len(names) == 1 else 'are'} running but not in the new configuration"


def describe_left_running(left: list[str], after: Element) -> str:
    """Return a message that explains why removed resources keep running in the predicted CIB `after`."""
    verb = "is not in the new configuration" if len(left) == 1 else "are not in the new configuration"
    return f"{', '.join(left)} {verb} but will keep running {_cause(left, Document(after))}"


def _cause(left: list[str], after: Document) -> str:
    options = cluster_options(after)
    if not options.stop_removed_resources:
        return "because of stop-removed-resources=false"
    if options.maintenance_mode:
        return "until maintenance-mode ends"
    if _lacks_fence_device(after):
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
