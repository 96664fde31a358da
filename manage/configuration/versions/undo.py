"""Undo one recorded change while preserving all other changes."""

from __future__ import annotations

from collections.abc import Callable

from cib.access.masking import Place, find_secrets
from cib.document import Document
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.tree.elements import Tree
from cib.tree.xml import Element, clone, descendants, parse_xml, to_canonical, to_line, without_status
from ipc import exit_codes
from ipc.change_intent import intending, new_change_id
from manage.cib_backend import Backend, read_cib
from manage.common.action_error import ActionError
from manage.configuration.change.operation import Dialogue, make_change
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.masked_secrets import owner_of, unmask_all
from manage.configuration.editing.merge_documents import Conflict, MergeConflict, merged, rebased
from manage.configuration.editing.sections import configuration_in, section_for
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.versions.recorded_changes import RecordedChange, reversed_change
from manage.resources.operations.move_and_ban import move, origin_of
from manage.resources.operations.move_constraints import move_constraints_of, node_of
from manage.resources.operations.resource_move import check_move, move_and_wait
from manage.state.status.config_change_summary import change_phrases


class UndoConflict(ActionError):
    """A later change prevents an undo. `objects` names what it modified."""

    def __init__(self, objects: list[str]) -> None:
        text = f"cannot undo this change because a later change modified {', '.join(objects)}"
        super().__init__(exit_codes.ERROR, text)
        self.objects = objects


class NothingToUndo(ActionError):
    """A change has no effect on the current configuration."""


class ReportingProgress(Dialogue):
    """A dialogue that asks nothing, and passes the progress messages to a callback."""

    def __init__(self, on_progress: Callable[[str], None]) -> None:
        self._on_progress = on_progress

    def show_progress(self, text: str) -> None:
        self._on_progress(text)


def undo_change(
    backend: Backend,
    change: RecordedChange,
    checks: CheckPolicy | None = None,
    dialogue: Dialogue | None = None,
    *,
    force: bool = False,
    text: str = "",
) -> list[str]:
    """Revert a recorded change as a change of its own, and return warnings. `text` replaces the default intent.

    A moved resource first returns to its former node. If that fails, nothing is changed. Raises Failure.
    """
    dialogue = dialogue or Dialogue()
    current = read_cib(backend)
    # A conflict must be detected before the move back, which interrupts the service.
    edit, warnings = undo_edit(change, current)
    resource, origin = change.intent.moved, way_back(change, current)
    # Without its own ID, the undo would be recorded as part of the calling command's change.
    with intending(text or edit.intent, change_id=new_change_id()):
        if origin and backend.live and not backend.is_dry_run:
            # A finished move usually leaves no constraint, so reverting the configuration would not move anything.
            move_and_wait(backend, resource, origin, lambda event: dialogue.show_progress(event.text), force=force)
            edit = _without_move_back(change, read_cib(backend), current)
        elif origin:  # A preview cannot wait, so it keeps the constraint.
            check_move(edit, move(edit, resource, origin))
        try:
            # A move is checked before it starts. Its undo must not be rejected after the resource has moved back.
            make_change(backend, edit, None if origin else checks, dialogue, force=force)
        except Conflict as error:
            raise UndoConflict(error.objects) from None
    return warnings


def undo_edit(change: RecordedChange, current: Element) -> tuple[WorkingCopy, list[str]]:
    """Return the edit of the `current` CIB that reverts a change, and warnings about it.

    Raises ActionError if a later change modified the same settings, or if there is nothing to revert.
    """
    edit, warnings = _reverse_merge(change, current, current)
    if not edit.changed and not way_back(change, current):
        text = f"there is nothing to undo: the change '{description_of(change)}' has no remaining effect"
        raise NothingToUndo(exit_codes.ERROR, text, tuple(warnings))
    return edit, warnings


def way_back(change: RecordedChange, current: Element) -> str:
    """Return the node to which an undo must move the resource that a change moved, or "" if it need not move.

    Raises ActionError if a later move or ban keeps the resource away from that node.
    """
    resource, origin = change.intent.moved, change.intent.moved_from
    if not origin or origin_of(current, resource) in ("", origin):
        return ""
    own = {to_canonical(each) for each in move_constraints_of(WorkingCopy(parse_xml(change.after)), resource)}
    later = (each for each in move_constraints_of(WorkingCopy(current), resource) if to_canonical(each) not in own)
    if obstacles := [each.get("id", "") for each in later if _is_ban(each) == (node_of(each) == origin)]:
        raise UndoConflict(obstacles)
    return origin


def _is_ban(constraint: Element) -> bool:
    return constraint.get("id", "").startswith("cli-ban-")


def _reverse_merge(change: RecordedChange, cib: Element, current: Element) -> tuple[WorkingCopy, list[str]]:
    """Return the edit that turns the `current` CIB into `cib` without the change, and warnings about it."""
    reverse, warnings = reversed_change(parse_xml(change.before), parse_xml(change.after), cib)
    try:
        edit = WorkingCopy.between(current, rebased(reverse, without_status(cib)).root)
    except Conflict as error:
        raise UndoConflict(error.objects) from None
    edit.intent = f"undid: {description_of(change)}"
    # The request to undo a specific creation is the consent to stop and remove the resource.
    old, new = ({each.get("id", "") for each in root.iter("primitive", "bundle")} for root in (current, edit.root))
    edit.confirmed_removals = old - new
    return edit, warnings


def _without_move_back(change: RecordedChange, current: Element, earlier: Element) -> WorkingCopy:
    """Return the edit that reverts a move, and also what the move back did to the constraints of the `earlier` CIB."""
    copy = WorkingCopy(current, with_status=False)
    for each in move_constraints_of(copy, change.intent.moved):
        copy.document.remove(each)
    for each in move_constraints_of(WorkingCopy(earlier), change.intent.moved):
        copy.document.insert(section_for(copy.document, "rsc_location"), clone(each))
    return _reverse_merge(change, copy.cib, current)[0]


def description_of(change: RecordedChange) -> str:
    """Return the intent of a change, or else a summary of its differences."""
    if change.intent.text:
        return change.intent.text
    after = Document.from_bytes(change.after)
    phrases = change_phrases(Patch(changes=compare(parse_xml(change.before), after.root)), after)
    return ", ".join(phrases) or f"committed version {after.version.configuration}"


def undo_conflicts(current: bytes, before: bytes, after: bytes) -> list[MergeConflict]:
    """Return the merge conflicts that prevent undoing a change, because later changes modified the same objects."""
    cib = parse_xml(current)
    reverse, _ = reversed_change(parse_xml(before), parse_xml(after), cib)
    return merged(reverse, cib)[1]


def conflicting_names(clash: MergeConflict) -> list[str]:
    """Return the names of the group members or options that are involved in a merge conflict.

    If none can be singled out, return the name of the whole object.
    """
    was, theirs, yours = (_parts(each) for each in (clash.was, clash.theirs, clash.yours))
    found = [
        name for name in {**theirs, **was, **yours}
        if was.get(name) not in (theirs.get(name), yours.get(name))
    ]  # fmt: skip
    whole = next((each for each in (clash.theirs, clash.was, clash.yours) if each is not None), None)
    return found or [clash.key[2] if whole is None else whole.get("uname") or clash.key[2] or clash.key[1]]


def _parts(element: Element | None) -> dict[str, str]:
    """Return the canonical XML of each option or primitive in an object, by name."""
    if element is None:
        return {}
    is_set = element.tag == "cluster_property_set"
    return {
        part.get("name" if is_set else "id", ""): to_canonical(part)
        for part in descendants(element) if part.tag == ("nvpair" if is_set else "primitive")
    }  # fmt: skip


def with_current_secrets(document: bytes, current: bytes) -> bytes:
    """Return the document with its masked secrets replaced by the values in the current CIB."""
    root = parse_xml(document)
    unmask_all(Tree(root), configuration_in(parse_xml(current)))
    return to_line(root).encode()


def changed_secrets(before: bytes, after: bytes) -> list[str]:
    """Return the configuration objects whose secret values differ between two CIBs.

    Such a change can be undone only from a CIB in which the secrets are not masked.
    """
    old, new = _secrets(parse_xml(before)), _secrets(parse_xml(after))
    same = {key for key in old if key in new and old[key].value == new[key].value}
    return list(dict.fromkeys(owner_of(place) for key, place in (*old.items(), *new.items()) if key not in same))


def _secrets(root: Element) -> dict[str, Place]:
    return {place.key: place for place in find_secrets(root)}
