"""The events that a simulation can inject: node, quorum and ticket changes, and operation results."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from cib.values.scalars import interval_ms_or
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.editing.working_copy import WorkingCopy
from manage.state.simulation.editable_status import QuorumRule, StatusCopy
from manage.state.simulation.injected_events import (
    ACTIVATING,
    GRANTING,
    OFFLINE,
    ONLINE,
    REVOKING,
    STANDBY,
    Injections,
    NodeModified,
    ResultInjected,
    TicketModified,
)
from pengine.constants import PRIMITIVE
from pengine.working_set.cluster_model import Cluster

STEPS_MAX = 50
LOST = "lost"
NODES = {LOST: "", "off": OFFLINE, "back": ONLINE}
QUORUM = {LOST: "false", "there": "true"}
TICKETS = {"granted": GRANTING, "revoked": REVOKING, "standby": STANDBY, "active": ACTIVATING}
RESULTS = {"failed": 1, "not-running": 7, "ok": 0}
TASKS = ("monitor", "start", "stop", "promote", "demote")
Kind = Literal["node", "quorum", "ticket", "operation"]


class Supposition(Struct, frozen=True, forbid_unknown_fields=True):
    """One event to inject into a simulation."""

    kind: Kind
    becomes: str
    """The new state or result. A node can become lost, off (fenced or shut down cleanly) or back."""
    name: str = ""
    """The node, ticket or resource. Empty for a quorum event."""
    task: str = ""
    """The operation name, such as `monitor`."""
    node: str = ""
    """The node on which the operation runs."""

    @property
    def words(self) -> str:
        """Return the event as space-separated fields for use in a URL."""
        return " ".join(each for each in (self.kind, self.name, self.task, self.becomes, self.node) if each)

    @property
    def text(self) -> str:
        """Return a description of the event for display."""
        match self.kind:
            case "node":
                return {"back": f"{self.name} comes online"}.get(self.becomes, f"{self.name} is {self.becomes}")
            case "quorum":
                return "the cluster has quorum" if self.becomes == "there" else "quorum is lost"
            case "ticket":
                return f"the ticket {self.name} is {self.becomes}"
            case "operation":
                ended = {"ok": "succeeds", "failed": "fails"}.get(self.becomes, f"finds it {self.becomes}")
                return f"{self.task} of {self.name} {ended} on {self.node}".replace("not-running", "not running")


def parse(words: str) -> Supposition:
    """Parse a simulated event from its URL form, the space-separated fields that `Supposition.words` produces.

    Raises Failure.
    """
    match words.split():
        case ["node", name, becomes]:
            return Supposition("node", becomes, name)
        case ["quorum", becomes]:
            return Supposition("quorum", becomes)
        case ["ticket", name, becomes]:
            return Supposition("ticket", becomes, name)
        case ["operation", name, task, becomes, node]:
            return Supposition("operation", becomes, name, task, node)
    expected = "expected 'node NAME lost', 'quorum lost', 'ticket NAME revoked' or 'operation RSC monitor failed NODE'"
    raise Failure(exit_codes.USAGE, f"'{words}' is not a valid step: {expected}")


def inject_event(status: StatusCopy, copy: WorkingCopy, step: Supposition, keeps_quorum: QuorumRule) -> None:
    """Inject an event into `status`, using the configuration `copy`. Raise Failure if the event is invalid."""
    asked = Injections()
    match step.kind:
        case "node":
            _check("node", step.name, copy.all_node_names())
            action = NODES[_one_of("a node", step.becomes, NODES)]
            if action != ONLINE:
                _reject_if_offline(status.cluster(), step, step.name)
            if not action:
                status.lose(step.name, keeps_quorum)
                return
            asked.nodes.append(NodeModified(action, step.name))
        case "quorum":
            asked.quorum = QUORUM[_one_of("quorum", step.becomes, QUORUM)]
        case "ticket":
            asked.tickets.append(TicketModified(TICKETS[_one_of("a ticket", step.becomes, TICKETS)], step.name))
        case "operation":
            _check("node", step.node, copy.all_node_names())
            _one_of("an operation", step.task, TASKS)
            result = RESULTS[_one_of("an operation", step.becomes, RESULTS)]
            _reject_impossible_result(status.cluster(), step)
            interval = _interval_ms(copy, step.name) if step.task == "monitor" else 0
            asked.results.append(ResultInjected(f"{step.name}_{step.task}_{interval}@{step.node}={result}"))
    problems = status.change(asked, step.text)
    if problems:
        raise Failure(exit_codes.NO_SUCH, "; ".join(problems))


def _reject_if_offline(cluster: Cluster, step: Supposition, name: str) -> None:
    node = cluster.node_by_name.get(name.lower())
    if node is not None and not node.online and not node.unclean:
        raise Failure(exit_codes.USAGE, f"cannot simulate that {step.text}: the node is already offline")


def _reject_impossible_result(cluster: Cluster, step: Supposition) -> None:
    """Raise Failure if the cluster would not run the operation on that node.

    A start, or a monitor that finds the resource running, is possible on any online node.
    """
    node = cluster.node_by_name.get(step.node.lower())
    if node is None or not node.online:
        raise Failure(exit_codes.USAGE, f"cannot simulate that {step.text}: the node is not online")
    if step.task == "start" or (step.task, step.becomes) == ("monitor", "ok"):
        return
    primitives = (each for each in cluster.by_id.values() if each.kind == PRIMITIVE)
    instances = [each for each in primitives if step.name in (each.id, each.history_id, each.base_id)]
    if instances and not any(node in each.found.running_on for each in instances):
        raise Failure(exit_codes.USAGE, f"cannot simulate that {step.text}: {step.name} is not running on that node")


def _check(what: str, name: str, known: list[str]) -> None:
    if name not in known:
        raise Failure(exit_codes.NO_SUCH, f"there is no {what} '{name}'{did_you_mean(name, known)}")


def _one_of(what: str, word: str, known: dict[str, str] | dict[str, int] | tuple[str, ...]) -> str:
    if word not in known:
        raise Failure(exit_codes.USAGE, f"{what}: expected {', '.join(known)}, found '{word}'")
    return word


def _interval_ms(copy: WorkingCopy, resource: str) -> int:
    """Return the interval of a resource's first recurring monitor, or 0 (a probe) if it has none."""
    element = copy.find(resource.partition(":")[0])
    for operation in element.iter("op") if element is not None else ():
        if operation.get("name") == "monitor" and (interval := interval_ms_or(operation.get("interval"))):
            return interval
    return 0
