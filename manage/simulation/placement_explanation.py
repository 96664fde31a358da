"""Format the explanation of a resource's placement for `crm explain` and `crm_simulate --explain`.

The first line gives the answer, followed by any advice. The details for each node and action come last.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.json import encode
from msgspec.structs import replace

from cib.values.scalars import format_score
from ipc import exit_codes
from ipc.status_notices import Notices, claim_notices
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy
from manage.common.tool_error import Failure
from manage.simulation.explanation_messages import TASKS, cause, contribution, describe_action_reason, relation, remedy
from pengine.explain import resource_placement as engine
from pengine.explain.explanation_types import ActionView, ActionWait, Explanation, NodeScore, PartView, Reason
from pengine.working_set.cluster_model import Cluster

_FAILURES = frozenset({"migration-threshold", "failed-there", "not-installed", "hard-error", "stop-failure"})
"""The reason types that a resource cleanup removes."""
_HISTORY_REASONS = _FAILURES | {"masked-probe-failure"}
_UNCLEAN = ("unclean", "unclean-fenced")

_VERDICTS = {
    "stays": "{id} runs{role} on {target}",
    "starts": "{id} will start{role} on {target}",
    "moves": "{id} will move{role} from {current} to {target}",
    "migrates": "{id} will live-migrate from {current} to {target}",
    "restarts": "{id} will restart{role} on {target}",
    "recovers": "{id} will be recovered{role} on {target}",
    "reloads": "{id} will be reloaded on {target}",
    "promotes": "{id} will be promoted on {target}",
    "demotes": "{id} will be demoted on {target}",
    "stops": "{id} will stop on {current}",
    "stopped": "{id} is stopped",
    "waits": "{id} is stopped: it cannot start on {target}",
    "kept": "{id} is left as it is{where}",
}


class ExplainedPlacement(Struct, frozen=True):
    """The reasons for a resource's placement."""

    explanation: Explanation
    lines: list[str]
    """The same reasons as sentences."""


def explain(cluster: Cluster, name: str, node: str) -> list[str]:
    """Return the sentences of `explain_placement`."""
    return explain_placement(cluster, name, node).lines


def explain_placement(cluster: Cluster, name: str, node: str) -> ExplainedPlacement:
    """Explain the placement of a resource and its children, for one node or for all if `node` is empty.

    The scheduler must already have built the transition graph. Raises Failure for an unknown resource or node.
    """
    try:
        found = engine.explain(cluster, name, node or None)
    except engine.NothingToExplain as error:
        near = did_you_mean(error.name, error.known)
        raise Failure(exit_codes.NO_SUCH, f"there is no {error.what} '{error.name}'{near}") from None
    return ExplainedPlacement(found, text_lines(found))


def with_claims(explanation: Explanation, notices: Notices) -> ExplainedPlacement:
    """Return an explanation that begins with the claims that keep the DC from executing the scheduler's plan."""
    blocking = claim_notices(notices, (part.id for part in explanation.parts))
    return ExplainedPlacement(explanation, [*blocking, *text_lines(explanation)])


def text_lines(explanation: Explanation) -> list[str]:
    """Return the lines of an explanation."""
    if explanation.node is not None:
        return _single_node_lines(explanation)
    lines: list[str] = []
    if len(explanation.parts) == 1 and not explanation.actions:
        return _part_lines(explanation.parts[0])
    lines.append(_summary(explanation))
    for part in explanation.parts:
        lines += ["", *_part_lines(part)]
    if explanation.actions:
        lines += ["", f"Actions of {explanation.id} itself:"]
        for action in explanation.actions:
            lines += _action_lines(action, explanation.id)
    return lines


def _summary(explanation: Explanation) -> str:
    """Return a one-line summary of where the members of a group, clone or bundle run."""
    parts = explanation.parts
    places: dict[str, list[str]] = {}
    missing = []
    for part in parts:
        target = part.destination
        if target is None:
            missing.append(part.id)
            continue
        role = f" ({part.role})" if part.role in ("Promoted", "Unpromoted") else ""
        places.setdefault(target, []).append(part.id + role)
    decisive = explanation.decisive_part
    if not places:
        return f"{explanation.id} is stopped because {describe_causes(decisive)}"
    where = "; ".join(f"{node}: {', '.join(names)}" for node, names in places.items())
    text = f"{explanation.id} is placed on {where}"
    if missing:
        text += f"; not running: {', '.join(missing)}"
    if decisive.destination is None and decisive.failure is not None:
        text += f". {_headline(decisive)}"
    current = (view for part in parts for view in part.nodes if view.current)
    if lost := dict.fromkeys(view.node for view in current for each in view.obstacles if each.kind in _UNCLEAN):
        text += f". Recovery waits for the fencing of {', '.join(lost)}"
    return text


def _headline(part: PartView) -> str:
    current = ", ".join(part.current)
    role = f" as {part.role}" if part.role in ("Promoted", "Unpromoted") else ""
    sentence = _VERDICTS[part.verdict].format(
        id=part.id,
        role=role,
        target=part.target,
        current=current,
        where=f" on {current}" if current else " (not running)",
    )
    reason = part.promotion if part.verdict in ("promotes", "demotes") else None
    if reason is not None:
        return f"{sentence} because {cause(reason, part.id)}"
    return f"{sentence} because {describe_causes(part)}"


def describe_causes(part: PartView) -> str:
    if not part.causes:
        return "nothing prevents it"
    if part.causes[0].kind == "no-usable-node":
        described = describe_by_node(part.causes[1:], part.id)
        return f"no node can run it: {described}" if described else "there is no node that could run it"
    lead, rest = part.causes[0], part.causes[1:]
    text = cause(lead, part.id)
    if lead.kind == "highest" and rest:
        return f"{text}: {', '.join(cause(reason, part.id) for reason in rest)}"
    return "; ".join([text, *(cause(reason, part.id) for reason in rest)])


def describe_by_node(reasons: list[Reason], identifier: str) -> str:
    """Return the reasons that exclude a resource from each node, joined by semicolons."""
    return "; ".join(_on_node(reason, identifier) for reason in _merge_across_nodes(reasons))


def _merge_across_nodes(reasons: list[Reason]) -> list[Reason]:
    """Merge identical failures on several nodes into one reason that lists those nodes."""
    found: dict[bytes, Reason] = {}
    for reason in reasons:
        key = encode(replace(reason, node="") if reason.kind in _HISTORY_REASONS else reason)
        known = found.get(key)
        found[key] = reason if known is None else replace(reason, node=f"{known.node}, {reason.node}")
    return list(found.values())


def _on_node(reason: Reason, identifier: str) -> str:
    text = cause(reason, identifier)
    return text if not reason.node or reason.node in text else f"{reason.node}: {text}"


def _part_lines(part: PartView) -> list[str]:
    lines = [f"{_headline(part)}.", *_retry_lines(part)]
    if part.promotion is not None and part.verdict not in ("promotes", "demotes"):
        does = "It is promoted" if part.role == "Promoted" else "It is not promoted"
        lines.append(f"{does} because {cause(part.promotion, part.id)}.")
    if part.promotion is not None:
        lines += _remedies([part.promotion], part.id, "  ")
    lines += _remedies(_anywhere(part.causes), part.id, "  ")
    lines += [f"  Colocation {name} was ignored, because it would have excluded every node" for name in part.ignored]
    for view in part.nodes:
        lines += _node_lines(view, part.id)
    for action in part.actions:
        lines += _action_lines(action, part.id)
    return lines


def _retry_lines(part: PartView) -> list[str]:
    return [f"{part.retry.text[0].upper()}{part.retry.text[1:]}."] if part.retry else []


def _anywhere(reasons: list[Reason]) -> list[Reason]:
    """Return the reasons why a resource cannot run, omitting the node name from failures that occurred on several
    nodes.

    Without a node name, the cleanup command suggested for the failure applies to all nodes.
    """
    several = {reason.kind for reason in reasons if sum(other.kind == reason.kind for other in reasons) > 1}
    return [
        replace(reason, node="") if reason.kind in several and reason.kind in _HISTORY_REASONS else reason
        for reason in reasons
    ]


def remedies_for(part: PartView, *, on_one_node: bool = False) -> list[Remedy]:
    """Return suggested fixes for a resource that cannot run.

    If `on_one_node` is true, the fixes are for the node that the user asked about. Otherwise they are for the cluster
    as a whole.
    """
    reasons = _reasons_on_node(part) if on_one_node else _anywhere(part.causes)
    described = dict.fromkeys(remedy(reason, part.id) for reason in reasons)
    return [found for found in described if found is not None]


def _remedies(reasons: list[Reason], identifier: str, indent: str) -> list[str]:
    described = dict.fromkeys(remedy(reason, identifier) for reason in reasons)
    return [f"{indent}To change it: {found}" for found in described if found is not None]


def _without_duplicates(reasons: list[Reason]) -> list[Reason]:
    """Remove repeated mentions of the same failure from a list of reasons, keeping the more detailed one.

    Duplicates occur because a failed operation can have two entries in the operation history.
    """
    detailed = {(each.kind, each.subject) for each in reasons if each.detail}
    return [
        each
        for each in reasons
        if each.detail or each.kind not in _HISTORY_REASONS or (each.kind, each.subject) not in detailed
    ]


def _node_lines(view: NodeScore, identifier: str) -> list[str]:
    score = "no score" if view.score is None else f"score {format_score(view.score)}"
    marks = [word for word, holds in (("chosen", view.chosen), ("current node", view.current)) if holds]
    title = f"  {view.node}: {score}" + (f" ({', '.join(marks)})" if marks else "")
    lines = [title]
    for reason in _without_duplicates(view.obstacles):
        lines.append(f"    Not usable: {cause(reason, identifier)}")
        lines += _remedies([reason], identifier, "      ")
    if view.against is not None:
        lines.append(f"    Not chosen: {cause(view.against, identifier)}")
    for row in view.contributions:
        words = contribution(row.source, row.constraint, format_score(row.amount))
        lines.append(f"    {words} -> {format_score(row.result)}")
    return lines


def _action_lines(action: ActionView, identifier: str) -> list[str]:
    title = _action_name(action.task, action.resource, action.node, action.interval_ms)
    if action.impossible:
        lines = [f"  Blocked: {title}"]
        lines += [f"    because {cause(reason, identifier)}" for reason in action.impossible]
        return lines + _remedies(action.impossible, identifier, "      ")
    lines = [f"  Planned: {title}", f"    because {describe_action_reason(action.why, identifier)}"]
    return lines + [f"    after {_wait_text(wait)}" for wait in action.waits]


def _wait_text(wait: ActionWait) -> str:
    reason = relation(wait.relation)
    if wait.resource is None and wait.task != "stonith":
        name = wait.task
    else:
        name = _action_name(wait.task, wait.resource, wait.node, wait.interval_ms)
    return f"{name} ({reason})" if reason else name


def _action_name(task: str, resource: str | None, node: str | None, interval_ms: int) -> str:
    if task == "stonith":
        return f"fencing of {node}"
    name = "probe" if task == "monitor" and not interval_ms else TASKS.get(task, task)
    every = f" every {interval_ms / 1000:g} s" if interval_ms else ""
    return f"{name} of {resource}{every}" + (f" on {node}" if node is not None else "")


def _single_node_lines(explanation: Explanation) -> list[str]:
    """Return the lines that explain why a resource does or does not run on one node."""
    node = explanation.node
    lines: list[str] = []
    for part in explanation.parts:
        view = part.nodes[0] if part.nodes else None
        if lines:
            lines.append("")
        if view is None:
            lines.append(f"{part.id} was not considered for {node}.")
            continue
        lines += [_node_answer(part, view), *_retry_lines(part)]
        lines += _remedies(_reasons_on_node(part), part.id, "  ")
        lines += _node_lines(view, part.id)
        for action in part.actions:
            if action.node == node:
                lines += _action_lines(action, part.id)
    return lines


def _reasons_on_node(part: PartView) -> list[Reason]:
    if not part.nodes:
        return []
    view = part.nodes[0]
    return part.causes if view.chosen else view.obstacles or ([view.against] if view.against is not None else [])


def _node_answer(part: PartView, view: NodeScore) -> str:
    if view.chosen or (part.verdict == "kept" and view.current):
        return f"{_headline(part)}."
    is_there = "will not stay" if view.current else "is not"
    reasons = view.obstacles or ([view.against] if view.against is not None else [])
    if not reasons:
        return f"{part.id} {is_there} on {view.node} because {describe_causes(part)}."
    return f"{part.id} {is_there} on {view.node} because {'; '.join(cause(reason, part.id) for reason in reasons)}."
