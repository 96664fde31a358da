"""Ends a sequence: resumes management, repairs all faults, and checks that the cluster recovers."""

from __future__ import annotations

from cib.tree.xml import Element
from tests.drivers.sweep import edits, faults
from tests.drivers.sweep.case import SLOW_MS, Case
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.setups import MONITOR_MS, PARENT
from tests.drivers.sweep.site import Site

_RECOVERY_MS = 40_000
_ROUNDS = 4
_POLL_MS = 1000


def finish(case: Case, *, expects_recovery: bool) -> None:
    """Run the epilogue. Management resumes before absent nodes return, because that order is the dangerous one."""
    site = case.site
    site.log("--- epilogue")
    site.settle()
    if edits.resume(case):
        site.settle()
    if any(each.powered and not site.is_reachable(each) for each in site.machines.values()):
        site.run(SLOW_MS)  # Reconnection attempts and slow fencing must end before the node returns.
    if expects_recovery and not edits.cannot_resume(case):
        _check_failover(case)
    if site.cluster.power.failures_left:
        case.oracle.rejoining |= {name for name in case.oracle.fenceable if site.machines[name].powered}
    _repair(site)
    removed: set[str] = set()
    problem = None
    for attempt in range(_ROUNDS if expects_recovery else 1):
        _return_to_service(case, removed)
        if attempt and case.oracle.has_faults:
            case.admin.crm("resource cleanup")
        site.run_until(lambda: not _problem(case), _RECOVERY_MS if attempt else MONITOR_MS, _POLL_MS)
        since = site.world.now
        site.run(MONITOR_MS + _POLL_MS)
        problem = _problem(case) or _unmonitored(site, since)
        if problem is None:
            return
    if problem and expects_recovery:
        case.oracle.report(*problem)


def _check_failover(case: Case) -> None:
    """Check that no service waits for a lost node's return, if the remaining nodes are able to take over."""
    site = case.site

    def waiting() -> list[str]:
        usable = [each for each in site.reachable_members() if each.wanted]
        is_able = len(usable) >= len(case.setup.members) - 1 and all(map(site.is_configured, site.machines))
        if not is_able or all(map(site.is_reachable, site.machines.values())):
            return []
        return [service for service in _configured(site) if not site.services.of(service)]

    is_stopped = site.select("resources//nvpair[@value='Stopped']") or case.oracle.requests or edits.pins(case)
    is_stopped = is_stopped or site.select("nodes//nvpair[@name='standby'][@value='on']")
    if is_stopped or site.cluster.power.failures_left or site.services.failing_starts:
        return
    if not site.run_until(lambda: not waiting(), _ROUNDS * _RECOVERY_MS, _POLL_MS):
        case.oracle.report(Harm.NO_FAILOVER, f"{', '.join(waiting())} is down while a node is absent")


def _repair(site: Site) -> None:
    site.services.failing_starts.clear()
    site.services.failing_promotions.clear()
    for instance in site.services.instances:
        instance.failing.clear()
    site.reconnect()
    site.cluster.power.restore()
    for machine in site.machines.values():
        machine.resume()


def _return_to_service(case: Case, removed: set[str]) -> None:
    """Undo the administrator's requests, and retire the deleted nodes that are not yet in `removed`."""
    site = case.site
    for undo in (faults.start_nodes, edits.resume, edits.enable, edits.unpin):
        if undo(case):
            site.settle()
    for name, machine in site.machines.items():
        if name not in removed and not site.is_configured(name):
            faults.cut_power(case, machine)
            site.settle()
            if case.admin.confirm_down(name):
                removed.add(name)
            site.settle()


def _configured(site: Site) -> dict[str, Element]:
    """Return each configured service with its top-level resource."""
    tops = site.select("resources/*")
    return {pair.get("value", ""): top for top in tops for pair in top.iterfind(".//nvpair[@name='svc']")}


def _problem(case: Case) -> tuple[Harm, str] | None:
    """Return the first difference between the real state and the configuration."""
    site = case.site
    if site.console() is None or not site.is_idle():
        return Harm.STUCK, "the cluster does not become idle"
    configured = _configured(site)
    for instance in site.services.instances:
        is_replica = instance.service.startswith(PARENT) and site.select("resources/bundle")
        if instance.service not in configured and not is_replica:
            return Harm.LEAKED, f"{instance} is not configured"
    for service, top in configured.items():
        instances = site.services.of(service)
        if not instances or any(each.state == "partial" for each in instances):
            return Harm.STUCK, f"{service} does not run"
        if case.setup.is_promotable and top.get("id") == PARENT:
            if len(instances) < min(2, len(site.reachable_members())):
                return Harm.STUCK, f"{service} has no second instance"
            instances = [each for each in instances if each.state == "promoted"]
        elif top.tag == "clone":
            continue
        if len(instances) != 1:
            return (Harm.DUPLICATE, str(instances)) if instances else (Harm.STUCK, f"{service} is not promoted")
    return None


def _unmonitored(site: Site, since: int) -> tuple[Harm, str] | None:
    missed = [each for service in _configured(site) for each in site.services.of(service) if each.monitored_at < since]
    return (Harm.UNMONITORED, str(missed)) if missed else None
