"""Rejects new settings that the cluster would not read as they were meant. Existing ones remain valid."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator

from msgspec.structs import replace

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.device_parameters import DEVICE_PARAMETERS
from cib.catalogue.operation_attributes import OPERATION_BY_NAME
from cib.catalogue.resource_meta import META_BY_NAME
from cib.catalogue.setting_names import META_NAMES, OPERATION_NAMES, OPTION_NAMES, intended_name
from cib.checking.ineffective_settings import INEFFECTIVE
from cib.tree.xml import Element, finder
from cib.values.scalars import interval_ms_or
from cib.values.validation_reports import Report

_SETTINGS = (*OPTION_BY_NAME.values(), *META_BY_NAME.values(), *OPERATION_BY_NAME.values(), *DEVICE_PARAMETERS)
_DURATIONS = {name for each in _SETTINGS if each.kind in ("duration", "timeout") for name in each.names}
_FRACTIONAL = re.compile(r"\s*\d+\.\d*[1-9]")
_DOTTED_PAIRS = finder(
    "configuration//nvpair[contains(@value, '.')]"
    "[parent::meta_attributes or parent::cluster_property_set or starts-with(@name, 'pcmk_')]"
)
_DOTTED_OPERATIONS = finder("configuration/resources//op[contains(concat(@interval, @timeout, @start-delay), '.')]")
_KNOWN_NAMES = META_NAMES | OPERATION_NAMES | OPTION_NAMES
_ABOUT_NAMES = (INEFFECTIVE, "option.unknown")


def with_typing_errors(
    reports: list[Report], before: Element, after: Element, overridden: Collection[Report] = ()
) -> list[Report]:
    """Return the reports about a change, with an error for each new misspelt name or fractional duration."""
    found = [*_with_misspellings_as_errors(reports, before, after), *_fraction_errors(before, after)]
    return [each for each in found if each not in overridden]


def _fraction_errors(before: Element, after: Element) -> list[Report]:
    """Return an error for each new duration with decimal places, which the cluster would truncate."""
    if not (found := list(_fractional_durations(after))):
        return []
    known = {(name, value) for _, name, value in _fractional_durations(before)}
    return [
        Report(
            "duration.fraction",
            "error",
            f"{name}={value} would mean {interval_ms_or(value)}ms, because a duration has no decimal places. "
            "Use a whole number with a smaller unit",
            str(element.tag),
            element.get("id", ""),
        )
        for element, name, value in found
        if (name, value) not in known
    ]


def _with_misspellings_as_errors(reports: list[Report], before: Element, after: Element) -> list[Report]:
    """Turn the warnings about ignored settings into errors if their names are new and resemble a known name."""
    suspects = {each.id for each in reports if each.code in _ABOUT_NAMES}
    if not suspects:
        return reports
    earlier = {pair.get("name") for pair in before.iterfind("configuration//nvpair")}
    misspelt = {
        pair.get("id")
        for pair in after.iterfind("configuration//nvpair")
        if pair.get("id") in suspects and (name := pair.get("name", "")) not in earlier and _is_misspelt(name)
    }
    return [
        replace(each, severity="error") if each.code in _ABOUT_NAMES and each.id in misspelt else each
        for each in reports
    ]


def _is_misspelt(name: str) -> bool:
    return bool(intended_name(name, _KNOWN_NAMES))


def _fractional_durations(cib: Element) -> Iterator[tuple[Element, str, str]]:
    values = [(each, each.get("name", ""), each.get("value", "")) for each in _DOTTED_PAIRS(cib)]
    values += [(each, str(name), str(value)) for each in _DOTTED_OPERATIONS(cib) for name, value in each.items()]
    return (each for each in values if each[1] in _DURATIONS and _FRACTIONAL.match(each[2]))
