"""What there is to say about a decision, as values: who reads it, and in which words, is decided elsewhere.

`pengine.explain.resource` makes an `Explanation` of a resource, `manage.simulation.explanation` words of it. Every
value is plain data.
"""

from __future__ import annotations

import msgspec

from pengine.run.ledger import Contribution

FAILURE_KINDS = (
    "failed", "failed-there", "stop-failure", "fatal-error", "hard-error", "not-installed", "migration-threshold",
)  # fmt: skip
"""The kinds of reasons that a failed operation causes, the most informative first."""


class Reason(msgspec.Struct):
    """One reason, told by its kind.

    Each kind has its words, and what would change it, in `manage.simulation.explanation_words`.

    `subject` is the other resource, ticket or node that it is about, `constraint` the id of the constraint or of the
    recorded operation, `detail` what else belongs to it (places, numbers), `node` the node that it concerns.
    """

    kind: str
    subject: str = ""
    constraint: str = ""
    detail: str = ""
    node: str = ""
    said: str = ""
    """What an agent said."""


class NodeScore(msgspec.Struct):
    """A resource seen from one node: what its score is made of, and what keeps it from there.

    `score` is None where the resource has no entry for the node at all. With `obstacles` the node can't be used.
    `contributions` are those that counted, in the order in which they were added.
    """

    node: str
    score: int | None
    chosen: bool
    current: bool
    obstacles: list[Reason] = []
    contributions: list[Contribution] = []
    against: Reason | None = None
    """For a node that could be used and is not: why another one was chosen."""


class ActionWait(msgspec.Struct):
    """What an action waits for: another action, and the relation that makes it wait."""

    relation: Reason
    task: str
    resource: str | None
    node: str | None
    interval_ms: int = 0


class ActionView(msgspec.Struct):
    """An action: why it exists, what it waits for, and, where it can't be done, why that is so."""

    task: str
    resource: str
    node: str | None
    interval_ms: int
    why: Reason
    waits: list[ActionWait] = []
    impossible: list[Reason] = []
    """From the action itself to what is at the bottom of it; empty where it is done."""


class PartView(msgspec.Struct):
    """A primitive, or an instance of one.

    `verdict` says what becomes of it: stays, starts, moves, migrates, restarts, recovers, reloads, promotes, demotes,
    stops, stopped, waits (it has a node but can't start), kept (nobody manages it). `causes` say why, the decisive one
    first.
    """

    id: str
    verdict: str
    current: list[str]
    target: str | None
    role: str
    causes: list[Reason]
    nodes: list[NodeScore]
    actions: list[ActionView]
    promotion: Reason | None = None
    ignored: list[str] = []
    """Colocations without effect, because they would have left no node."""

    @property
    def destination(self) -> str | None:
        """The node on which it runs after the transition, if any."""
        if self.verdict == "kept":
            return self.current[0] if self.current else None
        return None if self.verdict in ("stops", "stopped", "waits") else self.target

    @property
    def failure(self) -> Reason | None:
        """The most informative cause that is a failed operation, if any."""
        return next((each for kind in FAILURE_KINDS for each in self.causes if each.kind == kind), None)


class Explanation(msgspec.Struct):
    """All that there is to say about a resource. `node` is the one that was asked about, if one was."""

    id: str
    kind: str
    node: str | None
    parts: list[PartView]
    actions: list[ActionView]
    """Those of a group, clone or bundle itself."""

    @property
    def decisive_part(self) -> PartView:
        """The part that best explains why the resource does not run. `parts` must not be empty."""
        if starting := [each for each in self.parts if each.verdict == "starts"]:
            return starting[0]
        stopped = [each for each in self.parts if each.destination is None]
        failed = (each for kind in FAILURE_KINDS for each in stopped if each.failure and each.failure.kind == kind)
        return next(failed, (stopped or self.parts)[0])
