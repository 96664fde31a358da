"""The types that describe a console action and a request to run it."""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

from manage.cib_backend import Backend
from manage.configuration.change.operation import AcceptingRemovals
from manage.configuration.checks.agents_check import AgentSource
from manage.frontend.actions.approval import Approval
from manage.frontend.actions.dry_run import MemoryBackend


class Order(Struct, frozen=True):
    """A request to run an action on a resource, node, ticket or the cluster."""

    action: str
    """The name of the action, such as `resource.stop`."""
    name: str = ""
    """The target resource, node or ticket. Spaces separate several resources. Empty for the whole cluster."""
    node: str = ""
    """The node for a move, ban or cleanup. If it is empty, the action's default applies."""

    @property
    def names(self) -> list[str]:
        """Return the names of all targets."""
        return self.name.split()


ProgressCallback = Callable[[str], None]
"""A callback that receives progress messages while an action runs."""
Work = Callable[[Backend, Order, ProgressCallback], None]
"""A function that runs an action. It raises Failure or LanguageError to reject the request."""
Rehearsal = Callable[[MemoryBackend, Order, ProgressCallback], None]
"""A function that simulates an action on a copy of the CIB."""


class ProgressDialogue(AcceptingRemovals):
    """The dialogue of a change that the user has confirmed. It reports the stops of removed resources."""

    def __init__(self, tell: ProgressCallback) -> None:
        self._tell = tell

    def show_progress(self, text: str) -> None:
        self._tell(text)


class ActionDefinition(Struct, frozen=True):
    """The definition of an action: its labels, shell command, implementation and safety requirements."""

    words: str
    """The short button label."""
    title: str
    """The full title, with {} in place of the target."""
    command: str
    """The equivalent shell command without arguments. Empty if there is no single command."""
    work: Work
    last: tuple[str, ...] = ()
    """Arguments that follow the target in the shell command."""
    takes_node: bool = False
    takes_many: bool = False
    """Whether the action accepts several resources."""
    ends_itself: bool = False
    """Whether the action reverts its own configuration change, as a restart does. This requires a running cluster."""
    is_live: bool = False
    """Whether the action requires a running cluster."""
    rehearsal: Rehearsal | None = None
    """The function that simulates the action, if `work` cannot run on a copy of the CIB."""
    leads_nowhere: bool = False
    """Whether the action never starts, stops or moves resources, so that its preview needs no scheduler run."""
    changes_status: bool = False
    """Whether the action may change the status section, as a cleanup or fencing does."""
    agents: AgentSource | None = None
    """The source of agent metadata, if the action's change gets the checks of `crm configure commit`."""
    errors: tuple[str, ...] = ()
    """The errors for which the cluster has rejected an earlier attempt. Some checks need a cluster connection."""
    approved_work: Callable[[Approval | None], Work] | None = None
    """Returns the function that replaces `work` in the job. The approval is None if the user skipped the preview."""
    damage: str = ""
    """The warning for a dangerous action, with {} in place of the target.

    Such an action requires a typed name and a recent login.
    """
    back: str = ""
    """The action that undoes this one, if reverting the configuration does not."""


def needs_cluster(kind: ActionDefinition) -> bool:
    """Return whether an action requires a running cluster."""
    return kind.ends_itself or kind.is_live


def simulate_action(kind: ActionDefinition, trial: MemoryBackend, order: Order, tell: ProgressCallback) -> None:
    """Simulate an action on a copy of the CIB. Raise the same errors as the real action."""
    (kind.rehearsal or kind.work)(trial, order, tell)
