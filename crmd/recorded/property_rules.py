"""Determines which cluster property sets with a rule are in effect.

Clocks and time zones can differ between nodes, so the DC evaluates the rules and records the result in the status
section. It uses the scheduler's parser, evaluator and time. Status updates need no quorum, so a time window also ends
in a minority partition. A controller uses its own clock only while there is no record, as after its start.
"""

from __future__ import annotations

from datetime import tzinfo

from cib.configuration import PROPERTY_RULES, active_property_sets
from cib.document import Document
from cib.requests import Request
from cib.status import tag
from cib.values.rules import Rule, RuleContext, passes
from pengine.document.id_references import References
from pengine.document.nvset_parser import SetReader


class PropertyRules:
    """The rules of the property sets in one version of the configuration."""

    def __init__(self, document: Document, zone: tzinfo) -> None:
        self.document = document
        self.version = document.version.configuration
        self._zone = zone
        self._rules: dict[str, Rule] = {}
        section = document.section("crm_config")
        if section is not None and section.find("cluster_property_set/rule") is not None:
            block = SetReader(References(document.root, None), zone).block(section, "cluster_property_set")
            self._rules = {each.id: each.rule for each in block.sets if each.rule is not None}

    def active(self, wall: int) -> tuple[str, ...]:
        """Return the ids of the sets in effect: those that the DC recorded, or else those that apply at `wall`."""
        recorded = active_property_sets(self.document) if self._rules else ()
        return self._satisfied(wall) if recorded is None else recorded

    def is_outdated(self, wall: int) -> bool:
        """Return whether the record is missing or differs from the rules' results at the Unix time `wall`."""
        return bool(self._rules) and active_property_sets(self.document) != self._satisfied(wall)

    def record(self, dc_id: str, wall: int) -> list[Request]:
        """Return the requests that record the rules' results at the Unix time `wall`, if there are any rules."""
        if not self._rules:
            return []
        record = tag(PROPERTY_RULES, [("dc-uuid", dc_id), ("active", " ".join(self._satisfied(wall)))])
        return [Request("modify", section="status", xml=f"<status>{record}/></status>".encode(), allow_create=True)]

    def _satisfied(self, wall: int) -> tuple[str, ...]:
        return tuple(name for name, rule in self._rules.items() if passes(rule, RuleContext(wall, zone=self._zone)))
