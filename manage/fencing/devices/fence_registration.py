"""Register fence devices and levels for `stonith_admin`, as marked objects in the configuration.

Scripts written for Pacemaker expect a registration to leave the configuration intact. These functions therefore change
only objects that they created. See docs/design/fencing.md.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from cib.tree.xml import Element, new_element
from cib.values.attribute_names import attribute_id
from cib.values.scalars import leading_integer
from ipc import exit_codes
from manage.cib_backend import Backend
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.checks.agents_check import SHORT_TIMEOUT, check_agents
from manage.configuration.checks.precommit_checks import problems
from manage.configuration.checks.secrets_check import stored_parameters
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.secrets.new_secrets import can_store_secrets, extract_secrets, store_secrets
from manage.resources.secrets.secrets import Secret
from stonith.device import is_same_node
from stonith.topology import pattern_problem

_DEVICE_MARK = "registered-by"
"""The meta attribute of a registered device."""
_LEVEL_MARK = "cli-level"
"""The prefix of a registered level's ID."""
_DEVICE_NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_.-]*")


def commit_registration(backend: Backend, change: Callable[[WorkingCopy], None], device: str = "") -> list[str]:
    """Commit a change made with this module's functions, and return warnings about the result. Raises Failure.

    An incomplete setup is accepted, because devices and levels are registered one at a time and in any order. The
    passwords of `device` are stored as secrets. A secret that is in use is replaced only after the commit.
    """
    replaced: dict[Secret, str] = {}

    def checked(copy: WorkingCopy) -> list[str]:
        # Read these before the change, which replaces the references to secrets with the new values.
        in_use = stored_parameters(copy, device)
        change(copy)
        reports = problems(copy, since_base=True, agents=check_agents(copy, None))
        if can_store_secrets(backend):
            secrets = extract_secrets(copy, [device])
            replaced.update({each: value for each, value in secrets.items() if each.name in in_use})
            # New secrets must exist before the configuration refers to them. Secrets in use are replaced later, so that
            # a rejected commit leaves the device with its previous password.
            store_secrets(backend, {each: value for each, value in secrets.items() if each not in replaced})
        return [*copy.notices, *(report.sentence() for report in reports if report.code != SHORT_TIMEOUT)]

    warnings = edit(backend, checked)
    store_secrets(backend, replaced, is_committed=True)
    return warnings


def register_device(copy: WorkingCopy, name: str, agent: str, parameters: dict[str, str]) -> None:
    """Add a fence device, or replace the agent and parameters of a registered one. Raises ActionError."""
    _check_name(name)
    device = copy.index.with_id(name)
    if device is None:
        device = new_element("primitive", {"id": name, "class": "stonith", "type": agent})
        copy.document.insert(section_for(copy.document, "primitive"), device)
        _prepend_set(copy, device, "meta_attributes", {_DEVICE_MARK: "stonith_admin"})
    elif not _is_registered(device):
        text = f"cannot register '{name}': a configured object has this id. Choose another name"
        raise ActionError(exit_codes.EXISTS, text)
    copy.document.set_attribute(device, "type", agent)
    # Keep the meta attributes, so that a device that an administrator has stopped remains stopped.
    for previous in device.findall("instance_attributes"):
        copy.document.remove(previous)
    if parameters:
        _prepend_set(copy, device, "instance_attributes", parameters)


def deregister_device(copy: WorkingCopy, name: str) -> None:
    """Remove a registered device, if it exists. Raises ActionError.

    Levels keep naming the device and become unusable, because their other devices may not be enough to fence a node.
    """
    _check_name(name)
    device = copy.index.with_id(name)
    if device is None:
        copy.notices.append(f"there is no registered device '{name}'")
    elif _is_registered(device):
        copy.delete([name], force=True)
    else:
        text = f"'{name}' was not registered with stonith_admin. To remove it, run: crm configure delete {name}"
        raise ActionError(exit_codes.UNSAFE, text)


def register_level(copy: WorkingCopy, target: str, index: int, devices: list[str]) -> None:
    """Append devices to a level, creating it if necessary. Raises ActionError.

    `target` is NODE, @PATTERN or ATTRIBUTE=VALUE.
    """
    for name in devices:
        _check_name(name)
    previous = _registered_levels(copy, target, index)
    names = dict.fromkeys([*(name for level in previous for name in level.get("devices", "").split(",")), *devices])
    for level in previous:
        copy.document.remove(level)
    # The ID changes as the level grows, so that one of two concurrent additions cannot silently overwrite the other.
    identifier = copy.free_id(attribute_id(_LEVEL_MARK, f"{target}-{index}-{len(names)}"))
    attributes = {"id": identifier, **_target_attributes(target), "index": str(index), "devices": ",".join(names)}
    section = section_for(copy.document, "", "fencing-topology")
    # crm syntax can show a target's levels only if they are in ascending order.
    position = next((n for n, level in enumerate(section) if _level_index(level) > index), len(section))
    copy.document.insert(section, new_element("fencing-level", attributes), position)


def deregister_level(copy: WorkingCopy, target: str, index: int) -> None:
    """Remove a registered level of a target, or all its levels if `index` is 0. Raises ActionError."""
    levels = _registered_levels(copy, target, index)
    if not levels:
        copy.notices.append(f"'{target}' has no such fencing level")
        return
    for level in levels:
        copy.document.remove(level)
    copy.drop_empty_topology()


def _check_name(name: str) -> None:
    if not _DEVICE_NAME.fullmatch(name):
        text = f"invalid device name '{name}': expected a letter or '_', followed by letters, digits, '_', '.' or '-'"
        raise ActionError(exit_codes.INVALID_PARAMETER, text)


def _is_registered(element: Element) -> bool:
    mark = element.find(f"meta_attributes/nvpair[@name='{_DEVICE_MARK}']")
    return element.tag == "primitive" and element.get("class") == "stonith" and mark is not None


def _prepend_set(copy: WorkingCopy, device: Element, tag: str, values: dict[str, str]) -> None:
    set_id = copy.free_id(f"{device.get('id')}-{tag}")
    content = new_element(tag, {"id": set_id})
    copy.document.insert(device, content, 0)
    for name, value in values.items():
        attributes = {"id": copy.free_id(attribute_id(set_id, name)), "name": name, "value": value}
        copy.document.insert(content, new_element("nvpair", attributes))


def _target_attributes(target: str) -> dict[str, str]:
    """Return the attributes with which a `fencing-level` selects `target`. Raises ActionError."""
    name, equals, value = target.partition("=")
    if target.startswith("@"):
        attributes, problem = {"target-pattern": target[1:]}, pattern_problem(target[1:])
    else:
        attributes, problem = {"target-attribute": name, "target-value": value} if equals else {"target": target}, ""
    if problem or not all(attributes.values()):
        text = f"invalid target '{target}': {problem or 'expected NODE, @PATTERN or ATTRIBUTE=VALUE'}"
        raise ActionError(exit_codes.INVALID_PARAMETER, text)
    return attributes


def _level_index(level: Element) -> int:
    return leading_integer(level.get("index")) or 0


def _registered_levels(copy: WorkingCopy, target: str, index: int) -> list[Element]:
    """Return a target's levels with this index, or all for index 0. Raises ActionError if one is not registered."""
    wanted = _target_attributes(target).items()
    levels = [
        level
        for level in copy.root.iterfind("fencing-topology/fencing-level")
        if index in (0, _level_index(level))
        and (is_same_node(level.get("target", ""), target) or all(level.get(name) == value for name, value in wanted))
    ]
    for level in levels:
        if not level.get("id", "").startswith(f"{_LEVEL_MARK}-"):
            raise ActionError(
                exit_codes.UNSAFE,
                f"fencing level {level.get('index')} of '{target}' was not registered with stonith_admin. "
                "To change it, run: crm configure edit",
            )
    return levels
