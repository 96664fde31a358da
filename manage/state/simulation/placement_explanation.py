"""Format the explanation of a resource's placement for `crm explain` and `crm_simulate --explain`.

The first line gives the answer, followed by any advice. The details for each node and action come last. A group,
clone or bundle is explained as a whole, without the reasons that only tie its parts to each other.
"""

from __future__ import annotations

from msgspec import Struct
from msgspec.json import encode
from msgspec.structs import replace

from cib.values.scalars import format_score
from ipc import exit_codes
from ipc.status_notices import Notices, claim_notices
from ipc.text.formatting import abbreviated
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.common.suggested_fix import Remedy
from manage.state.simulation.explanation_messages import (
    TASKS,
    cause,
    contribution,
    describe_action_reason,
    relation,
    remedy,
)
from pengine.explain.explanation_types import (
    FAILURE_KINDS,
    ActionView,
    ActionWait,
    Explanation,
    FirstCause,
    NodeScore,
    PartView,
    Reason,
)
from pengine.explain.first_cause import LINKS, CauseTracer
from pengine.explain.resource_placement import NothingToExplain
from pengine.working_set.cluster_model import Cluster

_FAILURES = frozenset({"migration-threshold", "failed-there", "not-installed", "hard-error", "stop-failure"})
"""The reason types that a resource cleanup removes."""
_HISTORY_REASONS = _FAILURES | {"masked-probe-failure"}
_SAME_ON_NODES = _HISTORY_REASONS | {
    "promotion-refused",
    "promotion-negative",
    "promotion-banned",
    "with-elsewhere",
    "location",
}
"""The reason types whose message can name several nodes."""
_OCCUPIED = ("clone-full", "clone-taken")
_TIES = frozenset(
    {"follows", "follows-group", "with-nowhere", "with-elsewhere", "dependent", "blocked-by", "no-node", "required",
     "container", "unconnected"}
)  # fmt: skip
"""The reason types that tie a resource to their subject."""
_CHANGES = ("demote", "migrate_to", "migrate_from", "stop", "start", "reload-agent", "promote")
_OBVIOUS = frozenset(
    {"to-be-started", "to-be-stopped", "to-be-promoted", "to-be-demoted", "moves-here", "live-migration",
     "clear_failcount"}
)  # fmt: skip
"""The reasons for an action that only restate the action."""
_SCORES_MAX = 3
"""The number of score contributions that a sentence names."""
_ADVICE = "To change it: "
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
        found = CauseTracer(cluster).explain(name, node or None)
    except NothingToExplain as error:
        near = did_you_mean(error.name, error.known)
        raise Failure(exit_codes.NO_SUCH, f"there is no {error.what} '{error.name}'{near}") from None
    return ExplainedPlacement(found, text_lines(found))


def with_claims(explanation: Explanation, notices: Notices) -> ExplainedPlacement:
    """Return an explanation that begins with the claims that keep the DC from executing the scheduler's plan."""
    blocking = claim_notices(notices, (part.id for part in explanation.parts))
    return ExplainedPlacement(explanation, [*blocking, *text_lines(explanation)])


def text_lines(explanation: Explanation) -> list[str]:
    """Return the lines of an explanation. Each piece of advice appears once."""
    if not explanation.parts:
        return [f"{explanation.id} is stopped because it has no members or instances."]
    # The scheduler adds a removed instance for each probe result that exceeds clone-max.
    real = [each for each in explanation.parts if each.current or each.causes != [Reason("removed", each.id)]]
    explanation = replace(explanation, parts=real or explanation.parts)
    if explanation.node is not None:
        lines = _single_node_lines(explanation)
    elif len(explanation.parts) == 1:
        lines = _part_lines(explanation.parts[0])
    else:
        lines = _collective_lines(explanation)
    first = {line.strip(): number for number, line in reversed(list(enumerate(lines)))}
    return [line for number, line in enumerate(lines) if _ADVICE not in line or first[line.strip()] == number]


def _collective_lines(explanation: Explanation) -> list[str]:
    """Explain a group, clone or bundle: the answer, the parts that add a reason, the nodes and the actions."""
    name, parts = explanation.id, explanation.parts
    inner = {each.id for each in parts}
    summary, stated = _summary(explanation)
    decisive = explanation.decisive_part
    lines = [f"{summary}.", *_retry_lines(decisive), *_advice(decisive, _anywhere(_external(stated, inner)), name)]
    for part in parts:
        new = [each for each in _external(part.causes, inner) if each not in stated]
        if (
            new
            and part.verdict not in ("stays", "promotes", "demotes")
            and (part.verdict != "starts" or explanation.kind == "group")
        ):
            lines += [f"{_headline(part)}.", *_advice(part, _anywhere(new), part.id)]
            stated += new
    for part in parts:
        if part.promotion is not None and part.promotion not in stated:
            lines += _promotion_lines(part, f"{part.id} on {part.target}")
    lines += _ignored_lines(parts)
    if explanation.kind == "group":
        lines += _score_lines(parts[0].nodes, name, stated)
        stated += [each for view in parts[0].nodes for each in view.obstacles]
    used = {each.destination for each in parts}
    for part in parts:
        obstacles = [each for view in part.nodes if view.node not in used for each in view.obstacles]
        for reason in _external(_without_duplicates(obstacles), inner):
            if reason not in stated and replace(reason, node="") not in stated:
                lines += [
                    f"  Not usable for {part.id}: {_on_node(reason, part.id)}",
                    *_remedies([reason], name, "    "),
                ]
                stated.append(reason)
    return [
        *lines,
        *_plan_lines(explanation),
        f"For details, explain one member or instance, such as {decisive.id}.",
    ]


def _external(reasons: list[Reason], inner: set[str]) -> list[Reason]:
    """Omit the reasons that only refer to another part of the same resource. `inner` has the IDs of all parts."""
    return [
        each
        for each in reasons
        if each.kind not in (*_OCCUPIED, "no-usable-node") and not (each.kind in _TIES and each.subject in inner)
    ]


def _summary(explanation: Explanation) -> tuple[str, list[Reason]]:
    """Return the answer for a group, clone or bundle, and the reasons that it states."""
    name, parts, decisive = explanation.id, explanation.parts, explanation.decisive_part
    placed = [each for each in parts if each.destination is not None]
    if not placed and decisive.failure is not None:
        return f"{name} cannot run: {_headline(decisive)}", list(decisive.causes)
    if not placed:
        current = list(dict.fromkeys(node for each in parts for node in each.current))
        return _headline(replace(decisive, id=name, current=current)), list(decisive.causes)
    if explanation.kind == "group" and len({(each.verdict, each.target, *each.current) for each in parts}) == 1:
        return _headline(replace(parts[0], id=name)), list(parts[0].causes)
    stated = [each.promotion for each in placed if each.promotion is not None]
    if stated and all(each.role != "Promoted" for each in placed):
        verb = "will not be" if any(each.verdict != "stays" for each in placed) else "is not"
        text = f"{name} {verb} promoted on any node because {describe_by_node(stated, name)}"
    else:
        text, stated = _places(explanation), []
    if decisive.destination is None and (decisive.failure is not None or explanation.kind == "group"):
        text += f". {_headline(decisive)}"
        stated += decisive.causes
    current_nodes = (view for part in parts for view in part.nodes if view.current)
    if lost := dict.fromkeys(view.node for view in current_nodes for each in view.obstacles if each.kind in _UNCLEAN):
        text += f". Recovery waits for the fencing of {', '.join(lost)}"
    return text, stated


def _places(explanation: Explanation) -> str:
    places: dict[str | None, list[str]] = {}
    for part in explanation.parts:
        is_promoted = part.role == "Promoted" and part.destination is not None
        places.setdefault(part.destination, []).append(f"{part.id} (Promoted)" if is_promoted else part.id)
    missing = places.pop(None, [])
    where = "; ".join(f"{node}: {', '.join(names)}" for node, names in places.items())
    return f"{explanation.id} is placed on {where}" + (f"; not running: {', '.join(missing)}" if missing else "")


def _plan_lines(explanation: Explanation) -> list[str]:
    """Return one line for each kind of action and node, and the outside actions that the plan waits for."""
    actions = [each for part in explanation.parts for each in part.actions if each.task in _CHANGES]
    together: dict[tuple[bool, str, str | None], list[str]] = {}
    for each in sorted(actions, key=lambda each: _CHANGES.index(each.task)):
        together.setdefault((bool(each.impossible), each.task, each.node), []).append(each.resource)
    lines = [
        f"  {'Blocked' if is_blocked else 'Planned'}: {_action_name(task, ', '.join(names), node, 0)}"
        for (is_blocked, task, node), names in together.items()
        if node is not None
    ]
    actions += explanation.actions
    inner = {*(each.id for each in explanation.parts), *(each.resource for each in actions), None}
    waits = (wait for each in actions for wait in each.waits if wait.task == "stonith" or wait.resource not in inner)
    return [*lines, *dict.fromkeys(f"  Waits for: {_wait_text(wait)}" for wait in waits if wait.task != "monitor")]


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
    if part.first_cause is not None and part.verdict == "waits":  # The assigned node is irrelevant.
        sentence = _VERDICTS["stopped"].format(id=part.id)
    reason = part.promotion if part.verdict in ("promotes", "demotes") else None
    if reason is not None:
        return f"{sentence} because {cause(reason, part.id)}"
    return f"{sentence} because {describe_causes(part)}"


def describe_causes(part: PartView) -> str:
    """Return the reasons for a part's verdict, as a clause that can follow "because"."""
    if part.first_cause is not None:
        return f"it depends on {describe_first_cause(part.first_cause)}"
    if part.causes[1:] and part.causes[0].kind == "no-usable-node":
        return f"no node can run it: {describe_by_node(part.causes[1:], part.id)}"
    return describe_reasons(part.causes, part.id)


def describe_reasons(reasons: list[Reason], identifier: str) -> str:
    """Return the reasons for a verdict in short form, with failures before intended bans."""
    if not reasons:
        return "nothing prevents it"
    lead, rest = reasons[0], reasons[1:]
    if lead.kind == "no-usable-node":
        by_relevance = sorted(rest, key=lambda each: each.kind not in FAILURE_KINDS)
        return describe_by_node(by_relevance, identifier) or "there is no node that could run it"
    text = cause(lead, identifier)
    others = [cause(reason, identifier) for reason in rest if not reason.kind.startswith("by-")]
    scores = [cause(reason, identifier) for reason in rest if reason.kind.startswith("by-")]
    others += abbreviated(scores, _SCORES_MAX)
    if lead.kind == "highest" and rest:
        return f"{text}: {', '.join(others)}"
    return "; ".join([text, *others])


def describe_first_cause(first: FirstCause) -> str:
    """Return the needed resource and its state, as a phrase that can follow "depends on"."""
    name, count = first.resource, len(first.constraints)
    subject = f"{name} (constraint{'s' * (count > 1)} {', '.join(first.constraints)})" if count else name
    if first.state == "disabled":
        return f"{subject}, which an administrator stopped"
    if first.state == "unpromoted":
        return f"{subject}, which is not promoted on any node: {describe_by_node(first.causes, name)}"
    return f"{subject}, which cannot run: {describe_reasons(first.causes, name)}"


def describe_by_node(reasons: list[Reason], identifier: str) -> str:
    """Return the reasons that exclude a resource from each node, joined by semicolons."""
    return "; ".join(_on_node(reason, identifier) for reason in _merge_across_nodes(reasons))


def _merge_across_nodes(reasons: list[Reason]) -> list[Reason]:
    """Merge identical failures on several nodes into one reason that lists those nodes."""
    found: dict[bytes, Reason] = {}
    for reason in reasons:
        key = encode(replace(reason, node="") if reason.kind in _SAME_ON_NODES else reason)
        known = found.get(key)
        found[key] = (
            reason if known is None or known == reason else replace(reason, node=f"{known.node}, {reason.node}")
        )
    return list(found.values())


def _on_node(reason: Reason, identifier: str) -> str:
    text = cause(reason, identifier)
    return text if not reason.node or reason.node in text else f"{reason.node}: {text}"


def _part_lines(part: PartView) -> list[str]:
    lines = [f"{_headline(part)}.", *_retry_lines(part)]
    lines += [*_role_lines(part), *_advice(part, _anywhere(part.causes), part.id), *_ignored_lines([part])]
    lines += _score_lines(part.nodes, part.id, part.causes)
    for action in part.actions:
        lines += _action_lines(action, part, part.causes)
    return lines


def _role_lines(part: PartView) -> list[str]:
    """Return what a part's headline omits about its promotion."""
    lines = _promotion_lines(part, "It")
    return lines[1:] if part.verdict in ("promotes", "demotes") else lines


def _promotion_lines(part: PartView, subject: str) -> list[str]:
    if part.promotion is None:
        return []
    if part.role == "Promoted":
        verb = "is promoted" if part.verdict in ("stays", "kept", "reloads") else "will be promoted"
    else:
        verb = "will be demoted" if part.verdict == "demotes" else "is not promoted"
    return [f"{subject} {verb} because {cause(part.promotion, part.id)}.", *_remedies([part.promotion], part.id, "  ")]


def _ignored_lines(parts: list[PartView]) -> list[str]:
    names = dict.fromkeys(name for part in parts for name in part.ignored)
    return [f"  Colocation {name} was ignored, because it would have excluded every node" for name in names]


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
    return _fixes(reasons, part.id, part.first_cause)


def _fixes(reasons: list[Reason], identifier: str, first: FirstCause | None = None) -> list[Remedy]:
    """Return the distinct fixes for the reasons. A dependency gets the fixes for its first cause, if that is known."""
    if first is not None and any(each.kind in LINKS for each in reasons):
        return _fixes(_anywhere(first.causes), first.resource)
    return [found for found in dict.fromkeys(remedy(reason, identifier) for reason in reasons) if found is not None]


def _advice(part: PartView, reasons: list[Reason], identifier: str) -> list[str]:
    return _remedies(reasons, identifier, "  ", part.first_cause)


def _remedies(reasons: list[Reason], identifier: str, indent: str, first: FirstCause | None = None) -> list[str]:
    return [f"{indent}{_ADVICE}{found}" for found in _fixes(reasons, identifier, first)]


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


def _score_lines(views: list[NodeScore], identifier: str, stated: list[Reason]) -> list[str]:
    """Describe the nodes' scores. Nodes with the same description share it."""
    alike: dict[tuple[str, ...], list[str]] = {}
    for view in views:
        alike.setdefault(tuple(_node_lines(view, identifier, stated)), []).append(view.node)
    return [line for (title, *rest), nodes in alike.items() for line in (f"  {', '.join(nodes)}: {title}", *rest)]


def _node_lines(view: NodeScore, identifier: str, stated: list[Reason]) -> list[str]:
    """Return a node's score and its contributions, and the reasons against the node that are not in `stated`."""
    score = "no score" if view.score is None else f"score {format_score(view.score)}"
    new = [
        each
        for each in _without_duplicates(view.obstacles)
        if each not in stated and replace(each, node="") not in stated
    ]
    facts = {"chosen": view.chosen, "current node": view.current, "not usable": view.obstacles and not new}
    marks = [word for word, holds in facts.items() if holds]
    title = score + (f" ({', '.join(marks)})" if marks else "")
    lines = [title]
    for reason in new:
        lines.append(f"    Not usable: {cause(reason, identifier)}")
        lines += _remedies([reason], identifier, "      ")
    if view.against is not None and not any(
        (each.kind, each.node) == (view.against.kind, view.node) for each in stated
    ):
        lines.append(f"    Not chosen: {cause(view.against, identifier)}")
    for row in view.contributions:
        words = contribution(row.source, row.constraint, format_score(row.amount))
        lines.append(f"    {words} -> {format_score(row.result)}")
    return lines


def _action_lines(action: ActionView, part: PartView, stated: list[Reason]) -> list[str]:
    """Describe an action other than a routine monitor or probe, with the reasons that are not in `stated`."""
    if action.why.kind in ("recurring", "probe"):
        return []
    title = _action_name(action.task, action.resource, action.node, action.interval_ms)
    if action.impossible:
        lines = [f"  Blocked: {title}"]
        lines += [f"    because {cause(reason, part.id)}" for reason in action.impossible if reason not in stated]
        return lines + _remedies(action.impossible, part.id, "      ", part.first_cause)
    lines = [f"  Planned: {title}"]
    if action.why not in stated and action.why.kind not in _OBVIOUS:
        lines.append(f"    because {describe_action_reason(action.why, part.id)}")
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
    node, inner = explanation.node, {each.id for each in explanation.parts}
    parts = [each for each in explanation.parts if each.nodes]
    if explanation.kind != "group":  # The instances on other nodes do not matter if this node has or could have one.
        here = [each for each in parts if each.nodes[0].chosen or each.nodes[0].current]
        parts = here or [each for each in parts if each.destination is None] or parts
    lines: list[str] = []
    stated: list[Reason] = []
    parts.sort(key=lambda each: not _external(each.nodes[0].obstacles, inner))  # A ban outweighs a lower score.
    for part in [each for each in parts if _external(_reasons_on_node(each), inner)] or parts:
        view, reasons = part.nodes[0], _reasons_on_node(part)
        if lines and all(each in stated for each in _external(reasons, inner)):
            continue
        stated += reasons
        lines += [_node_answer(part, view), *_retry_lines(part), *(_role_lines(part) if view.chosen else ())]
        lines += [*_advice(part, reasons, part.id), *_score_lines([view], part.id, stated)]
        for action in part.actions:
            if action.node == node:
                lines += _action_lines(action, part, stated)
    return lines or [f"{explanation.id} was not considered for {node}."]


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
    if not reasons or (part.first_cause is not None and all(each.kind in LINKS for each in reasons)):
        return f"{part.id} {is_there} on {view.node} because {describe_causes(part)}."
    return f"{part.id} {is_there} on {view.node} because {'; '.join(cause(reason, part.id) for reason in reasons)}."
