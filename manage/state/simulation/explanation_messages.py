"""Message and remedy templates for the scheduler's placement reasons (`pengine.explain.explanation_types`).

Placeholders are fields of the reason, and {id} is the resource being explained. A remedy has the form `Instruction
[command|argument|argument]`. It is empty if the reason calls for no action by itself.
"""

from __future__ import annotations

from cib.values.state_owners import Procedure, StateOwner
from manage.common.suggested_fix import Remedy, advise
from manage.state.status.state_owners import owner_advice
from pengine.explain.explanation_types import Reason

_OBSTACLES = {
    "offline": ("{node} is offline", "Start the cluster software [crm cluster start|{node}]"),
    "unclean": (
        "{node} is unclean: the state of its resources is unknown until it is fenced",
        "If fencing fails, make sure that {node} is powered off, then declare it down [stonith_admin --confirm|{node}]",
    ),
    "unclean-fenced": ("{node} may still be running and must be fenced", ""),
    "unconnected": (
        "{node} is not connected: {subject} is not active",
        "Show why {subject} does not run [crm explain|{subject}]",
    ),
    "absent": ("{node} is offline: {detail}", "Start the remote daemon [systemctl start|pacekeeper-remoted]"),
    "without-connection": ("{node} is a remote node without a connection resource", ""),
    "shutdown": (
        "{node} is shutting down",
        "When the node has stopped, start the cluster software again [crm cluster start|{node}]",
    ),
    "pending": ("{node} has not joined the cluster yet", "Wait for {node} to join, or check its log"),
    "standby": ("{node} is in standby", "Bring the node online [crm node online|{node}]"),
    "standby-on-fail": (
        "{node} is in standby because an operation with on-fail=standby failed there",
        "Fix the cause, then clear the node's failures [crm_resource --cleanup --node|{node}]",
    ),
    "node-maintenance": (
        "{node} is in maintenance",
        "When the work is finished, end the maintenance [crm node ready|{node}]",
    ),
    "not-allowed": (
        "no location constraint allows {id} on {node}, and symmetric-cluster is false",
        "Allow it on {node} [crm configure location|{base}-on-{node}|{base}|0:|{node}]",
    ),
    "not-considered": ("this type of resource cannot run on {node}", ""),
    "location": (
        "location constraint {constraint} forbids {node}",
        "If it may run there, delete the constraint [crm configure delete|{constraint}]",
    ),
    "moved-away": (
        "an earlier 'crm resource move' or 'ban' excludes {node} ({constraint})",
        "Remove the constraint [crm resource clear|{id}]",
    ),
    "health": (
        "the #health attributes of {node} mark the node as unhealthy",
        "Repair {node}, then set its #health attributes to green",
    ),
    "ticket": (
        "ticket {subject} is not granted here (constraint {constraint})",
        "Make sure that no other site has the ticket, then grant it [crm site ticket|grant|{subject}]",
    ),
    "ticket-expired": (
        "ticket {subject} has expired because booth did not renew it (constraint {constraint})",
        "Check that booth is running at this site [booth list]",
    ),
    "ticket-booth-stopped": (
        "ticket {subject} has expired because booth is stopped (constraint {constraint})",
        "Start booth [crm resource start|{detail}]",
    ),
    "ticket-standby": (
        "ticket {subject} is in standby (constraint {constraint})",
        "Unless the ticket is being moved to another site, activate it [crm site ticket|activate|{subject}]",
    ),
    "migration-threshold": (
        "{detail} on {node}, which reaches its migration-threshold",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}|{node}]",
    ),
    "failed-there": (
        "its {constraint} failed on {node}{words}{often}",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}|{node}]",
    ),
    "shutdown-lock": (
        "it is locked to {subject}, which was shut down cleanly (shutdown-lock)",
        "Start {subject}, or release the lock [crm resource refresh|{id}|{subject}]",
    ),
    "awaits-fencing": ("it may start on {node} only after the lost node has been fenced", ""),
    "exclusive-discovery": (
        "a location constraint with resource-discovery=exclusive allows only other nodes",
        "Add {node} to those constraints",
    ),
    "not-installed": (
        "its agent or software is missing on {node}{said}",
        "Install the missing agent or software, then clear the failure [crm resource cleanup|{subject}|{node}]",
    ),
    "hard-error": (
        "its agent reported a hard error on {node}{said}",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}|{node}]",
    ),
    "fatal-error": (
        "its agent reported a configuration error on {node}{said}",
        "Correct its parameters, then clear the failure [crm resource cleanup|{subject}]",
    ),
    "masked-probe-failure": (
        "the probe on {node} reported that it cannot run there{said}",
        "If it should run there, fix the cause, then probe it again [crm resource refresh|{subject}|{node}]",
    ),
    "inconclusive-probe": (
        "the probe on {node} was inconclusive, and is being repeated",
        "Fix the cause, then wait or probe it again [crm resource refresh|{subject}|{node}]",
    ),
    "stop-failure": (
        "it could not be stopped on {node}{said}",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}|{node}]",
    ),
    "on-fail": (
        "an operation with on-fail=stop failed{said} ({constraint})",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}]",
    ),
    "multiple-active": (
        "it was active on several nodes, and multiple-active is stop_only",
        "When the resource is stopped on all nodes, probe it again [crm resource refresh|{id}]",
    ),
    "utilization": (
        "{node} does not have enough free capacity ({detail})",
        "Move other resources away, or raise the capacity of {node}",
    ),
    "clone-full": ("{node} already runs {detail} (clone-node-max of {subject})", ""),
    "clone-taken": ("another instance of {subject} was assigned to {node}", ""),
    "apart": (
        "it must not run on the same node as {subject} (colocation {constraint})",
        "Move {subject}, or delete the constraint if they may run together [crm configure delete|{constraint}]",
    ),
    "with-nowhere": (
        "it must run with {subject}{by}, which is not assigned to any node",
        "Show the reason [crm explain|{subject}]",
    ),
    "with-nowhere-role": (
        "it must run with a {detail} instance of {subject}{by}, and there is none",
        "Show the reason [crm explain|{subject}]",
    ),
    "with-elsewhere": ("it must run with {subject}{by}, which is on {detail}", "Move {subject}"),
    "with-instance": ("it must run with its corresponding instance of {subject}{by}, which is on another node", ""),
    "colocation": (
        "colocation {constraint} forbids {node}",
        "If it may run there, delete the constraint [crm configure delete|{constraint}]",
    ),
    "dependent": (
        "{subject} must run with this resource (colocation {constraint}) but cannot run on that node",
        "Show the reason [crm explain|{subject}|{node}]",
    ),
    "negative": (
        "its score there is below zero ({detail})",
        "Change the constraints so that its total score is not negative",
    ),
    "node": ("{node} itself has the score -INFINITY", "Change the score of {node}"),
    "container": ("it belongs to {subject}", ""),
    "remote": ("remote node connections and fence devices do not run on remote nodes", ""),
    "bundle": ("it belongs to bundle {subject}", ""),
    "unmanaged": ("it is not managed", ""),
}

_AGENT_DECIDES = "If this persists, look for the agent's reason in the log. Setting the score manually can lose data"

_CAUSES = {
    "only-node": ("no other node can run it", ""),
    "highest": ("it has its highest score there ({detail})", ""),
    "lower": ("its score is lower there ({detail})", ""),
    "stays-unmanaged": (
        "it is not managed and stays on {subject}",
        "Let the cluster manage it [crm resource manage|{detail}]",
    ),
    "tie-present": ("{subject} and {node} have the same score, and it already runs on {subject}", ""),
    "tie-ready": (
        "{subject} and {node} have the same score, and the health check found {node} not ready for {detail}",
        "Show the obstacles [crm cluster health]",
    ),
    "tie-fewer": (
        "{subject} and {node} have the same score, and {subject} had fewer resources assigned ({detail})",
        "",
    ),
    "tie-order": (
        "{subject} and {node} have the same score, and {subject} sorts first by name",
        "",
    ),
    "tie-capacity": (
        "{subject} and {node} have the same score, and {subject} has more free capacity (placement-strategy=balanced)",
        "",
    ),
    "tie-capable": (
        "no node has enough capacity for this resource together with its colocated resources; {subject} "
        "has the most free capacity",
        "",
    ),
    "tie-migration": ("its migration to {subject} has begun", ""),
    "follows": ("it must run with {subject}{by}", ""),
    "follows-group": ("it follows {subject} in group {constraint}", ""),
    "failed": ("{subject} failed on {node} ({detail})", ""),
    "recovery": ("it failed", ""),
    "blocked": (
        "it is blocked after a failure, and the cluster will not act on it until it is cleaned up",
        "Check the resource's real state, then clear the failure [crm resource cleanup|{subject}]",
    ),
    "blocked-multiple": (
        "it is active on {detail} at once, and multiple-active is block",
        "Stop it manually on all nodes but one, then probe it again [crm resource refresh|{subject}]",
    ),
    "ticket-frozen": (
        "ticket {subject} was lost, and loss-policy of {constraint} is freeze",
        "Make sure that no other site has the ticket, then grant it [crm site ticket|grant|{subject}]",
    ),
    "removed": ("it is no longer configured", ""),
    "not-run": ("{detail}", "If the resource is not needed, delete it [crm configure delete|{id}]"),
    "removed-kept": (
        "it is no longer configured, and stop-orphan-resources is false",
        "Stop it manually, or let the cluster stop all removed resources "
        "[crm configure property|stop-orphan-resources=true]",
    ),
    "maintenance-mode": (
        "maintenance-mode is on",
        "When the work is finished, end maintenance mode [crm configure property|maintenance-mode=false]",
    ),
    "resource-maintenance": (
        "it is in maintenance",
        "When the work is finished, end the maintenance [crm resource maintenance|{subject}|off]",
    ),
    "is-managed": ("is-managed is false", "Let the cluster manage it [crm resource manage|{subject}]"),
    "target-lost": (
        "{subject} may have migrated to {node}, which is lost and was not fenced",
        "If {node} cannot rejoin, make sure that it is powered off, then declare it down "
        "[stonith_admin --confirm|{node}]",
    ),
    "target-pending": ("{subject} may have migrated to {node}, which is waiting to rejoin the cluster", ""),
    "not-managed": ("{subject} is not managed", "Let the cluster manage it [crm resource manage|{subject}]"),
    "no-fence-device": (
        "fencing is enabled and no fence device is configured",
        "Configure a fencing device [crm cluster fence-setup]",
    ),
    "target-role": ("its target-role is Stopped", "Start {subject} [crm resource start|{subject}]"),
    "stop-all": (
        "stop-all-resources is true",
        "Allow the resources to start [crm configure property|stop-all-resources=false]",
    ),
    "no-quorum": ("the cluster has no quorum", "Start or reconnect enough nodes to restore quorum"),
    "quorum-freeze": (
        "the cluster has no quorum, and no-quorum-policy=freeze prevents starting stopped resources",
        "Start or reconnect enough nodes to restore quorum",
    ),
    "clone-max": (
        "{subject} has reached its clone-max of {detail} instances on other nodes",
        "Raise clone-max of {subject}",
    ),
    "awaits-promotion": ("it starts on {node} after a replica of {subject} that has the data is promoted", ""),
    "clone-surplus": (
        "{subject} has one instance on every node that can run it ({detail})",
        "",
    ),
    "on-fail-stop": (
        "the failed operation has on-fail=stop",
        "Fix the cause, then clear the failure [crm resource cleanup|{subject}]",
    ),
    "no-partner": (
        "no instance of {subject} is available to colocate with{constraint_by}",
        "Show the reason [crm explain|{subject}]",
    ),
    "no-usable-node": ("no node can run it", ""),
    "no-node": ("{member}{subject} is not assigned to any node", "Show the reason [crm explain|{subject}]"),
    "blocked-by": ("it needs the {task} of {subject}{constraint_by}, which is blocked", ""),
    "blocked-by-point": ("too few of the resources that must start before it can run{constraint_by}", ""),
    "unrunnable": ("the action cannot currently run on its assigned node", ""),
    "required": ("{task} of {subject} requires it{constraint_by}", ""),
    "required-by-itself": ("another action of the same resource requires this action", ""),
    "definition-changed": ("its parameters were changed", ""),
    "reload": ("only parameters that its agent can reload without a restart were changed", ""),
    "promoted": ("its promotion score is {detail}{others}", ""),
    "promotion-banned": ("its promotion score on {node} is {detail} after applying constraint {constraint}", ""),
    "promotion-refused": (
        "its agent does not allow a promotion on {node} (master-{subject} is {detail}{evidence})",
        _AGENT_DECIDES,
    ),
    "promotion-negative": ("its agent has set no promotion score on {node} (master-{subject})", _AGENT_DECIDES),
    "promotion-lower": ("its promotion score is {detail}, and {subject} is promoted", ""),
    "promotion-none": ("the scheduler did not select it (promotion score {detail})", ""),
    "promotion-awaits-fencing": ("it may be promoted on {node} only after the lost node has been fenced", ""),
    "promotion-max": ("promoted-max of {subject} is 0", ""),
    "promotion-unmanaged": ("the cluster does not manage it at present", ""),
    "promotion-target-role": ("its target-role is Unpromoted", "Allow the promotion [crm resource promote|{subject}]"),
    "promotion-ticket": (
        "ticket {subject} is not granted here (constraint {constraint})",
        "Make sure that no other site has the ticket, then grant it [crm site ticket|grant|{subject}]",
    ),
    "promotion-no-quorum": (
        "resources cannot be promoted without quorum",
        "Start or reconnect enough nodes to restore quorum",
    ),
}

_TICKET_RISK = "If two sites hold the ticket, its resources run at both and can corrupt data."
_STILL_ACTIVE_RISK = (
    "If the agent reports the resource as stopped while it is still active, the resource runs twice and "
    "can corrupt data."
)
_CONFIRM_RISK = "If {node} is declared down while it is running, its resources run twice and can corrupt data."
_RISKS = {
    "unclean": _CONFIRM_RISK,
    "target-lost": _CONFIRM_RISK,
    "ticket": _TICKET_RISK,
    "ticket-frozen": _TICKET_RISK,
    "promotion-ticket": _TICKET_RISK,
    "stop-failure": _STILL_ACTIVE_RISK,
    "blocked": _STILL_ACTIVE_RISK,
}
"""The risk of following the advice for a kind of reason."""
_RUN_ON_THE_NODE = frozenset({"offline", "shutdown", "absent"})

_CONTRIBUTIONS = {
    "location": "location {constraint}",
    "stickiness": "stickiness on the current node",
    "colocation": "colocation {constraint}",
    "dependent": "colocation {constraint}: preference inherited from dependent resources",
    "promotion-score": "promotion score",
    "node": "the node's own score",
    "unmanaged": "unmanaged on this node",
    "migration-threshold": "{constraint}",
    "clone": "clone {constraint}: the node is at its instance limit or unavailable",
    "clone-max": "clone {constraint}: all its instances are placed",
    "ticket": "ticket constraint {constraint}",
    "shutdown-lock": "locked to {constraint}",
    "awaits-fencing": "no move before the lost node is fenced",
    "target-role": "target-role is Stopped",
    "utilization": "not enough free capacity",
    "exclusive-discovery": "resource-discovery=exclusive elsewhere",
    "container": "placement tied to {constraint}",
    "remote": "not allowed on remote nodes",
    "bundle": "bundle {constraint}",
    "removed": "it is no longer configured",
    "not-run": "unsupported resource",
    "multiple-active": "it was active on several nodes",
}
"""The description of each score source. Any other source is an operation result, shown with the operation's ID."""

_ACTIONS = {
    "probe": "its state on {node} is not known yet",
    "reprobe": "the earlier probe result on {node} is no longer valid",
    "recurring": "it must be monitored on {node}",
    "cancel": "this monitor is no longer needed: {detail}",
    "lrm_delete": "its operation history on {node} must be cleared",
    "clear_failcount": "its fail count on {node} must be cleared",
    "notify": "its clone has notifications enabled",
    "point": "other actions wait for this pseudo-action",
    "fenced": "fencing {node} implicitly stops it there",
    "live-migration": "it is being live-migrated",
    "multiply-active": "it is active on {detail}",
    "shutdown": "{node} is shutting down",
    "moves-away": "it is moving to {detail}",
    "moves-here": "it is moving to {node}",
    "to-be-stopped": "it should not be running",
    "to-be-demoted": "it should not be promoted",
    "to-be-started": "it should run on {node}",
    "to-be-promoted": "it should be promoted on {node}",
    "awaited": "the operation was requested earlier and is still pending",
    "recovery": "it failed and must be recovered",
}

_RELATIONS = {
    "after-fencing": "that node's resources cannot start elsewhere until it is fenced",
    "stop-after-fencing": "the service could not be started again before that node is fenced",
    "after-enough": "{constraint} requires a minimum number of the preceding actions to complete first",
    "after-load": "capacity must be freed first",
    "after-point": "",
    "after-probe": "its current state must be known first",
    "same-resource": "",
    "order": "order {constraint}",
    "part-of": "",
    "group-order": "order in group {subject}",
    "makes-room": "colocation {constraint} keeps them apart",
    "launches": "one resource runs inside the other",
    "ordered": "",
}

TASKS = {
    "start": "start",
    "stop": "stop",
    "promote": "promotion",
    "demote": "demotion",
    "monitor": "monitor",
    "migrate_to": "outgoing migration",
    "migrate_from": "incoming migration",
    "stonith": "fencing",
    "notify": "notification",
    "reload-agent": "reload",
    "delete": "history cleanup",
    "lrm_delete": "history cleanup",
    "clear_failcount": "fail count reset",
    "cancel": "monitor cancellation",
    "running": "completed start",
    "stopped": "completed stop",
    "promoted": "completed promotion",
    "demoted": "completed demotion",
}


def cause(reason: Reason, identifier: str) -> str:
    """Describe one of the scheduler's reasons for placing a resource, or for not placing it, as part of a sentence."""
    for table in (_CAUSES, _OBSTACLES):
        if reason.kind in table:
            return _fill(table[reason.kind][0], reason, identifier)
    if reason.kind in _ACTIONS:
        return _fill(_ACTIONS[reason.kind], reason, identifier)
    return contribution(reason.kind.removeprefix("by-"), reason.constraint, reason.detail)


def remedy(reason: Reason, identifier: str) -> Remedy | None:
    """Return a suggested fix for a condition that restricts where a resource can run, or None if there is no fix."""
    if reason.kind in ("standby", "maintenance-mode") and reason.detail:
        return owner_advice(StateOwner(Procedure(reason.detail), reason.subject))
    text = next((table[reason.kind][1] for table in (_CAUSES, _OBSTACLES) if reason.kind in table), "")
    if not text or (reason.kind == "with-elsewhere" and not reason.constraint):  # A group moves only as a whole.
        return None
    instruction, _, command = text.removesuffix("]").partition(" [")
    words = filter(None, (_fill(word, reason, identifier) for word in command.split("|")))
    risk = _fill(_RISKS.get(reason.kind, ""), reason, identifier)
    on = reason.node if reason.kind in _RUN_ON_THE_NODE else ""
    return advise(_fill(instruction, reason, identifier), *words, on=on, risk=risk)


def contribution(source: str, constraint: str, amount: str) -> str:
    """Describe one contribution to a node's score, such as `+100 location web-on-n1`."""
    text = _CONTRIBUTIONS.get(source)
    if text is None:
        words = f"operation {constraint} ({source})"
    elif source == "colocation" and constraint == "group:members":
        words = "the earlier member of its group"
    elif source == "dependent" and constraint == "group:members":
        words = "preference inherited from later members of the group"
    else:
        words = text.format(constraint=constraint)
    return f"{amount if amount.startswith('-') else '+' + amount} {words}"


def describe_action_reason(reason: Reason, identifier: str) -> str:
    """Describe why an action was scheduled."""
    if reason.kind in _ACTIONS:
        return _fill(_ACTIONS[reason.kind], reason, identifier)
    return cause(reason, identifier)


def relation(reason: Reason) -> str:
    """Describe why one action waits for another. Return an empty string if no explanation is needed."""
    return _fill(_RELATIONS[reason.kind], reason, "")


def _fill(text: str, reason: Reason, identifier: str) -> str:
    constraint = reason.constraint
    return text.format(
        id=identifier,
        base=identifier.partition(":")[0],
        node=reason.node,
        subject=reason.subject,
        constraint=constraint,
        detail=reason.detail,
        task=TASKS.get(reason.detail, reason.detail),
        by=f" (colocation {constraint})" if constraint else "",
        constraint_by=f" (constraint {constraint})" if constraint else "",
        said=f": {reason.detail}" if reason.detail else "",
        words=f": {reason.said}" if reason.said else "",
        member=f"{reason.detail} of " if reason.detail else "",
        evidence=f", {reason.said}" if reason.said else "",
        # An infinite fail count is not a number of failures, so omit it.
        often="" if "INFINITY" in reason.detail else f" ({reason.detail}, which reaches its migration-threshold)",
        others=f" (others: {reason.subject})" if reason.subject else "",
    )
