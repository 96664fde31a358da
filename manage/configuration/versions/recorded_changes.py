"""Assembles a recorded change from its commits, and computes the edit that reverts it."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from msgspec import Struct

from cib.replication.version_history import ChainEntry
from cib.tree.xml import Element, parse_xml, to_canonical, to_line
from ipc import exit_codes
from ipc.change_intent import Intent, common_intent
from ipc.tool_error import Failure
from manage.configuration.editing.merge_documents import Conflict, rebased
from manage.configuration.editing.sections import configuration_in
from manage.configuration.editing.undeclared_values import keep_cluster_state
from manage.configuration.editing.working_copy import WorkingCopy

ReadVersion = Callable[[ChainEntry], bytes]
"""A function that returns the CIB of a version in the history, or raises Failure."""


class RecordedChange(Struct, frozen=True):
    """The net effect of all commits of one command."""

    before: bytes
    """The CIB `after` without this change. It has no status."""
    after: bytes
    intent: Intent = Intent()


def last_change(history: Sequence[ChainEntry], read: ReadVersion) -> RecordedChange:
    """Return the newest change that an administrator made. `history` is sorted oldest first. Raises Failure."""
    for place in range(len(history) - 1, 0, -1):
        intent = common_intent(history[place].intents)
        if not intent.is_automatic and (intent.id or _is_manual(history[place - 1], history[place], read)):
            return change_at(history, place, read)
    raise Failure(exit_codes.ERROR, "the recent history has no change by an administrator")


def _is_manual(previous: ChainEntry, entry: ChainEntry, read: ReadVersion) -> bool:
    """Return whether an administrator made a version that has no intent. Nodes of release 1.2 mark no commit."""
    after = parse_xml(read(entry))
    if len(entry.writes) == 1 and after.get("update-client") == "crmd":  # An edit of cib.xml keeps the old author.
        return False
    before = parse_xml(read(previous))
    reverse, _ = reversed_change(before, after, after)
    return _is_same_configuration(before, after) or not _is_same_configuration(reverse.base, reverse.cib)


def _is_same_configuration(one: Element, other: Element) -> bool:
    return to_canonical(configuration_in(one)) == to_canonical(configuration_in(other))


def commits_of_change(history: Sequence[ChainEntry], place: int) -> list[int]:
    """Return the positions of all versions that belong to the same recorded change as the version at `place`."""
    wanted = common_intent(history[place].intents).id
    found = [other for other, entry in enumerate(history) if wanted and any(one.id == wanted for one in entry.intents)]
    return found or [place]


def change_at(history: Sequence[ChainEntry], place: int, read: ReadVersion) -> RecordedChange:
    """Return the recorded change that includes the version at `place`, without any commits of others in between.

    Raises Failure if the change cannot be separated from them.
    """
    places = commits_of_change(history, place)
    if not places[0]:
        raise Failure(exit_codes.ERROR, "the change began before the oldest version in the history")
    for entry in (history[each] for each in places):
        if len(entry.intents or entry.writes) > 1 and not common_intent(entry.intents).id:
            raise Failure(
                exit_codes.ERROR, f"version {entry.version} combines the simultaneous commits of several clients"
            )
    runs = zip((n for n in places if n - 1 not in places), (n for n in places if n + 1 not in places), strict=True)
    *earlier, (before, after) = ((read(history[first - 1]), read(history[last])) for first, last in runs)
    for old, new in reversed(earlier):
        rest = parse_xml(before)
        try:
            before = to_line(rebased(reversed_change(parse_xml(old), parse_xml(new), rest)[0], rest).root).encode()
        except Conflict as error:
            text = f"another client changed {', '.join(error.objects)} while the command was running"
            raise Failure(exit_codes.ERROR, text) from None
    return RecordedChange(before, after, leading_intent([one for each in places for one in history[each].intents]))


def leading_intent(intents: Sequence[Intent]) -> Intent:
    """Return the intent that best describes a recorded change, given the intents of its commits."""
    return max(intents, key=lambda each: (bool(each.moved), bool(each.text)), default=Intent())


def reversed_change(before: Element, after: Element, current: Element) -> tuple[WorkingCopy, list[str]]:
    """Return the edit that turns the CIB `after` back into `before`, and warnings about it.

    Both sides receive the cluster and agent state of the `current` CIB, so the edit does not change that state.
    """
    source, target = WorkingCopy(after, with_status=False), WorkingCopy(before, with_status=False)
    unrelated = keep_cluster_state(configuration_in(current), source)
    warnings = [each for each in keep_cluster_state(configuration_in(current), target) if each not in unrelated]
    return WorkingCopy.between(source.cib, target.cib), warnings
