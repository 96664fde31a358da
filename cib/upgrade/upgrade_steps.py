"""Upgrades a configuration to a newer schema, one major version at a time.

Minor versions are backward compatible and need no changes. Each major version has a transformation, which is skipped if
the document already conforms.

Source: the behaviour of `cibadmin --upgrade`.
"""

from __future__ import annotations

import copy
from collections.abc import Callable
from typing import NamedTuple

from cib.schema import Grammars, conformance
from cib.tree.schema_versions import NONE, schema_names
from cib.tree.xml import Element, shell_of
from cib.upgrade.to_schema_2 import upgrade_to_2
from cib.upgrade.to_schema_3 import upgrade_to_3
from cib.upgrade.to_schema_4 import upgrade_to_4
from cib.validation.id_integrity import integrity
from cib.values.validation_reports import Report


class _Series(NamedTuple):
    """The schemas of one major version, and the transformation from the previous major version."""

    first: str
    last: str
    transform: Callable[[Element], list[Report]]


_SERIES = (
    _Series("pacemaker-1.0", "pacemaker-1.3", lambda _: []),
    _Series("pacemaker-2.0", "pacemaker-2.10", upgrade_to_2),
    _Series("pacemaker-3.0", "pacemaker-3.10", upgrade_to_3),
    _Series("pacemaker-4.0", "pacemaker-4.0", upgrade_to_4),
)
NEWEST = _SERIES[-1].last
"""The newest schema version."""
LAST_OF_3 = _SERIES[-2].last
"""The last 3.x schema version."""


class Upgrade(NamedTuple):
    """The result of a schema upgrade."""

    root: Element
    """The resulting `cib` element. If it is a copy, its status is empty."""
    version: str
    """The newest schema that the result conforms to. Empty if it matches neither the declared one nor a later one."""
    changes: tuple[Report, ...]
    """Warnings about changed or dropped settings."""
    failures: tuple[Report, ...]
    """The errors that prevented a further upgrade."""


def upgrade(root: Element, grammars: Grammars | None = None, until: str = NEWEST) -> Upgrade:
    """Upgrade a copy of a CIB to the newest possible schema, but not beyond `until`.

    `until` must be the last schema of a major version. If the CIB validates against a later schema than it declares,
    the upgrade starts from that later schema. A CIB with `validate-with="none"` is returned unchanged and without
    warnings.
    """
    claim = root.get("validate-with", "")
    names = schema_names()
    if claim == NONE or claim not in names:
        return Upgrade(root, claim if claim == NONE else "", (), ())
    reached, version = root, ""
    changes: list[Report] = []
    failures = _validation_errors(root, claim, grammars)
    if not failures:
        version = claim
    for series, following in zip(_SERIES, (*_SERIES[1:], None), strict=True):
        if names.index(series.last) < names.index(claim):
            continue
        wrong = _validation_errors(reached, series.last, grammars)
        if wrong:
            failures = failures or wrong
            if version:
                break
            continue
        version, failures = series.last, ()
        if version == until:
            break
        if following is None or not _validation_errors(reached, following.first, grammars):
            continue
        candidate = _without_status(reached)
        candidate.set("validate-with", following.first)
        told = following.transform(candidate)
        failures = tuple(report for report in told if report.severity == "error") or _validation_errors(
            candidate, following.first, grammars
        )
        if failures:
            break
        reached = candidate
        changes += told
    if version and version != reached.get("validate-with"):
        reached = _without_status(reached) if reached is root else reached
        reached.set("validate-with", version)
    return Upgrade(reached, version, tuple(changes), failures)


def with_status_of(old: Element, new: Element) -> Element:
    """Move the status section from `old` into the upgraded document `new`, and return `new`."""
    present, place = old.find("status"), new.find("status")
    if new is not old and present is not None and place is not None:
        new.replace(place, present)
    return new


def _validation_errors(root: Element, version: str, grammars: Grammars | None) -> tuple[Report, ...]:
    return conformance(root, version, grammars) or integrity(root, version)


def _without_status(root: Element) -> Element:
    """Return a copy with an empty status. The status can be large, and no schema constrains it."""
    copied = shell_of(root)
    copied.extend([shell_of(child) if child.tag == "status" else copy.deepcopy(child) for child in root])
    return copied
