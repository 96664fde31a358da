"""What an upgrade has to tell: each thing that is lost, or means something else afterwards."""

from __future__ import annotations

from cib.tree.xml import Element, name_of
from cib.values.reports import Report


class UpgradeReports:
    """Collects reports in the order in which things are met."""

    def __init__(self) -> None:
        self.reports: list[Report] = []

    def lost(self, element: Element, text: str) -> None:
        """Tell of an element, which is still as it was."""
        line = element.sourceline or 0
        identity = element.get("id", "")
        self.reports.append(Report("upgrade.dropped", "warning", text, name_of(element), identity, line))
