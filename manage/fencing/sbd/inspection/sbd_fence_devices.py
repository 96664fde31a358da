"""Read and change the fence_sbd resources and the cluster properties that SBD depends on."""

from __future__ import annotations

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.configuration import cluster_options
from manage.common.durations import seconds
from manage.configuration.editing.properties import property_value
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.sbd.inspection.disks_and_daemons import POWER_TIMEOUT_S
from manage.resources.operations.resource_parameters import (
    delete_parameter,
    find_resource,
    get_parameter,
    set_parameter,
)
from stonith.sbd import AGENT
from stonith.timeline import power_timeout_for

_PARAMETERS = "instance_attributes"


def sbd_devices(copy: WorkingCopy) -> dict[str, list[str]]:
    """Return the disks of each fence_sbd resource, keyed by resource id."""
    found = {}
    for element in copy.objects():
        if element.get("class") == "stonith" and element.get("type") == AGENT:
            value = get_parameter(element, "instance_attributes", "devices") or ""
            found[element.get("id", "")] = [disk.strip() for disk in value.split(",") if disk.strip()]
    return found


def is_stopped(copy: WorkingCopy, name: str) -> bool:
    """Return whether a fence device is disabled."""
    return (get_parameter(find_resource(copy, name), "meta_attributes", "target-role") or "").lower() == "stopped"


def power_timeout(copy: WorkingCopy, name: str, default: float) -> float:
    """Return a fence_sbd resource's power_timeout in seconds, or `default` if it is not set.

    A value of 0 means that only the cluster's fencing timeout applies.
    """
    given = get_parameter(find_resource(copy, name), "instance_attributes", "power_timeout")
    return seconds(given, f"power_timeout of {name}") if given else default


def set_on_all(copy: WorkingCopy, parameter: str, value: str) -> None:
    """Set a parameter of all fence_sbd resources. An empty value deletes it."""
    for name in sbd_devices(copy):
        if value:
            set_parameter(copy, find_resource(copy, name), _PARAMETERS, parameter, value, join=True)
        else:
            delete_parameter(copy, find_resource(copy, name), _PARAMETERS, parameter)


def set_option(copy: WorkingCopy, name: str, value: str) -> None:
    """Set a cluster property under each of its names that is in use, so that no synonym overrides the value."""
    used = {pair.get("name") for pair in copy.root.iterfind("crm_config/*/nvpair")}
    for synonym in [each for each in OPTION_BY_NAME[name].names if each in used] or [name]:
        copy.enter(f"property {synonym}={value}")


def enable_fencing(copy: WorkingCopy) -> None:
    """Enable fencing and the fence_sbd resources. If there is none, create one, whose disks the caller must set."""
    if not sbd_devices(copy):
        copy.enter(f"primitive {copy.free_id('fencing-sbd')} stonith:{AGENT} op monitor interval=3600s timeout=60s")
    for name in sbd_devices(copy):
        delete_parameter(copy, find_resource(copy, name), "meta_attributes", "target-role")
    if not cluster_options(copy.document).stonith_enabled:
        set_option(copy, "stonith-enabled", "true")


def is_fencing_timeout_short(copy: WorkingCopy, msgwait_s: int) -> bool:
    """Return whether the cluster would give up fencing before an SBD message counts as delivered."""
    return (
        bool(sbd_devices(copy))
        and seconds(property_value(copy, "stonith-timeout") or "", "stonith-timeout") <= msgwait_s
    )


def raise_timeouts(copy: WorkingCopy, msgwait_s: int) -> list[str]:
    """Increase the timeouts that would end fencing before msgwait has elapsed. Return a sentence for each change."""
    needed, changes = power_timeout_for(msgwait_s), []
    for name in sbd_devices(copy):
        if 0 < power_timeout(copy, name, POWER_TIMEOUT_S) < needed:
            set_parameter(copy, find_resource(copy, name), _PARAMETERS, "power_timeout", str(needed), join=True)
            changes.append(f"power_timeout of {name} was raised to {needed} s")
    if is_fencing_timeout_short(copy, needed - 1):
        set_option(copy, "stonith-timeout", f"{needed}s")
        changes.append(f"stonith-timeout was raised to {needed} s")
    return changes
