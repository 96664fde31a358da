"""Orders the nodes of a rolling restart, and checks whether a node can be taken out of service or returned to it.

The functions that query the cluster raise Failure, ClientError and CibError.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence

from msgspec.structs import replace

from cib import operations
from cib.configuration import nodes, voters
from cib.document import Document
from cib.requests import Request
from cib.values.attribute_names import base_name
from cib.values.scalars import is_true
from crmd.running_drill_record import DrillMark
from manage.cib_backend import Backend
from manage.common.suggested_fix import advise
from manage.drill.failover_forecast import Fate, Forecaster, promotion_risk
from manage.drill.forecast_inputs import Evidence, gather, with_readings
from manage.drill.live.node_control import plan_rejoin
from manage.drill.live.preflight import Readiness, node_readiness
from manage.drill.live.runner import recent_fencing_test
from manage.health.failover_readiness.planned import current_failover
from manage.health.findings.health_finding import WRONG, Finding
from manage.health.runner import examine
from manage.installation.upgrade_check.on_nodes import check_upgrade
from manage.nodes.restarting.cluster_facts import gather as gather_facts
from manage.nodes.restarting.risks import restart_risks
from manage.nodes.rolling_restart import maintenance, node_jobs
from manage.nodes.rolling_restart.run_state import Run
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.resources.replication.state_collection import check_replication
from manage.state.status.model import ClusterStatus
from manage.state.status.service_status import read_status_with_services


def in_order(names: Sequence[str], status: ClusterStatus, replicas: Sequence[Replica], coordinator: str) -> list[str]:
    """Sort nodes so that primaries come last, and nodes with fewer services first.

    Among equals, the coordinator comes last because its reboot ends the user's session.
    """
    hosts = {each.name: each.host for each in status.nodes if each.host}
    promoted = (each.instance.host for each in replicas if each.instance.is_promoted)
    primaries = Counter(hosts.get(name, name) for name in promoted)
    services = Counter(hosts.get(name, name) for each in status.services for name in each.nodes)
    dc = status.summary.coordinator.name
    return sorted(names, key=lambda name: (primaries[name], services[name], name == coordinator, name == dc))


def affected_replicas(run: Run, document: Document) -> list[Replica]:
    """Query the replicas that the run may stop or promote."""
    return [] if run.no_downtime else check_replication(document, is_live=True)


def promotables(document: Document) -> dict[str, bool]:
    """Return for each promotable clone or bundle whether it has a primary."""
    replicas = check_replication(document, is_live=False)
    promoted = {each.instance.resource for each in replicas if each.instance.is_promoted}
    return {
        top.id: any(base_name(each.id) in promoted for each in top.primitives())
        for top in read_status_with_services(document).resources
        if any(each.promotable for each in top.primitives())
    }


def standby_to_restore(document: Document, node: str) -> str | None:
    """Return the value of a node's permanent standby attribute, or None if that puts the node in standby."""
    value = next((each.attributes.get("standby") for each in nodes(document) if each.uname == node), None)
    return None if is_true(value) else value or "off"


def unsynced(run: Run, replicas: Sequence[Replica]) -> Iterator[str]:
    """Describe the replicas that the run has to wait for."""
    for each in replicas:
        if not (each.sync.is_healthy or (each.sync is Sync.UNKNOWN and each.instance.resource in run.unverified)):
            yield f"{each.instance.resource} on {each.instance.place} ({each.detail})"


def unsafe_promotions(run: Run, fates: Sequence[Fate]) -> Iterator[str]:
    """Describe the predicted promotions of instances that may lack data."""
    for fate in fates:
        for each in fate.arrivals:
            if not (each.is_in_step or (each.sync is Sync.UNKNOWN and each.resource in run.unverified)):
                yield promotion_risk(fate, each)[0]


def health_problems(backend: Backend) -> list[str]:
    """Describe the findings that make `crm cluster health` fail, and the monitors whose failure is being tolerated."""
    found = (each for each in examine(backend)[1] if each.level == WRONG or each.code == "failures.tolerating")
    return finding_messages(found)


def finding_messages(findings: Iterable[Finding]) -> list[str]:
    """Return the text of each finding with its advice."""
    return [each.remedy.after(each.text) if each.remedy else each.text for each in findings]


def upgrade_findings(run: Run, names: Sequence[str]) -> list[Finding]:
    """Run the upgrade check on the nodes whose restart would change their version or leave resources running."""
    return check_upgrade(names, only_pending=not run.no_downtime)


def in_place_objections(backend: Backend, run: Run, names: Sequence[str]) -> Iterator[str]:
    """Describe why nodes cannot be restarted with their resources running."""
    facts, document = gather_facts(backend.client()), backend.parsed()
    if not backend.client().state().all_joined:
        yield "some members are still joining"
    status = read_status_with_services(document)
    if status.summary.maintenance_mode and not run.needs_maintenance:
        yield advise("End it first", "crm maintenance off").after("the cluster is already in maintenance mode")
    for name in names:
        yield from maintenance.objections(status, name)
        if name in facts.members:
            yield from _machine_obstacles(run, name, is_member=True)
            yield from restart_risks(facts, [name], with_corosync=False)


def check_nodes(backend: Backend, run: Run, names: Sequence[str], tell: Callable[[str], None]) -> list[Readiness]:
    """Check for each node that the cluster can do without it now, and that it would rejoin.

    The slow queries come first, so that the prediction uses a current CIB.
    """
    members = voters(backend.parsed())
    obstacles = {name: list(_machine_obstacles(run, name, is_member=name in members)) for name in names}
    evidence = replace(gather(backend, replication=False), failover=current_failover(backend))
    test = recent_fencing_test(backend, evidence, tell)
    facts, document = gather_facts(backend.client()), backend.parsed()
    evidence, results = with_readings(evidence, document), []
    for name in names:
        mark = DrillMark(run.key, "move", name, "", run.coordinator, int(time.time()))
        ready = node_readiness(document, evidence, test, mark, accepts_standby=True)
        risks = restart_risks(facts, [name], with_corosync=facts.on_corosync) if name in members else []
        results.append(replace(ready, objections=(*ready.objections, *obstacles[name], *risks)))
    return results


def _machine_obstacles(run: Run, node: str, *, is_member: bool) -> Iterator[str]:
    if reason := node_jobs.obstacle(run, node):
        yield reason
    elif is_member:
        rejoin = plan_rejoin("reset" if run.reboot else "stop", node)
        if rejoin.objection:
            yield rejoin.objection
        elif rejoin.is_manual:
            problem = f"{node} does not start the cluster software at boot, and is not reachable over ssh"
            yield advise("Enable the start at boot", "crm cluster enable", node).after(problem)


def failback_risks(document: Document, run: Run, lift_bans: Sequence[Request]) -> list[str]:
    """Describe the unsafe promotions that lifting the run's bans would cause."""
    supposed = document.copy()
    operations.perform(supposed, lift_bans, validator=None)
    forecaster = Forecaster(supposed, with_readings(Evidence(), document), int(time.time()))
    # A location preference can promote an instance before its agent has assessed it, which force does not cover.
    returned = (each.instance for each in forecaster.replicas if each.instance.host == run.node)
    unscored = {each.resource for each in returned if each.promotion_score is None}
    strict = replace(run, unverified=run.unverified - unscored)
    return list(unsafe_promotions(strict, forecaster.predict_node_loss().fates))
