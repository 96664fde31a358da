"""Upgrades an old configuration in memory for the scheduler and the tools.

The stored document is unchanged until a user upgrades it (`cib.upgrade.upgrade_steps`). Pacemaker's scheduler and tools
do the same, so an old cib.xml works without modification.

Only schemas before 3.0 need this (see `cib.tree.schema_versions.is_legacy_schema`). The scheduler understands both the
3.x and the 4.0 syntax.
"""

from __future__ import annotations

from typing import NamedTuple

from cib.errors import SchemaError
from cib.schema import has_former_options
from cib.tree.xml import Element
from cib.upgrade.upgrade_steps import LAST_OF_3, upgrade, with_status_of
from cib.values.validation_reports import Report


class UpgradedCopy(NamedTuple):
    """The result of upgrading a document in memory."""

    root: Element
    """The original `cib` element if no upgrade was needed, or else an upgraded copy with an empty status."""
    changes: tuple[Report, ...] = ()
    """Warnings about settings that were dropped or changed their meaning."""


def upgrade_in_memory(root: Element) -> UpgradedCopy:
    """Return the CIB with obsolete options renamed and moved to their current sections.

    The original is unchanged. Raise `SchemaError` if the upgrade fails, because the configuration would otherwise be
    misread.
    """
    if not has_former_options(root):
        return UpgradedCopy(root)
    result = upgrade(root, until=LAST_OF_3)
    if result.version != LAST_OF_3:
        claim = root.get("validate-with", "")
        raise SchemaError(
            f"the configuration cannot be used because it cannot be upgraded from the schema {claim}", result.failures
        )
    return UpgradedCopy(result.root, result.changes)


def upgrade_with_status(root: Element) -> UpgradedCopy:
    """Upgrade a CIB's obsolete options in memory, keeping the status section in the result.

    If an upgrade is needed, the status section is moved from `root` to the upgraded copy, so `root` loses it.
    """
    form = upgrade_in_memory(root)
    return UpgradedCopy(with_status_of(root, form.root), form.changes)
