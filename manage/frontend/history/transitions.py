"""Replays a saved scheduler input to show a past transition's actions and causes."""

from __future__ import annotations

import re

from msgspec import Struct

from cib.disk.archived_versions import HEAD_BYTES, head_of
from cib.values.version import ConfigurationVersion
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.compression import plain_name
from manage.common.crm_syntax_errors import did_you_mean
from manage.frontend.history.cache import FileCache
from manage.frontend.history.node_history_files import Missing, NodeArchive
from manage.frontend.history.past_cluster_states import snapshot_of
from manage.frontend.history.timeline import TimelineFilter, merge_timelines, node_timeline
from manage.state.history.cib_versions import changes_between, configuration_in, read_document
from manage.state.history.log_file_handle import StoredFile
from manage.state.history.timeline import Happening, Kind
from manage.state.simulation.transition_steps import plan

_AROUND_S = 30
"""How far before and after a scheduler input the log is searched for its transition."""
CAUSES: tuple[Kind, ...] = ("change", "failure", "fencing", "node")
LED_S_MAX, LED_MAX = 600, 8
"""The maximum age and number of events listed as possible causes."""
_KIND = re.compile(r"pe-(?:input|warn|error)-")


class Planned(Struct, frozen=True):
    """One planned action of a transition."""

    text: str
    resource: str = ""
    """The affected resource. Empty for a node action."""


class Decision(Struct, frozen=True):
    """A past transition with its planned actions, causes and outcome. Times are in seconds since the epoch."""

    id: str
    """The saved scheduler input, as NODE:NAME."""
    node: str
    """The DC at the time."""
    at: int
    plans: list[Planned]
    happening: Happening | None
    """The transition's log event, or null if there is none."""
    led_to_it: list[Happening]
    """The events since the previous transition, oldest first. They usually include the cause."""
    changed: list[str]
    """The configuration changes since the previous transition."""
    version: str
    """The configuration version that the scheduler used."""
    before: str
    """The ID of the previous transition, if its input was saved."""
    after: str
    resources: list[str]
    """The resources whose placement can be explained."""
    nodes: list[str]
    missing: list[Missing]


def input_of(archive: NodeArchive, name: str) -> StoredFile:
    """Find a saved scheduler input by name or number. Raises Failure."""
    named = [file for file in archive.inputs if plain_name(file.name) == name]
    numbered = [file for file in archive.inputs if _KIND.sub("", plain_name(file.name)) == name]
    if found := named or numbered:
        return found[0]
    near = did_you_mean(name, [plain_name(file.name) for file in archive.inputs])
    raise Failure(exit_codes.NO_SUCH, f"{archive.node} has no saved scheduler input '{name}'{near}")


def transition_details(archive: NodeArchive, name: str, memory: FileCache) -> Decision:
    """Return the details of a past transition. Raises Failure."""
    file = input_of(archive, name)
    place = archive.inputs.index(file)
    older = archive.inputs[place + 1] if place + 1 < len(archive.inputs) else None
    newer = archive.inputs[place - 1] if place else None
    snapshot = snapshot_of(archive, file, memory)
    own, (summary, status) = _id(archive, file), (snapshot.summary, snapshot.brief_status)
    around = TimelineFilter(file.changed_at - _AROUND_S, file.changed_at + _AROUND_S, ("transition",))
    told = next((one for one in node_timeline(archive, around, memory).happenings if one.transition == own), None)
    return Decision(
        id=own,
        node=archive.node,
        at=snapshot.at,
        plans=[
            *(Planned(f"fence {node.name}" + (f" ({node.reason})" if node.reason else "")) for node in summary.nodes),
            *(Planned(plan(change), change.resource) for change in summary.resources),
        ],
        happening=told,
        led_to_it=_led_to(archive, older, told.at if told is not None else file.changed_at + 1, memory),
        changed=_changed(older, file),
        version=head_of(read_document(file, HEAD_BYTES)).version,
        before=_id(archive, older) if older is not None else "",
        after=_id(archive, newer) if newer is not None else "",
        resources=[view.id for view in status.resources if not view.internal],
        nodes=[node.name for node in status.nodes],
        missing=[],
    )


def _led_to(archive: NodeArchive, before: StoredFile | None, until: float, memory: FileCache) -> list[Happening]:
    """Return the likely causes of a transition: the most recent changes and failures since the previous transition."""
    since = max(before.changed_at if before is not None else 0, until - LED_S_MAX)
    wanted = TimelineFilter(since, until + 0.001, CAUSES)
    found = merge_timelines([node_timeline(archive, wanted, memory)], wanted).happenings
    if before is not None:  # Exclude changes that the previous transition already handled.
        known = ConfigurationVersion.parse(head_of(read_document(before, HEAD_BYTES)).version)
        found = [one for one in found if not one.version or ConfigurationVersion.parse(one.version) > known]
    return found[:LED_MAX][::-1]


def _id(archive: NodeArchive, file: StoredFile) -> str:
    return f"{archive.node}:{plain_name(file.name)}"


def _changed(before: StoredFile | None, now: StoredFile) -> list[str]:
    """Describe the configuration changes between two scheduler inputs.

    Return an empty list if either is unavailable.
    """
    if before is None:
        return []
    try:
        heads = [head_of(read_document(file, HEAD_BYTES)).version for file in (before, now)]
        return [] if heads[0] == heads[1] else list(changes_between(configuration_in(before), configuration_in(now)))
    except Failure:
        return []
