"""Determine which nodes a device can fence, and map node names to the device's plug names."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from stonith.agent_metadata import FenceAgentMetadata
from stonith.device import Device, HostCheck, is_same_node

_SEPARATORS = re.compile(r"[\s,;]+")
_MAP_ITEM = re.compile(r"(?:\\.|[^\s;])+")
_ESCAPED = re.compile(r"\\([\s;:=,\\])")
_STATES = frozenset({"on", "off", "unknown"})
_CHECKS: dict[str, HostCheck] = {
    "static-list": "static-list",
    "dynamic-list": "dynamic-list",
    "status": "status",
    "none": "none",
}


def parse_host_list(text: str) -> tuple[str, ...]:
    """Split pcmk_host_list at white space, commas and semicolons."""
    return tuple(name for name in _SEPARATORS.split(text) if name)


class HostMapItem(NamedTuple):
    """One item of pcmk_host_map. `node` and `plug` are empty if `text` is malformed."""

    text: str
    node: str = ""
    plug: str = ""


def host_map_items(text: str) -> Iterator[HostMapItem]:
    """Split pcmk_host_map at semicolons and white space, and each item at its first colon or equals sign.

    A backslash escapes a separator or another backslash. Any other backslash is part of the name.
    """
    for item in _MAP_ITEM.findall(text):
        match = re.fullmatch(r"([^:=]+)[:=](.+)", item)
        yield HostMapItem(item, match[1], _ESCAPED.sub(r"\1", match[2])) if match else HostMapItem(item)


def has_literal_backslash(item: str) -> bool:
    """Return whether an item of pcmk_host_map contains a backslash that escapes nothing."""
    return "\\" in _ESCAPED.sub("", item)


def parse_host_map(text: str) -> dict[str, str]:
    """Return the device's name for each node in a pcmk_host_map, such as `node1:1;node2:2,3`."""
    return {item.node: item.plug for item in host_map_items(text) if item.plug}


def format_host_map(plugs: Mapping[str, str]) -> str:
    """Return the pcmk_host_map that `parse_host_map` reads as `plugs`."""
    return ";".join(node + ":" + re.sub(r"[\s;\\]", r"\\\g<0>", plug) for node, plug in plugs.items())


def parse_list_output(output: str) -> tuple[str, ...]:
    """Return the port names and aliases in the output of a fence agent's `list` action.

    Agents print `port`, `port,alias` or `port,alias,state` on each line. The power states are discarded.
    """
    found: dict[str, None] = {}
    for line in output.splitlines():
        for word in _SEPARATORS.split(line.strip()):
            if word and word.lower() not in _STATES:
                found[word] = None
    return tuple(found)


def host_check(device: Device, metadata: FenceAgentMetadata) -> HostCheck:
    """Return the method for determining whether a device can fence a node.

    The first of these that applies is used: pcmk_host_check, a static pcmk_host_list or pcmk_host_map, the agent's
    `list` action, and its `status` action. Otherwise the device is assumed to be able to fence any node.
    """
    if (configured := configured_check(device)) is not None:
        return configured
    if metadata.supports("list") or "pcmk_list_action" in device.parameters:
        return "dynamic-list"
    if metadata.supports("status") or "pcmk_status_action" in device.parameters:
        return "status"
    return "none"


def configured_check(device: Device) -> HostCheck | None:
    """Return the `pcmk_host_check` method that a device's parameters select, or None if it depends on the agent's
    metadata.
    """
    explicit = _CHECKS.get(device.parameters.get("pcmk_host_check", "").lower())
    if explicit is None and (device.parameters.get("pcmk_host_list") or device.parameters.get("pcmk_host_map")):
        return "static-list"
    return explicit


def may_fence(device: Device, target: str) -> bool:
    """Return False if the configuration alone rules out that the device can fence `target`."""
    if spelled_in(device.excluded, target) is not None:
        return False
    return configured_check(device) != "static-list" or in_static_list(device, target)


def in_static_list(device: Device, target: str) -> bool:
    """Whether pcmk_host_list or pcmk_host_map names `target`."""
    return spelled_in(static_names(device), target) is not None


def static_names(device: Device) -> tuple[str, ...]:
    """The nodes that pcmk_host_list and pcmk_host_map name, as they are spelled there."""
    listed = parse_host_list(device.parameters.get("pcmk_host_list", ""))
    return (*listed, *parse_host_map(device.parameters.get("pcmk_host_map", "")))


def spelled_in(names: Iterable[str], name: str) -> str | None:
    """Return the entry of `names` that matches `name` ignoring case, preferring an exact match, or None."""
    found = [each for each in names if is_same_node(each, name)]
    return name if name in found else next(iter(found), None)


def device_name_of(device: Device, target: str) -> str:
    """Return the device's name for a node according to pcmk_host_map, or the node name itself."""
    names = parse_host_map(device.parameters.get("pcmk_host_map", ""))
    return names.get(spelled_in(names, target) or target, target)


def agent_parameters(
    device: Device, metadata: FenceAgentMetadata, target: str | None, listed: tuple[str, ...] = ()
) -> dict[str, str]:
    """Return the parameters for a fence agent call. Cluster parameters such as pcmk_* are omitted.

    If `target` is given, it is passed in the parameter that `pcmk_host_argument` or the agent's metadata names, unless
    that parameter is already configured. The device may be case-sensitive, so the target is spelled as in `listed`, the
    output of the agent's `list` action, if it appears there.
    """
    parameters = {
        name: value
        for name, value in device.parameters.items()
        if not name.startswith("pcmk_") and name not in ("priority", "provides", "stonith-timeout", "action")
    }
    if target is None:
        return parameters
    parameters["nodename"] = target
    argument = device.parameters.get("pcmk_host_argument") or metadata.host_argument or "none"
    if argument != "none" and parameters.get(argument, "dynamic") == "dynamic":
        name = device_name_of(device, target)
        parameters[argument] = spelled_in(listed, name) or name
    return parameters
