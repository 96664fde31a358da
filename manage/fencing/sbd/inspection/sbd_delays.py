"""Applies `stonith.timeline` to the configuration of a cluster with automatic SBD timing.

These values prevent needless resets. Data safety depends only on msgwait, which `stonith.sbd.shortest_msgwait` bounds.
"""

from __future__ import annotations

from collections.abc import Mapping

from cib.configuration import cluster_options, voters
from cib.tree.nvpairs import values_of
from manage.common.durations import seconds
from manage.configuration.editing.properties import property_value
from manage.configuration.editing.property_synonyms import property_names
from manage.configuration.editing.working_copy import WorkingCopy
from manage.fencing.devices.fencing_timeline import PRIORITY_DELAY, timeline_of
from manage.fencing.sbd.inspection.sbd_fence_devices import sbd_devices, set_option
from manage.resources.operations.resource_parameters import delete_parameter, find_resource
from stonith.timeline import Layout

RANDOM, _TIMEOUT = "pcmk_delay_max", "fencing-timeout"
_FORMER_RANDOM, _FORMER_PRIORITY_DELAY_S = "30s", 60
"""The delays that version 1.0.0 sets in a two-node cluster."""
SHORT_PRIORITY_DELAY_S = 10
"""A priority-fencing-delay that selects the holder of the fencing lease without prolonging a failover."""
_PARAMETERS = "instance_attributes"
_HAS_PREFERRED_NODE = (
    "resources//master | resources/bundle/*[@promoted-max>0]"
    " | resources//meta_attributes/nvpair[@name='priority' or @name='promotable']"
)


def start_delay_s(copy: WorkingCopy, layout: Layout, msgwait_s: int) -> int:
    """Return the SBD_DELAY_START for all nodes."""
    return timeline_of(copy.document, layout, msgwait_s).start_delay_s(voters(copy.document))


def adjust(copy: WorkingCopy, layout: Layout, msgwait_s: int, previous_msgwait_s: int = 0) -> dict[str, str]:
    """Set the fencing timeout. Return the new value of each changed setting, or "" for a deleted one.

    A longer fencing timeout may serve another device. It is reduced only if it results from `previous_msgwait_s`.
    The delays of version 1.0.0 are removed once the cluster can no longer have a fence race.
    """
    changes = {} if layout.has_fence_race else remove_race_delays(copy)
    current_s, wanted_s = _property_s(copy, _TIMEOUT), _timeout_s(copy, layout, msgwait_s)
    if current_s < wanted_s or wanted_s < current_s == _timeout_s(copy, layout, previous_msgwait_s):
        changes |= _set_property(copy, _TIMEOUT, wanted_s)
    return changes


def shorten_timeout(copy: WorkingCopy, layout: Layout, msgwait_s: int) -> dict[str, str]:
    """Reduce the fencing timeout to the calculated value if only SBD uses it. Return the change, if any."""
    wanted_s = _timeout_s(copy, layout, msgwait_s)
    is_excessive = _fences_only_by_sbd(copy) and _property_s(copy, _TIMEOUT) > wanted_s
    return _set_property(copy, _TIMEOUT, wanted_s) if is_excessive else {}


def remove_timeout(copy: WorkingCopy) -> dict[str, str]:
    """Delete the fencing timeout, under each of its names, if only SBD uses it. Return the changes."""
    pairs = [each for each in copy.root.iterfind("crm_config/*/nvpair") if each.get("name") in property_names(_TIMEOUT)]
    changes = {}
    for pair in pairs if _fences_only_by_sbd(copy) else ():
        changes[pair.get("name", "")] = ""
        copy.document.remove(pair)
    return changes


def _fences_only_by_sbd(copy: WorkingCopy) -> bool:
    devices = {each.get("id") for each in copy.root.iterfind("resources//*[@class='stonith']")}
    return devices <= set(sbd_devices(copy)) and not cluster_options(copy.document).watchdog_timeout_ms


def _timeout_s(copy: WorkingCopy, layout: Layout, msgwait_s: int) -> int:
    return timeline_of(copy.document, layout, msgwait_s).sbd_timeout_s


def has_former_default(parameters: Mapping[str, str]) -> bool:
    """Return whether a fence device has the random delay that version 1.0.0 sets."""
    return parameters.get(RANDOM) == _FORMER_RANDOM


def shorten_race_delays(copy: WorkingCopy, layout: Layout) -> dict[str, str]:
    """Replace the delays of version 1.0.0 with the fencing lease. Return the changes.

    A short priority delay remains if priorities or a primary may select the survivor.
    """
    keeps_priority = layout.has_fence_race and bool(copy.root.xpath(_HAS_PREFERRED_NODE))
    return remove_race_delays(copy, SHORT_PRIORITY_DELAY_S if keeps_priority else 0)


def remove_race_delays(copy: WorkingCopy, priority_delay_s: int = 0) -> dict[str, str]:
    """Remove the delays of version 1.0.0, unless the administrator has changed them. Return the changes."""
    changes = {}
    for name in sbd_devices(copy):
        if has_former_default(_parameters(copy, name)):
            delete_parameter(copy, find_resource(copy, name), _PARAMETERS, RANDOM)
            changes[f"{RANDOM} of {name}"] = ""
    if changes and _property_s(copy, PRIORITY_DELAY) == _FORMER_PRIORITY_DELAY_S:
        changes |= _set_property(copy, PRIORITY_DELAY, priority_delay_s)
        changes |= {} if priority_delay_s else _reset_priority(copy)
    return changes


def _reset_priority(copy: WorkingCopy) -> dict[str, str]:
    """Reset a default resource priority of 1, unless that could change the order of explicit priorities."""
    default = values_of(copy.root.iterchildren("rsc_defaults"), "meta_attributes").get("priority", "0")
    if default != "1" or copy.root.find("resources//meta_attributes/nvpair[@name='priority']") is not None:
        return {}
    copy.enter("rsc_defaults priority=0")
    return {"the default resource priority": "0"}


def _parameters(copy: WorkingCopy, name: str) -> dict[str, str]:
    return values_of([find_resource(copy, name)], "instance_attributes")


def _property_s(copy: WorkingCopy, name: str) -> float:
    return seconds(property_value(copy, name) or "0", name)


def _set_property(copy: WorkingCopy, name: str, value_s: int) -> dict[str, str]:
    set_option(copy, name, f"{value_s}s")
    return {name: f"{value_s}s"}
