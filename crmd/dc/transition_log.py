"""Log events about transitions and their actions. History and reports read the fields, never the sentences."""

from __future__ import annotations

from crmd.dc.transition import Completed
from crmd.recorded.transition_actions import interval_ms
from ipc.log.record import Note
from ipc.status_notices import Notices, Topic
from pengine.graph import Action


def action_fields(action: Action) -> dict[str, str | int | bool]:
    """Return the log fields that identify an action."""
    fields: dict[str, str | int | bool] = {"node": action.node_name or "", "operation": action.task}
    if action.resource is not None:
        fields |= {"resource": action.resource.id, "interval_ms": interval_ms(action)}
    return fields


def transition_ended(end: Completed) -> Note:
    """Return the log event for the end of a transition."""
    fields: dict[str, str | int | bool] = {"transition": end.transition, "unfinished": end.unfinished}
    if end.aborted:
        fields |= {"outcome": "aborted", "reason": end.aborted}
        text = f"transition {end.transition} was aborted ({end.aborted})"
    else:
        fields["outcome"] = outcome = "incomplete" if end.unfinished else "complete"
        text = f"transition {end.transition} is {outcome}"
    if end.unfinished:
        text += f": {end.unfinished} {'action was' if end.unfinished == 1 else 'actions were'} not run"
    return Note("notice", "transition.over", text, fields)


def loop_notices(loop: list[Action]) -> Notices:
    """Return the status notice for actions that wait for each other, if there are any."""
    if not loop:
        return {}
    text = (
        f"Ordering loop: {' -> '.join(each.task_key for each in (*loop, loop[0]))}. None of these actions can run. "
        "Remove an order constraint or change a group to break the loop."
    )
    return {text: Topic("ordering-loop", tuple(dict.fromkeys(each.resource.id for each in loop if each.resource)))}
