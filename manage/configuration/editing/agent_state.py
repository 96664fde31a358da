"""Recognise the permanent node attributes and cluster properties in which known agents store their state."""

from __future__ import annotations

import re
from collections.abc import Sequence
from functools import cached_property

from cib.tree.xml import Element
from cib.values.attribute_names import PROMOTION_SCORE
from ipc.bundle_mounts import REPLICATION

_SCORE = re.compile(rf"{PROMOTION_SCORE}(.*?)(:\d+)?")
_REPLICATION = re.compile(rf"(.*?)(:\d+)?(-data-status|{REPLICATION})")
"""The attributes of the PostgreSQL, MySQL and Redis agents. Like a promotion score, they contain the resource's ID."""
_PREFIXES = re.compile(
    r"(?P<rabbit>rmq-node-attr-)|(?P<db2>db2hadr_)|(?P<azure>azure-events|hostName_)|(?P<hana>(?:hana|lpa)_\w\w\w_)"
)
"""The attributes of other agents. Each group is named after a word in the names of its agents."""


def may_be_agent_state(name: str) -> bool:
    """Return whether an agent could use this attribute name in some configuration."""
    return bool(_SCORE.fullmatch(name) or _REPLICATION.fullmatch(name) or _PREFIXES.match(name))


class ConfiguredAgents:
    """The agents that the resources of some configurations use."""

    def __init__(self, configurations: Sequence[Element]) -> None:
        self._configurations = configurations

    def own(self, name: str) -> bool:
        """Return whether a configured resource stores its state in this attribute.

        The name alone does not show this, because an administrator may have chosen a name such as `master-candidate`.
        """
        if (found := _SCORE.fullmatch(name)) and found[1] in self._cloned:
            return True
        if (found := _REPLICATION.fullmatch(name)) and found[1] in self._ids:
            return True
        found = _PREFIXES.match(name)
        return found is not None and any(str(found.lastgroup) in agent for agent in self._agents)

    def _elements(self, *tags: str) -> list[Element]:
        return [each for configuration in self._configurations for each in configuration.iter(*tags)]

    @cached_property
    def _ids(self) -> set[str]:
        return {each.get("id", "") for each in self._elements("primitive")}

    @cached_property
    def _cloned(self) -> set[str]:
        clones = self._elements("clone", "master", "bundle")
        return {each.get("id", "") for clone in clones for each in clone.iter("primitive")}

    @cached_property
    def _agents(self) -> set[str]:
        return {each.get("type", "").lower() for each in self._elements("primitive", "template")}
