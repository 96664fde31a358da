"""Insert a wizard's fencing levels ahead of the cluster's existing devices and levels."""

from __future__ import annotations

from collections.abc import Sequence

from cib.configuration import fenceable_nodes, fencing_topology
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from manage.configuration.checks.fencing_check import single_devices
from manage.configuration.language.parsed_objects import FencingLevel, FencingTopology
from manage.wizards.arguments import WizardError
from stonith.topology import UnreadableLevel, levels_for

LevelsByTarget = dict[tuple[str, str], list[tuple[int, str]]]
"""Maps (target kind, target) to the index and devices of each of the target's fencing levels."""


def prepend_levels(first: FencingTopology, document: Document) -> FencingTopology:
    """Return the cluster's fencing topology with the levels in `first` inserted before each node's existing levels.

    Raises WizardError if a node has no other fence device to fall back on when the new levels fail.
    """
    count = len(first.levels)
    levels: list[FencingLevel] = []
    for (kind, target), ways in _existing_levels(document).items():
        levels += [FencingLevel(kind, target, level.devices, level.number) for level in first.levels]
        levels += [FencingLevel(kind, target, devices, number + count) for number, devices in sorted(ways)]
    return FencingTopology(tuple(levels))


def _existing_levels(document: Document) -> LevelsByTarget:
    """Return the cluster's current fencing levels, keyed by target.

    For a node that has no levels, one level per fence device is generated. As before, any one of its devices is then
    enough to fence it.
    """
    found: LevelsByTarget = {}
    for level in fencing_topology(document):
        if level.target:
            target = "node", level.target
        elif level.target_pattern:
            target = "pattern", level.target_pattern
        else:
            target = "attr", f"{level.target_attribute}={level.target_value}"
        found.setdefault(target, []).append((level.index, ",".join(level.devices)))
    fencing = devices_of(document, concurrent=True, watchdog_ms=0)
    try:
        without = [name for name in fenceable_nodes(document) if levels_for(name, fencing.levels) is None]
    except UnreadableLevel as error:
        raise WizardError([str(error)]) from None
    for name in without:
        found["node", name] = list(enumerate((device.id for device in single_devices(name, fencing.devices)), 1))
    _reject_unfenced([name for name in without if not found["node", name]])
    return found


def _reject_unfenced(unfenced: Sequence[str]) -> None:
    if unfenced:
        names = ", ".join(unfenced)
        raise WizardError(
            [
                f"no fence device can fence {names} as a fallback if the first fencing level fails; run 'crm "
                "cluster fence-setup' first"
            ]
        )
