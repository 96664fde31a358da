"""Data types for explanations of the scheduler's results.

`pengine.explain.resource_placement` builds an `Explanation`, and `manage.state.simulation.placement_explanation`
renders it as text.
"""

from __future__ import annotations

from typing import Literal

import msgspec

from pengine.working_set.constraint_types import StartRetry
from pengine.working_set.score_change_log import Contribution

FAILURE_KINDS = (
    "failed", "failed-there", "stop-failure", "fatal-error", "hard-error", "not-installed", "migration-threshold",
)  # fmt: skip
"""The kinds of reasons that a failed operation causes, the most informative first."""
DEPENDENCY_REASONS = frozenset({"blocked-by", "no-node", "no-partner", "with-nowhere", "with-nowhere-role"})
"""The kinds of reasons whose subject is a resource that the explained resource depends on."""


class Reason(msgspec.Struct):
    """A machine-readable reason why the scheduler chose a placement or an action.

    `kind` is the type of reason, for which `manage.state.simulation.explanation_messages` has a message and a suggested
    fix. `subject` is the related resource, ticket or node. `constraint` is the ID of a constraint or history entry.
    `detail` holds other data such as scores, and `node` is the node that the reason applies to.
    """

    kind: str
    subject: str = ""
    constraint: str = ""
    detail: str = ""
    node: str = ""
    said: str = ""
    """The agent's exit reason, or the state that it has published."""


class NodeScore(msgspec.Struct):
    """A resource's score on one node, with its breakdown and any reasons why the node is ineligible.

    `score` is None if the node is not among the resource's allowed nodes. A node with `obstacles` cannot be used.
    `contributions` lists the effective score changes in the order in which they were applied.
    """

    node: str
    score: int | None
    chosen: bool
    current: bool
    obstacles: list[Reason] = []
    contributions: list[Contribution] = []
    against: Reason | None = None
    """Why another node was chosen, if this node was eligible."""


class ActionWait(msgspec.Struct):
    """An action that another action waits for, and the reason for that ordering."""

    relation: Reason
    task: str
    resource: str | None
    node: str | None
    interval_ms: int = 0


class ActionView(msgspec.Struct):
    """The explanation of a scheduled action: why it is needed, what it waits for, and anything that prevents it from
    running.
    """

    task: str
    resource: str
    node: str | None
    interval_ms: int
    why: Reason
    waits: list[ActionWait] = []
    impossible: list[Reason] = []
    """The chain of blockers, ending with the root cause. Empty if the action is in the graph."""


class FirstCause(msgspec.Struct):
    """The resource at the end of a chain of dependencies, which keeps another resource from running."""

    resource: str
    state: Literal["disabled", "stopped", "unpromoted"]
    """Whether the resource was stopped on request, cannot run, or runs without a promoted instance."""
    causes: list[Reason]
    """The reasons for that state."""
    constraints: list[str]
    """The IDs of the constraints that form the chain."""


class PartView(msgspec.Struct):
    """The explanation for one primitive or clone instance.

    `verdict` is one of: stays, starts, moves, migrates, restarts, recovers, reloads, promotes, demotes, stops, stopped,
    waits (assigned but unable to start) and kept (unmanaged). `causes` lists the reasons, the decisive one first.
    """

    id: str
    verdict: str
    current: list[str]
    target: str | None
    role: str
    causes: list[Reason]
    nodes: list[NodeScore]
    actions: list[ActionView]
    promotion: Reason | None = msgspec.field(default=None, name="promotion_cause")
    """Why the instance is or is not promoted. Later releases may add kinds."""
    ignored: list[str] = []
    """The colocations that were ignored because they would have excluded every node."""
    retry: StartRetry | None = None
    promotion_outcome: Reason | None = msgspec.field(default=None, name="promotion")
    """How the instance's promotion priority decides its role, regardless of what caused that priority."""
    first_cause: FirstCause | None = None
    """The origin of the outage, if `causes` only refers to another resource."""

    @property
    def destination(self) -> str | None:
        """The node on which the primitive runs after the transition, unless it is stopped by then."""
        if self.verdict == "kept":
            return self.current[0] if self.current else None
        return None if self.verdict in ("stops", "stopped", "waits") else self.target

    @property
    def failure(self) -> Reason | None:
        """The failed operation that best explains the primitive's state, or None if no failure is among the causes."""
        return next((each for kind in FAILURE_KINDS for each in self.causes if each.kind == kind), None)


class Explanation(msgspec.Struct):
    """The complete explanation for a resource. `node` is set if the query was limited to one node."""

    id: str
    kind: str
    node: str | None
    parts: list[PartView]
    actions: list[ActionView]
    """The pseudo-actions of the group, clone or bundle itself."""

    @property
    def decisive_part(self) -> PartView:
        """The explanation of the primitive or instance that best shows why the resource does not run.

        `parts` must not be empty.
        """
        if starting := [each for each in self.parts if each.verdict == "starts"]:
            return starting[0]
        stopped = [each for each in self.parts if each.destination is None]
        failed = (each for kind in FAILURE_KINDS for each in stopped if each.failure and each.failure.kind == kind)
        return next(failed, (stopped or self.parts)[0])
