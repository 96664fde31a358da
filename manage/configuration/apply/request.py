"""The options, the result and the progress messages of an apply."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from ipc.access.secret_masking import PATTERNS
from manage.configuration.checks.precommit_checks import CheckPolicy
from manage.configuration.editing.undeclared_values import OperatorState
from manage.drill.change_forecast import NewRisk
from manage.state.command_outcomes.service_states import DownResource
from manage.state.simulation.json_output import PlannedAction


class ApplyOptions(Struct, frozen=True, kw_only=True):
    """The options of `crm configure apply`."""

    limit_s: float
    check: bool = False
    wait: bool = False
    rollback: bool = False
    settle_s: float | None = None
    """None selects the default, which depends on `rollback`."""
    may_interrupt: list[str] | None = None
    """The only resources and tags that may be interrupted. None allows all."""
    stop_removed: bool = False
    discard: bool = False
    force: bool = False
    checks: CheckPolicy = CheckPolicy()
    obscure: tuple[str, ...] = PATTERNS
    names_interruptions: bool = False
    """Whether to warn about each service that the applied change interrupts."""


class ApplyMessage(Struct, frozen=True):
    """A progress message. The level `output` is for the diff and the planned actions."""

    level: Literal["output", "info", "warning", "error"]
    text: str
    details: tuple[str, ...] = ()


class ApplyReport(Struct):
    """The result of `crm configure apply`."""

    result: Literal["changed", "unchanged"] = "unchanged"
    """Whether the configuration differed from the file."""
    applied: bool = False
    """Whether the cluster confirmed the change. It stays true if a service then fails to start."""
    rolled_back: bool = False
    """Whether --rollback undid the change."""
    diff: str = ""
    """A unified diff, with secrets masked."""
    kept: list[OperatorState] = []
    """The operator state that remains although the file does not contain it."""
    overridden: list[OperatorState] = []
    """The operator state that the change removes or overrides."""
    actions: list[PlannedAction] = []
    """With --check: the actions that the change would cause."""
    risks: list[NewRisk] = []
    """With --check: the node failures that the cluster would no longer survive."""
    down: list[DownResource] = []
    """With --wait: the resources that did not start. With --check: those that the change would leave down."""
    interrupts: list[str] = []
    """With --check or --may-interrupt: the resources that the change interrupts, and the nodes that it fences."""
