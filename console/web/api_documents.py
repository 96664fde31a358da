"""The API responses that only wrap lists of view models."""

from __future__ import annotations

from msgspec import Struct

from manage.frontend.drafts.problems import DraftProblem
from manage.frontend.drafts.views import Changed, Contradiction
from manage.frontend.history.node_history_files import Missing
from manage.frontend.view_models.last_operations import Event
from manage.frontend.view_models.nodes import Node
from manage.state.history.timeline import Happening
from pengine.explain.availability_types import Service


class NodeList(Struct):
    """All nodes."""

    nodes: list[Node]


class OperationList(Struct):
    """The recent resource operations."""

    operations: list[Event]


class ServiceList(Struct):
    """The state of each service. `state` is the CIB version on which it is based."""

    state: str
    services: list[Service]


class PlanList(Struct):
    """The planned cluster actions."""

    plans: list[str]


class AgentList(Struct):
    """The installed agents."""

    agents: list[str]


class DraftSummary(Struct):
    """A draft with the names of its changed objects and the time of its last use."""

    id: str
    names: tuple[str, ...]
    used: int


class DraftList(Struct):
    """A user's drafts."""

    drafts: list[DraftSummary]


class DraftChanges(Struct):
    """The conflicts and changed objects of a draft."""

    contradictions: tuple[Contradiction, ...]
    objects: tuple[Changed, ...]


class DraftProblems(Struct):
    """The validation problems of a draft, errors first."""

    problems: list[DraftProblem]


class TransitionList(Struct):
    """The transitions in a time range. If `more` is true, there are further transitions before `since`."""

    transitions: list[Happening]
    since: float
    more: bool
    missing: list[Missing]
