"""Moves a resource on a live cluster: checks the move, waits for it, and then removes or keeps its constraint."""

from __future__ import annotations

from collections.abc import Callable
from typing import Literal

from msgspec import Struct

from cib.tree.xml import Element, clone
from ipc import exit_codes
from manage.cib_backend import Backend, read_cib
from manage.common.action_error import ActionError
from manage.configuration.change.edit_configuration import edit
from manage.configuration.editing.comments import set_comments
from manage.configuration.editing.sections import section_for
from manage.configuration.editing.temporary_marks import MOVE_COMMENT, procedure_of
from manage.configuration.editing.working_copy import WorkingCopy
from manage.resources.operations.move_and_ban import CLEAR_COMMAND, Constrained, intending_move, move
from manage.resources.operations.move_constraints import clear_preferences, lift_ban, move_constraints_of, prefer
from manage.state.command_outcomes.goals import Goal
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.service_states import ServiceStates
from manage.state.command_outcomes.verdict import Verdict, awaits_score, crashes_on_target
lazy from manage.procedures.wait_idle import PendingActions
lazy from manage.state.command_outcomes.watching import ChangeWatch, OnProgress
lazy from manage.state.simulation.placement_explanation import remedies_for, text_lines
lazy from pengine.explain.first_cause import CauseTracer

CRASH_WATCH_S = 5
"""How long a moved service is watched for a crash. It already serves its clients during that time."""

Remainder = Literal["removed", "needed", "preference", "requested"]
_REMAINDERS: dict[Remainder, str] = {
    "removed": " and stays there: the constraint was removed",
    "needed": "; the constraint was kept, because the resource would move again without it",
    "preference": "; the ban was replaced with a preference for that node, so that the resource stays there",
    "requested": "; the constraint was kept",
}


class CompletedMove(Struct, frozen=True):
    """The result of a successful move."""

    moved: Constrained
    verdict: Verdict
    constraint: Remainder
    """Whether the move's constraint was removed, or why it remains."""

    @property
    def text(self) -> str:
        text = _location(self.verdict.after, self.moved.resource) + _REMAINDERS[self.constraint]
        return text if self.constraint == "removed" else f"{text}. {self.moved.remedy}"


class MoveUndone(ActionError):
    """A move failed, and its constraint was removed."""


class _Crashed(Exception):
    """Ends the wait for a move."""


def check_move(copy: WorkingCopy, moved: Constrained, *, allow_later: bool = False) -> PredictedEffects:
    """Return the effects of a move, or raise ActionError if it would fail or take a service down.

    `copy` already contains the constraint. With `allow_later`, accept a constraint that cannot take effect yet,
    provided that it interrupts nothing.
    """
    effects = PredictedEffects(copy.base, copy.cib)
    current = ServiceStates(copy.document, effects.at)
    if not allow_later and (blocked := current.blocked_by_deleted_node(moved.resource)):
        raise ActionError(exit_codes.ERROR, f"'{moved.resource}' was not moved: {blocked}")
    verdict = effects.verdict([moved.goal])
    if verdict.is_reached or (allow_later and not effects.interruptions):
        return effects
    after, name, node = verdict.after, moved.resource, moved.node
    if awaits_score(effects.states_before, after, moved.goal):
        return effects
    if not verdict.unmet:
        text = f"'{name}' was not moved, because other resources would stop. To move it anyway, add 'force'"
        raise ActionError(exit_codes.ERROR, text, tuple(f"{each.resource}: {each.reason}" for each in verdict.down))
    parts = after.parts_of(name)
    part = next((each for each in parts if not after.serving[each] or node not in ("", *after.serving[each])), name)
    if after.needs_promotion(part) and node in after.running_on(part):
        text = f"'{name}' was not moved: it would not be promoted on {node}. To see why, run 'crm explain {name}'"
        raise ActionError(exit_codes.ERROR, text)
    # The node that the resource leaves is omitted, because only the move's own ban excludes it.
    destinations = [node] if node else [each for each in copy.all_node_names() if each != moved.left]
    tracer = CauseTracer(current.scheduled)
    explanations = [tracer.explain(part, each) for each in destinations]
    first, *others = [text_lines(each)[0] for each in explanations] or ["the cluster has no other node"]
    ways = (way for found in explanations for each in found.parts for way in remedies_for(each, on_one_node=True))
    advice = (f"To change it: {way}" for way in ways if not node or way.action != CLEAR_COMMAND)
    where = f"on {node}" if node else "anywhere else"
    text = f"'{name}' was not moved: it would not run {where}: {first}"
    raise ActionError(exit_codes.ERROR, text, tuple(dict.fromkeys((*others, *advice))))


def can_move(cib: Element, resource: str, node: str) -> bool:
    """Return whether `check_move` accepts a destination."""
    copy = WorkingCopy(cib)
    try:
        check_move(copy, move(copy, resource, node))
    except ActionError:
        return False
    return True


def move_and_wait(
    backend: Backend,
    resource: str,
    node: str,
    on_progress: OnProgress,
    *,
    end: str = "",
    keep: bool = False,
    unchecked: bool = False,
    force: bool = False,
    review: Callable[[PredictedEffects], None] = lambda effects: None,
) -> CompletedMove:
    """Move a resource to `node`, or away from its node. Raises Failure or LanguageError.

    If the move fails, or the service crashes on the target, the resource's earlier constraints are restored. If the
    wait is interrupted, the marked constraint remains, because removing it could interrupt the service a second time.
    `review` receives the effects of a checked move before the commit, and can cancel the move by raising an exception.
    """
    with intending_move(read_cib(backend), resource, node):
        return _move_and_wait(
            backend, resource, node, on_progress, end, review, keep=keep, unchecked=unchecked, force=force
        )


def _move_and_wait(
    backend: Backend,
    resource: str,
    node: str,
    on_progress: OnProgress,
    end: str,
    review: Callable[[PredictedEffects], None],
    *,
    keep: bool,
    unchecked: bool,
    force: bool,
) -> CompletedMove:
    watch = ChangeWatch(backend)

    def begin(copy: WorkingCopy) -> tuple[Constrained, list[Element]]:
        earlier = move_constraints_of(copy, resource)
        moved = move(copy, resource, node, end, force=unchecked)
        if not unchecked:
            review(check_move(copy, moved))
        # The mark lets a later command finish or undo the move if this process is killed.
        _set_mark(copy, moved, is_temporary=not keep)
        # A failed move restores the constraints that it replaced, except those of an unfinished procedure.
        return moved, [clone(each) for each in earlier if each.getparent() is None and not procedure_of(each)]

    moved, replaced = edit(backend, begin, force)
    verdict, crashes = _await_arrival(watch, moved.goal, on_progress, CRASH_WATCH_S)
    if not crashes and (verdict.is_reached or (unchecked and not verdict.unmet)):
        remainder = "requested" if keep else edit(backend, lambda copy: _release(copy, moved, verdict.after), force)
        return CompletedMove(moved, verdict, remainder)
    last = _move_back(backend, moved, watch.before, on_progress, force=force) if crashes else moved
    edit(backend, lambda copy: _undo(copy, last, replaced), force)
    # A service that keeps crashing may never let the cluster become idle.
    final = watch.verdict([]) if crashes else watch.wait([], on_progress)
    where, target = _location(final.after, moved.resource), f" to {moved.node}" if moved.node else ""
    has_arrived = moved.node and not crashes and not watch.verdict([moved.goal]).unmet
    is_promoted = moved.node in final.after.promoted_on(moved.resource)
    outcome = "was moved, but with failures" if has_arrived or is_promoted else f"was not moved{target}"
    text = f"'{moved.resource}' {outcome}: {where}; the constraint was removed"
    causes = [*crashes, *final.mishaps] or verdict.problems
    raise MoveUndone(exit_codes.ERROR, text, tuple(dict.fromkeys((*causes, *final.problems))))


def _await_arrival(watch: ChangeWatch, goal: Goal, on_progress: OnProgress, watch_s: int) -> tuple[Verdict, list[str]]:
    """Wait for a move or for the first crash on its target. Return the verdict and the crashes.

    If a start does not prove that the service works, watch it for another `watch_s` seconds.
    """

    def crashes(states: ServiceStates) -> list[str]:
        return crashes_on_target(watch.before, states, goal)

    def progress(pending: PendingActions) -> None:
        if crashes(watch.current()):
            raise _Crashed
        on_progress(pending)

    try:
        verdict = watch.wait([goal], progress)
    except _Crashed:
        verdict = watch.verdict([goal])
    if not verdict.unmet and _has_unproven_start(verdict.after, goal.resource):
        watched = watch.observe([goal], watch_s, lambda each: crashes(each.after))
        verdict = watched if crashes(watched.after) else verdict
    return verdict, crashes(verdict.after)


def _has_unproven_start(states: ServiceStates, name: str) -> bool:
    """Return whether a service includes a unit, script or program whose start succeeds once its process exists."""
    agents = (agent for part in states.service_parts(name) for agent in states.agents_of(part))
    return any(not agent.startswith(("ocf:", "stonith:")) or agent.endswith(":anything") for agent in agents)


def _move_back(
    backend: Backend, moved: Constrained, before: ServiceStates, on_progress: OnProgress, *, force: bool
) -> Constrained:
    """Return a resource to its former node, because stickiness keeps it on the target. Return the remaining constraint.

    A promoted role is not moved back, because the former primary may already lack data.
    """
    name, origins = moved.resource, before.running_on(moved.resource)
    if len(origins) != 1 or any(map(before.needs_promotion, before.service_parts(name))):
        return moved

    def turn_round(copy: WorkingCopy) -> Constrained:
        lift_ban(copy, moved.constraint)
        back = move(copy, name, origins[0], force=True)
        check_move(copy, back)
        _set_mark(copy, back, is_temporary=True)
        return back

    watch = ChangeWatch(backend)
    try:
        back = edit(backend, turn_round, force)
    except ActionError:  # The former node cannot run the resource any more.
        return moved
    _await_arrival(watch, back.goal, on_progress, 0)
    return back


def _release(copy: WorkingCopy, moved: Constrained, after: ServiceStates) -> Remainder:
    """Remove a finished move's constraint, unless a resource would then move again.

    A ban that is still needed becomes a preference for the new node, so that a two-node cluster can fail over.
    """
    trial = WorkingCopy(copy.base, with_status=False)
    _remove(trial, moved)
    if not any(step.interrupts for step in PredictedEffects(copy.base, trial.cib).steps):
        _remove(copy, moved)
        return "removed"
    if moved.left and len(nodes := after.running_on(moved.resource)) == 1:
        _remove(copy, moved)
        prefer(copy, moved.resource, nodes[0])
        return "preference"
    _set_mark(copy, moved, is_temporary=False)
    return "needed"


def _remove(copy: WorkingCopy, moved: Constrained) -> None:
    lift_ban(copy, moved.constraint)
    clear_preferences(copy, moved.resource)


def _undo(copy: WorkingCopy, moved: Constrained, replaced: list[Element]) -> None:
    lift_ban(copy, moved.constraint)
    for each in replaced:
        if copy.find(each.get("id", "")) is None:
            copy.document.insert(section_for(copy.document, "rsc_location"), clone(each))


def _set_mark(copy: WorkingCopy, moved: Constrained, *, is_temporary: bool) -> None:
    if (constraint := copy.find(moved.constraint)) is not None:
        set_comments(copy.document, constraint, [MOVE_COMMENT] if is_temporary else [])


def _location(states: ServiceStates, name: str) -> str:
    """Describe where a resource provides its service."""
    parts, nodes = states.parts_of(name), ", ".join(states.running_on(name))
    if not nodes:
        return f"'{name}' runs nowhere"
    if any(map(states.needs_promotion, parts)):
        return f"'{name}' is promoted on {', '.join(states.promoted_on(name)) or 'no node'}"
    return f"'{name}' runs {'' if all(states.serving[each] for each in parts) else 'only partly '}on {nodes}"
