"""Calculates the delays and the fencing timeout of a cluster with automatic SBD timing, using crmsh's formulas.

These values prevent needless resets. Data safety depends only on msgwait, which `stonith.sbd.shortest_msgwait` bounds.
"""

from __future__ import annotations

import math

from msgspec import Struct

from cib.configuration import cluster_options
from cib.tree.nvpairs import values_of
from crmd.recorded.fencer_adapter import devices_of
from manage.actions.resource_parameters import delete_parameter, find_resource, set_parameter
from manage.actions.sbd import power_timeout_for
from manage.actions.sbd_fence_devices import sbd_devices, set_option
from manage.common.durations import seconds
from manage.configuration.properties import property_value
from manage.configuration.property_synonyms import property_names
from manage.configuration.working_copy import WorkingCopy

_RANDOM, _BY_PRIORITY, _TIMEOUT = "pcmk_delay_max", "priority-fencing-delay", "fencing-timeout"
_RANDOM_S = 30
_BY_PRIORITY_S = 2 * _RANDOM_S
_TIMEOUT_S_MIN = 60
_PARAMETERS = "instance_attributes"


class Layout(Struct, frozen=True):
    """The properties of the cluster stack that the delays depend on."""

    detection_s: int
    """The time until a silent node is declared lost."""
    has_fence_race: bool
    """Whether the cluster has two nodes and no tiebreaker, so that both sides of a partition try to fence."""


def start_delay_s(copy: WorkingCopy, layout: Layout, msgwait_s: int) -> int:
    """Return how long a rebooted node waits, so that it does not join while it is still being fenced."""
    delays = (seconds(_parameters(copy, name).get(_RANDOM, "0"), _RANDOM) for name in sbd_devices(copy))
    return layout.detection_s + math.ceil(max(delays, default=0)) + msgwait_s


def adjust(copy: WorkingCopy, layout: Layout, msgwait_s: int, previous_msgwait_s: int = 0) -> dict[str, str]:
    """Set the fencing delays and timeout. Return the new value of each changed setting, or "" for a deleted one.

    A longer fencing timeout may serve another device. It is reduced only if it results from `previous_msgwait_s`.
    """
    changes = _add_race_delays(copy) if layout.has_fence_race else remove_race_delays(copy)
    current_s, wanted_s = _property_s(copy, _TIMEOUT), _timeout_s(layout, msgwait_s)
    if current_s < wanted_s or wanted_s < current_s == _timeout_s(layout, previous_msgwait_s):
        changes |= _set_property(copy, _TIMEOUT, wanted_s)
    return changes


def shorten_timeout(copy: WorkingCopy, layout: Layout, msgwait_s: int) -> dict[str, str]:
    """Reduce the fencing timeout to the calculated value if only SBD uses it. Return the change, if any."""
    wanted_s = _timeout_s(layout, msgwait_s)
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


def _timeout_s(layout: Layout, msgwait_s: int) -> int:
    return max(power_timeout_for(msgwait_s), _TIMEOUT_S_MIN) + layout.detection_s


def _add_race_delays(copy: WorkingCopy) -> dict[str, str]:
    """Favour the node that runs more resources, and break a tie at random, unless other delays are configured."""
    devices = devices_of(copy.document, concurrent=True).devices
    names = [each.id for each in devices if each.id in sbd_devices(copy)]
    if not names or any(each.has_delay for each in devices):
        return {}
    changes = {}
    for name in names:
        set_parameter(copy, find_resource(copy, name), _PARAMETERS, _RANDOM, f"{_RANDOM_S}s", join=True)
        changes[f"{_RANDOM} of {name}"] = f"{_RANDOM_S}s"
    if not _property_s(copy, _BY_PRIORITY):
        changes |= _set_property(copy, _BY_PRIORITY, _BY_PRIORITY_S) | _replace_priority(copy, "0", "1")
    return changes


def remove_race_delays(copy: WorkingCopy) -> dict[str, str]:
    """Remove the delays of a two-node cluster, unless the administrator has changed them. Return the changes."""
    changes = {}
    for name in sbd_devices(copy):
        if _parameters(copy, name).get(_RANDOM) == f"{_RANDOM_S}s":
            delete_parameter(copy, find_resource(copy, name), _PARAMETERS, _RANDOM)
            changes[f"{_RANDOM} of {name}"] = ""
    if changes and _property_s(copy, _BY_PRIORITY) == _BY_PRIORITY_S:
        changes |= _set_property(copy, _BY_PRIORITY, 0) | _replace_priority(copy, "1", "0")
    return changes


def _replace_priority(copy: WorkingCopy, old: str, new: str) -> dict[str, str]:
    """Change the default resource priority, unless that could change the order of explicit priorities."""
    default = values_of(copy.root.iterchildren("rsc_defaults"), "meta_attributes").get("priority", "0")
    if default != old or copy.root.find("resources//meta_attributes/nvpair[@name='priority']") is not None:
        return {}
    copy.enter(f"rsc_defaults priority={new}")
    return {"the default resource priority": new}


def _parameters(copy: WorkingCopy, name: str) -> dict[str, str]:
    return values_of([find_resource(copy, name)], "instance_attributes")


def _property_s(copy: WorkingCopy, name: str) -> float:
    return seconds(property_value(copy, name) or "0", name)


def _set_property(copy: WorkingCopy, name: str, value_s: int) -> dict[str, str]:
    set_option(copy, name, f"{value_s}s")
    return {name: f"{value_s}s"}
