"""Converts a haresources address, file system or script into a primitive resource."""

import re
from collections.abc import Callable
from pathlib import Path
from typing import Literal

import msgspec

from crmd.classic_import.haresources import Resource, ServiceAddress
from crmd.classic_import.import_plan import PlannedOperation, PlannedPrimitive

ScriptPlace = Literal["resource.d", "init.d", "systemd"]
FindScript = Callable[[str], ScriptPlace | None]
"""A function that returns where a named service is first found on this node, or None."""

KnowsStatus = Callable[[str], bool]
"""A function that returns whether a named script supports the `status` action."""

BUILTIN_PROVIDER = "pacekeeper"
"""The provider used for addresses and file systems, whose agents are fast and always installed.

They take the same parameters as the ocf:heartbeat agents, so users can switch to those.
"""

_DELAY_DEFAULT_S = 30
"""The default delay of ocf:heartbeat:Delay."""

_OCF_SHIMS: dict[str, tuple[str, ...]] = {
    "apache": ("configfile",),
    "Delay": ("startdelay", "stopdelay"),
    "LVM": ("volgrpname",),
    "MailTo": ("email", "subject"),
    "Raid1": ("raidconf", "raiddev"),
    "SendArp": ("ip", "nic"),
    "Xinetd": ("service",),
    "db2": ("instance",),
    "portblock": ("protocol", "portno", "action"),
}
"""Classic resource.d scripts that wrapped OCF agents, with the agent parameter for each argument.

The single argument of SendArp holds both of its parameters.
"""


class ClassicPrimitive(msgspec.Struct, frozen=True):
    """A converted primitive that has no unique ID yet, with an optional warning for the user."""

    base: str
    """A readable id, not yet made unique."""
    primitive: PlannedPrimitive
    warning: str = ""


def convert(resource: Resource, find: FindScript, knows_status: KnowsStatus = lambda name: True) -> ClassicPrimitive:
    """Turn a resource of haresources into a primitive."""
    if isinstance(resource, ServiceAddress):
        return _address(resource)
    if resource.name == "Filesystem":
        return _filesystem(resource.arguments)
    if resource.name == "Delay":
        return _delay(resource.arguments)
    if resource.name == "IPv6addr" and len(resource.arguments) == 1:
        return _address6(resource.arguments[0])
    found = _script(resource.name, resource.arguments, find)
    if found.primitive.standard not in ("heartbeat", "lsb") or found.warning or knows_status(resource.name):
        return found
    # Classic Heartbeat checked the status only before acquiring a group. A recurring monitor would restart this
    # resource endlessly.
    operations = tuple(msgspec.structs.replace(each, is_enabled=False) for each in found.primitive.operations)
    warning = f"the script '{resource.name}' has no 'status' action, so it is started with its group but not monitored"
    return ClassicPrimitive(found.base, msgspec.structs.replace(found.primitive, operations=operations), warning)


def _address(address: ServiceAddress) -> ClassicPrimitive:
    parameters = [
        ("ip", address.address),
        ("cidr_netmask", "" if address.prefix is None else str(address.prefix)),
        ("nic", address.device or ""),
        ("iflabel", address.label or ""),
        ("broadcast", address.broadcast or ""),
    ]
    return _ipaddr2(tuple((name, value) for name, value in parameters if value))


def _address6(text: str) -> ClassicPrimitive:
    """Convert the `address[/bits[/interface]]` argument of the classic IPv6addr script."""
    address, *rest = text.split("/")
    parameters = (("ip", address), *zip(("cidr_netmask", "nic"), rest, strict=False))
    return _ipaddr2(parameters)


def _ipaddr2(parameters: tuple[tuple[str, str], ...]) -> ClassicPrimitive:
    operations = (
        PlannedOperation("start", "20s"),
        PlannedOperation("stop", "20s"),
        PlannedOperation("monitor", "20s", "5s"),
    )
    return ClassicPrimitive(
        "vip_" + _id_part(parameters[0][1]),
        PlannedPrimitive("", "ocf", BUILTIN_PROVIDER, "IPaddr2", parameters, operations),
    )


def _filesystem(arguments: tuple[str, ...]) -> ClassicPrimitive:
    names = ("device", "directory", "fstype", "options")
    parameters = tuple(zip(names, arguments, strict=False))
    operations = (
        PlannedOperation("start", "60s"),
        PlannedOperation("stop", "60s"),
        PlannedOperation("monitor", "40s", "20s"),
    )
    primitive = PlannedPrimitive("", "ocf", BUILTIN_PROVIDER, "Filesystem", parameters, operations)
    return ClassicPrimitive("fs_" + (_id_part(arguments[1]) or "root"), primitive)


def _delay(arguments: tuple[str, ...]) -> ClassicPrimitive:
    """Convert a Delay resource in haresources to the OCF Delay agent, even if Heartbeat's own Delay script is
    installed.

    Delay sleeps for 30 s in every monitor operation by default. Only the OCF agent can turn that off, with
    `mondelay=0`.
    """
    parameters = (*zip(_OCF_SHIMS["Delay"], arguments, strict=False), ("mondelay", "0"))
    longest = max((int(word) for word in arguments), default=_DELAY_DEFAULT_S)
    limit = f"{60 + max(longest, _DELAY_DEFAULT_S)}s"
    operations = (
        PlannedOperation("start", limit),
        PlannedOperation("stop", limit),
        PlannedOperation("monitor", "30s", "10s"),
    )
    base = "_".join(("Delay", *arguments[:1]))
    return ClassicPrimitive(base, PlannedPrimitive("", "ocf", "heartbeat", "Delay", parameters, operations))


def _script(name: str, arguments: tuple[str, ...], find: FindScript) -> ClassicPrimitive:
    operations = (PlannedOperation("monitor", "30s", "10s"),)  # The script's unit or agent advises the other timeouts.
    positional = tuple((str(number), value) for number, value in enumerate(arguments, 1))
    base = "_".join(_id_part(word) for word in (name, *arguments[:1]))
    place = find(name)
    if place == "resource.d":
        return ClassicPrimitive(base, PlannedPrimitive("", "heartbeat", "", name, positional, operations))
    if place in (None, "systemd") and name in _OCF_SHIMS:
        words = arguments[0].split("/") if name == "SendArp" else arguments
        named = tuple(zip(_OCF_SHIMS[name], words, strict=False))
        return ClassicPrimitive(base, PlannedPrimitive("", "ocf", "heartbeat", name, named, operations))
    if place == "systemd" and not arguments:
        return ClassicPrimitive(base, PlannedPrimitive("", "systemd", "", name, (), operations))
    warning = ""
    if place in (None, "systemd"):
        warning = f"script '{name}' was not found in resource.d or init.d, so it cannot be started on this node"
    if arguments:
        # The lsb class passes no arguments, but classic Heartbeat passed them to any script.
        return ClassicPrimitive(base, PlannedPrimitive("", "heartbeat", "", name, positional, operations), warning)
    return ClassicPrimitive(base, PlannedPrimitive("", "lsb", "", name, (), operations), warning)


def _id_part(text: str) -> str:
    """Reduce `text` to letters, digits and underscores, for use in an ID."""
    return re.sub(r"[^A-Za-z0-9]+", "_", text).strip("_")


def script_finder(resource_d: Path, init_d: tuple[Path, ...], has_unit: Callable[[str], bool]) -> FindScript:
    """Return a function that searches these directories for a script, and then systemd for a unit."""

    def find(name: str) -> ScriptPlace | None:
        if "/" in name:
            return None
        if executable(resource_d / name):
            return "resource.d"
        if any(executable(directory / name) for directory in init_d):
            return "init.d"
        return "systemd" if has_unit(name) else None

    return find


def executable(path: Path) -> bool:
    """Return whether `path` is an executable file."""
    return path.is_file() and bool(path.stat().st_mode & 0o111)
