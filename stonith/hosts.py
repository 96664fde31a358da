"""Which nodes a device can fence, and under which names it knows them."""

import re
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

from stonith.device import Device, HostCheck, is_same_node
from stonith.metadata import FenceAgentMetadata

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
    """Names separated by white space, commas or semicolons, in their order (pcmk_host_list)."""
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
    """The names in what an agent prints for `list`: every word counts, except for power states.

    Agents print `port`, `port,alias` or `port,alias,state` on each line.
    """
    found: dict[str, None] = {}
    for line in output.splitlines():
        for word in _SEPARATORS.split(line.strip()):
            if word and word.lower() not in _STATES:
                found[word] = None
    return tuple(found)


def host_check(device: Device, metadata: FenceAgentMetadata) -> HostCheck:
    """How it is found out whether the device can fence a node.

    pcmk_host_check says so; without it a device with pcmk_host_list or pcmk_host_map fences those, one whose agent can
    `list` is asked for its list, one with `status` for the state of the node, and any other can fence every node.
    """
    if (configured := configured_check(device)) is not None:
        return configured
    if metadata.supports("list") or "pcmk_list_action" in device.parameters:
        return "dynamic-list"
    if metadata.supports("status") or "pcmk_status_action" in device.parameters:
        return "status"
    return "none"


def configured_check(device: Device) -> HostCheck | None:
    """Return the check that the device's parameters select, or None if it depends on the agent."""
    explicit = _CHECKS.get(device.parameters.get("pcmk_host_check", "").lower())
    if explicit is None and (device.parameters.get("pcmk_host_list") or device.parameters.get("pcmk_host_map")):
        return "static-list"
    return explicit


def may_fence(device: Device, target: str) -> bool:
    """Return False if the configuration alone rules out that the device can fence `target`."""
    return configured_check(device) != "static-list" or in_static_list(device, target)


def in_static_list(device: Device, target: str) -> bool:
    """Whether pcmk_host_list or pcmk_host_map names `target`."""
    return spelled_in(static_names(device), target) is not None


def static_names(device: Device) -> tuple[str, ...]:
    """The nodes that pcmk_host_list and pcmk_host_map name, as they are spelled there."""
    listed = parse_host_list(device.parameters.get("pcmk_host_list", ""))
    return (*listed, *parse_host_map(device.parameters.get("pcmk_host_map", "")))


def spelled_in(names: Iterable[str], name: str) -> str | None:
    """A name as it is spelled among others, exactly where it can be; None if it is not there."""
    found = [each for each in names if is_same_node(each, name)]
    return name if name in found else next(iter(found), None)


def device_name_of(device: Device, target: str) -> str:
    """What the device calls `target`."""
    names = parse_host_map(device.parameters.get("pcmk_host_map", ""))
    return names.get(spelled_in(names, target) or target, target)


def agent_parameters(
    device: Device, metadata: FenceAgentMetadata, target: str | None, listed: tuple[str, ...] = ()
) -> dict[str, str]:
    """What the agent gets besides its action: its own parameters, and which node is meant (None: no node).

    `listed` are the names that the device itself gave: it may know its nodes in this spelling only.

    The cluster's own parameters (pcmk_*, priority and the like) are left out. The victim's name goes to the parameter
    that pcmk_host_argument names, or the one of the metadata, unless the configuration sets that parameter itself.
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
