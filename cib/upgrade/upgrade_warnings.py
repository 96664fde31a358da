"""Warnings about settings that a schema upgrade drops or whose meaning it changes."""

from __future__ import annotations

from cib.tree.xml import Element, name_of
from cib.values.validation_reports import Report


class UpgradeReports:
    """Collects upgrade warnings in the order in which they arise."""

    def __init__(self) -> None:
        self.reports: list[Report] = []

    def lost(self, element: Element, text: str) -> None:
        """Record a warning about an element. Call this before the element's tag or id is changed."""
        line = element.sourceline or 0
        identity = element.get("id", "")
        self.reports.append(Report("upgrade.dropped", "warning", text, name_of(element), identity, line))
