"""Convert rgmanager's recovery policies and status checks. Source: rgmanager(8), "Recovery policies"."""

from __future__ import annotations

from msgspec import Struct, field

from ipc.operation_advice import parse_advice
from lrmd.unit_advice import SCRIPT_ADVICE
from manage.importers.cman.agent_mapping import Counterpart
from manage.importers.cman.resource_trees import Resource
from manage.importers.proposal import Verdict
from manage.importers.proposal_builder import ProposalBuilder

_POLICIES = ("restart", "relocate", "disable", "restart-disable")
_MONITOR_TIMEOUT_S = 90
_SCRIPT_TIMEOUT_S = parse_advice(SCRIPT_ADVICE)["stop"]
_BAN_S, _BAN_WITH_FAILBACK_S = 60, 600
"""How long a service avoids a node after `relocate`.

rgmanager banned no node, so the ban must expire. It lasts longer with failback, where each expiry moves the service.
"""


class Recovery(Struct, frozen=True):
    """The equivalent of an rgmanager recovery policy.

    `meta` holds the meta attributes for the service's group. `stops_after` names the operation to configure with
    `on-fail=stop`.
    """

    meta: dict[str, str] = field(default_factory=dict)
    stops_after: str = ""


def recovery_of(head: Resource, service: Resource, fails_back: bool, builder: ProposalBuilder) -> Recovery:
    """Convert the recovery policy of a service or one of its subtrees. Raises NotImported."""
    tag = service.tag
    policy = tag.choice("recovery", _POLICIES, "restart")
    if head is not service:
        return _subtree_recovery(head, policy, builder)
    if policy == "restart-disable":
        builder.note(
            Verdict.DIFFERS,
            tag.place,
            "recovery=restart-disable: after the import, a failed resource is restarted any number of "
            "times, but a failed start leaves the resource stopped",
        )
        return Recovery(stops_after="start")
    restarts, expiry_s = tag.number("max_restarts"), tag.seconds("restart_expire_time")
    if policy == "disable":
        text = (
            "recovery=disable: after the import, a failure stops only the failed resource and the "
            "resources after it in its group. They stay stopped until you run 'crm resource cleanup'"
        )
        builder.note(Verdict.DIFFERS, tag.place, text)
        return Recovery(stops_after="monitor")
    if policy == "relocate":
        ban_s = _BAN_WITH_FAILBACK_S if fails_back else _BAN_S
        then = "fails back to it" if fails_back else "may use it again"
        text = (
            "recovery=relocate: after the import, a service moves off a node the first time it fails there, "
            f"and {then} {ban_s} s later"
        )
        builder.note(Verdict.DIFFERS, tag.place, text)
        return Recovery(_limit(0, ban_s))
    text = (
        "recovery=restart: after the import, only the failed resource and the resources after it in its "
        "group restart. After a failed start, the resource is banned from that node"
    )
    builder.note(Verdict.DIFFERS, tag.place, f"{text} until you run 'crm resource cleanup' or failure-timeout expires")
    if restarts <= 0:
        return Recovery()
    builder.note(
        Verdict.DIFFERS,
        tag.place,
        "after the import, max_restarts applies to each resource separately, and restart_expire_time is "
        "measured from the resource's last failure",
    )
    return Recovery(_limit(restarts, expiry_s))


def _subtree_recovery(head: Resource, policy: str, builder: ProposalBuilder) -> Recovery:
    use = head.use
    if head.subtree == "independent":
        builder.note(
            Verdict.SAME,
            use.place,
            "resources marked with __independent_subtree restart without the rest of their service, but "
            "still move with the service",
        )
        if policy != "relocate":
            return Recovery()
    restarts, expiry_s = use.number("__max_restarts"), use.seconds("__restart_expire_time")
    limit = _limit(restarts, expiry_s) if restarts > 0 and expiry_s else {}
    if head.subtree == "independent":
        return Recovery(limit)
    builder.note(
        Verdict.SAME,
        use.place,
        "a non-critical subtree that reaches its restart limit is stopped, and the rest of its service keeps running",
    )
    if limit:
        builder.note(
            Verdict.DIFFERS, use.place, "a non-critical subtree of resources is tried again after __restart_expire_time"
        )
    return Recovery({"critical": "false", **(limit or _limit(0, 0))})


def _limit(restarts: int, expiry_s: int) -> dict[str, str]:
    return {"migration-threshold": str(restarts + 1), "failure-timeout": f"{expiry_s}s" if expiry_s else ""}


def operations_of(
    resource: Resource, found: Counterpart, recovery: Recovery, builder: ProposalBuilder, role: str
) -> str:
    """Return the `op` clauses, in crm syntax, for an imported resource.

    The text `role` is appended to the monitor clause.
    """
    timeouts = {"start": found.timeout_s, "stop": found.timeout_s, "monitor": _MONITOR_TIMEOUT_S}
    interval_s = found.interval_s
    is_enforced = resource.use.flag("__enforce_timeouts")
    for action in (*resource.tag.below("action"), *resource.use.below("action")):
        name = action.values.get("name", "").replace("status", "monitor")
        if name in timeouts and action.values.get("depth", "0") in ("0", "*"):
            action.mark_handled("name", "depth")
            if name == "monitor" and "interval" in action.values:
                interval_s = action.seconds("interval")
            # Ignore a short timeout that rgmanager did not enforce, because it is untested.
            usual_s = timeouts[name] or _SCRIPT_TIMEOUT_S
            if (given_s := action.seconds("timeout")) and (is_enforced or given_s > usual_s):
                timeouts[name] = given_s
    if not is_enforced:
        builder.note(
            Verdict.DIFFERS,
            None,
            "operation timeouts are enforced, whereas rgmanager waited indefinitely: review the timeouts above",
        )
    more = {"start": "", "stop": "", "monitor": f" interval={interval_s}s{role}"}
    if recovery.stops_after:
        more[recovery.stops_after] += " on-fail=stop"
    is_hard = resource.service.tag.flag("hardrecovery")
    if resource.tag.flag("self_fence"):
        builder.note(Verdict.SAME, resource.tag.place, "self_fence: a failed stop causes fencing, if that is enabled")
    elif is_hard:
        builder.note(
            Verdict.SAME, resource.service.tag.place, "hardrecovery: a failed stop causes fencing, if that is enabled"
        )
    else:
        more["stop"] = " on-fail=block"
        text = (
            "a failed stop blocks the service until an administrator intervenes. To fence the node instead, "
            "remove on-fail=block"
        )
        builder.note(Verdict.SAME, None, text)
    if not interval_s:
        more["monitor"] = " interval=0 enabled=false"
    settings = {name: f" timeout={timeout_s}s" * bool(timeout_s) + more[name] for name, timeout_s in timeouts.items()}
    operations = [f"{name}{text}" for name, text in settings.items() if text]
    return "".join(f" op {operation}" for operation in (*operations, *found.more_operations))
