"""Determines from node attributes which procedure owns a standby or the cluster's maintenance mode.

Only that procedure knows when the state can safely end.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from enum import StrEnum
from typing import NamedTuple
from urllib.parse import parse_qsl

from cib.values.attribute_names import DRILL, DRILL_STANDBY, REMOVAL, ROLLING_RESTART
from cib.values.other_manager_attribute import ENGINE, LIFE, OTHER_MANAGER, from_text

AttributesByNode = Mapping[str, Mapping[str, str]]


class Procedure(StrEnum):
    """An unfinished procedure that leaves a mark in the CIB."""

    DRILL = "drill"
    ROLLING_RESTART = "rolling-restart"
    STOPPED_ROLLING_RESTART = "rolling-restart-stopped"
    REMOVAL = "removal"
    STACK_SWITCH = "stack-switch"
    ADOPTION = "adoption"
    ADOPTION_ROLLBACK = "adoption-rollback"


class StateOwner(NamedTuple):
    """The procedure that has set a state and will end it."""

    procedure: Procedure
    subject: str = ""
    """The node on which the procedure continues, the node that is being removed, or the target of a stack switch."""


def standby_owner(node: str, attributes: AttributesByNode) -> StateOwner | None:
    """Return the procedure that needs a node to stay in standby, or None."""
    own = attributes.get(node, {})
    is_marked = own.get("standby") == DRILL_STANDBY
    if is_marked and DRILL in own:
        return StateOwner(Procedure.DRILL)
    for owner, run in _rolling_restarts(attributes):
        # The run also updates a node that a user had put in standby.
        if run.get("node") == node and (is_marked or run.get("phase") in ("drain", "update", "restart")):
            return owner
    return StateOwner(Procedure.REMOVAL, node) if is_marked and REMOVAL in own else None


def maintenance_owner(attributes: AttributesByNode) -> StateOwner | None:
    """Return the unfinished procedure that needs the cluster to stay in maintenance mode, or None."""
    for owner, run in _rolling_restarts(attributes):
        if run.get("maintenance") == "1":
            return owner
    marks = {node: from_text(values[OTHER_MANAGER]) for node, values in attributes.items() if OTHER_MANAGER in values}
    if engine := next((mark[ENGINE] for mark in marks.values() if ENGINE in mark), ""):
        return StateOwner(Procedure.STACK_SWITCH, engine)
    if any(LIFE in mark for mark in marks.values()):
        return StateOwner(Procedure.ADOPTION_ROLLBACK)
    return StateOwner(Procedure.ADOPTION, min(marks)) if marks else None


def _rolling_restarts(attributes: AttributesByNode) -> Iterator[tuple[StateOwner, dict[str, str]]]:
    for coordinator, values in attributes.items():
        if ROLLING_RESTART in values:
            run = dict(parse_qsl(values[ROLLING_RESTART], separator=" "))
            procedure = Procedure.STOPPED_ROLLING_RESTART if run.get("stopped") == "1" else Procedure.ROLLING_RESTART
            yield StateOwner(procedure, coordinator), run
