"""Describe the parts of a fencing device's parameters that the fencer ignores or reinterprets."""

from collections.abc import Iterator

from cib.catalogue.device_parameters import DEVICE_PARAMETERS
from cib.catalogue.setting_names import DEVICE_NAMES, intended_name
from cib.values.scalars import interval_ms_or, leading_integer
from stonith.device import MEANS_OFF, Device, delay_items
from stonith.host_mapping import has_literal_backslash, host_map_items

_SETTINGS = {setting.name: setting for setting in DEVICE_PARAMETERS}


def parameter_warnings(device: Device) -> Iterator[str]:
    """Yield a warning for each fence device parameter whose value does not have the effect that a user would expect."""
    yield from _check_host_map(device.parameters.get("pcmk_host_map", ""))
    yield from _check_delays(device.parameters.get("pcmk_delay_base", ""))
    yield from _check_action(device)
    for name, value in device.parameters.items():
        if meant := intended_name(name, DEVICE_NAMES):
            yield f"{name}={value} is ignored: there is no such fencing parameter; did you mean '{meant}'?"
        elif name.startswith("pcmk_") and value and (problem := _problem(name, value)):
            yield f"{name}={value} is ignored: {problem}"


def _check_host_map(text: str) -> Iterator[str]:
    plugs: dict[str, str] = {}
    for item in host_map_items(text):
        if not item.plug:
            yield (
                f"'{item.text}' in pcmk_host_map is ignored because it is not NODE:PLUG. "
                "Put a backslash before a space in a name, and write a list of plugs without spaces"
            )
        elif plugs.setdefault(item.node.lower(), item.plug) != item.plug:
            yield f"pcmk_host_map lists {item.node} twice, and only one entry is used. Write {item.node}:PLUG,PLUG"
        elif has_literal_backslash(item.text):
            yield (
                f"pcmk_host_map passes '{item.plug}' to the agent with the backslash included, whereas "
                "Pacemaker 2.1 strips the backslash. Remove the backslash, or double it if it is part "
                "of the name"
            )


def _check_delays(text: str) -> Iterator[str]:
    if not _is_duration(text):
        for node, delay in delay_items(text):
            if not _is_duration(delay):
                item = f"{node}:{delay}" if delay else node
                yield f"'{item}' in pcmk_delay_base is ignored. Write one duration, or a map such as n1:5s;n2:0s"


def _check_action(device: Device) -> Iterator[str]:
    action = device.parameters.get("action")
    if not action:
        return
    if action.lower() not in MEANS_OFF:
        yield f"action={action} is ignored. Remove it, and use fencing-action or pcmk_reboot_action instead"
    elif device.command("reboot") != action:
        yield f"action={action} is ignored for reboots because pcmk_reboot_action is set. Remove the 'action' parameter"
    else:
        yield f"action={action} is deprecated, and is treated as pcmk_reboot_action={action}. Set that instead"


def _problem(name: str, value: str) -> str:
    setting = _SETTINGS.get(name)
    if setting is None:
        return "there is no such fencing parameter. Check the spelling"
    if setting.words and value.lower() not in setting.words:
        return f"expected one of {', '.join(setting.words)}"
    if setting.kind == "duration" and not _is_duration(value):
        return "expected a duration, such as 30s"
    return "expected a whole number" if setting.kind == "integer" and leading_integer(value) is None else ""


def _is_duration(text: str) -> bool:
    return interval_ms_or(text, -1) >= 0
