"""Help pages for cluster properties, meta attributes and operation attributes, generated from the catalogue."""

from __future__ import annotations

from cib.catalogue.cluster_options import CLUSTER_OPTIONS
from cib.catalogue.operation_attributes import NO_DEFAULTS, OPERATION_ATTRIBUTES
from cib.catalogue.option_definition import Setting
from cib.catalogue.resource_meta import CLONE_META, DEVICE_META, GROUP_META, RESOURCE_META
from ipc.text.formatting import join_words

_VALUES = {
    "boolean": "true or false",
    "duration": "a duration: 30s, 5min, 1h (a bare number is seconds)",
    "timeout": "a duration: 30s, 5min, 1h (a bare number is seconds)",
    "score": "a score: an integer, INFINITY or -INFINITY",
    "integer": "an integer",
    "nonnegative_integer": "an integer, 0 or greater",
    "port": "a port number",
    "percentage": "a percentage, such as 80%",
    "time_of_day": "a time such as 04:00, or never",
}
_PLACES = (
    ("a cluster property", CLUSTER_OPTIONS, ("crm configure property {}=VALUE",)),
    (
        "a resource meta attribute",
        (*RESOURCE_META, *CLONE_META, *GROUP_META, *DEVICE_META),
        ("crm resource meta RSC set {} VALUE", "crm configure rsc_defaults {}=VALUE"),
    ),
    (
        "an operation attribute",
        tuple(each for each in OPERATION_ATTRIBUTES if each.name not in NO_DEFAULTS),
        ("crm configure primitive RSC AGENT op monitor interval=10s {}=VALUE", "crm configure op_defaults {}=VALUE"),
    ),
    (
        "an operation attribute",
        tuple(each for each in OPERATION_ATTRIBUTES if each.name in NO_DEFAULTS),
        ("crm configure primitive RSC AGENT op monitor {}=VALUE",),
    ),
)


def option_names() -> list[str]:
    """Return the names of all options that have a help page."""
    names = (name for _, settings, _ in _PLACES for each in settings if not each.private for name in each.names)
    return list(dict.fromkeys(names))


def option_summaries() -> dict[str, str]:
    """Return the one-line description of each option, keyed by its current name."""
    return {each.name: each.short for _, settings, _ in _PLACES for each in settings if not each.private}


def option_page(name: str) -> str:
    """Return the help page of an option, or "" if there is no such option."""
    found = [
        _describe(setting, name, what, ways)
        for what, settings, ways in _PLACES
        for setting in settings
        if name in setting.names and not setting.private
    ]
    return "\n".join(found)


def _describe(setting: Setting, name: str, what: str, ways: tuple[str, ...]) -> str:
    lines = [f"{name}: {what}", "", f"{setting.short[:1].upper()}{setting.short[1:]}."]
    lines += [setting.more] if setting.more else []
    lines += ["", f"Value: {join_words(setting.words, 'or') if setting.words else _VALUES.get(setting.kind, 'text')}"]
    lines += [f"Default: {setting.default}"] if setting.default else []
    others = [other for other in setting.names if other != name]
    lines += [f"Also called: {', '.join(others)}"] if others else []
    lines += ["", "The cluster sets this value automatically."] if setting.generated else ["", "Syntax:"]
    lines += [] if setting.generated else [f"  {way.replace('{}', name)}" for way in ways]
    return "\n".join(lines) + "\n"
