"""Prepares and runs a live drill. It polls the cluster and performs the actions that `DrillStateMachine` returns."""

from __future__ import annotations

import itertools
import secrets
import threading
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from pathlib import Path

from msgspec.structs import replace

from cib.configuration import bundle_nodes, cluster_options, nodes
from crmd import running_drill_record
from crmd.client import Client, ClientError
from crmd.incidents.records import Incident, Step
from crmd.incidents.storage import NodeIncidents
from crmd.recorded.fencer_adapter import devices_of
from crmd.running_drill_record import DrillMark, Kind
from ipc import exit_codes
from ipc.files.node_directories import NodeDirectories
from ipc.files.permissions import make_directory
from ipc.tool_error import Failure
from ipc.version import NAME, VERSION
from manage.cib_backend import Backend, LiveBackend
from manage.common.atomic_files import write_atomically
from manage.drill.forecast_inputs import Evidence, gather, with_readings
from manage.drill.live import node_control
from manage.drill.live.client_probes import ProbeRunner, plan_probes, verify_probes
from manage.drill.live.preflight import is_recent, readiness, unsupported
from manage.drill.live.replication_watch import ReplicationWatch
from manage.drill.live.report import Plan, Report, lines, report
from manage.drill.live.state_machine import Act, DrillStateMachine, Observation
from manage.fencing.devices.fence_device_checks import FencingTest, check_all_devices
from manage.procedures import cluster_lock
from manage.resources.replication.state_collection import check_replication
from manage.state.history.incidents import decode_incidents
from manage.state.status.controller_status import fencing_views
from manage.state.status.failover_readiness import ServiceFailover
from manage.state.status.model import ClusterStatus
from manage.state.status.service_status import read_status_with_services

DIRECTORY = "drills"
POLL_S, POLL_BACKOFF_FACTOR = 0.25, 3
"""The minimum polling interval, and the multiple of the last poll's CPU time to wait if that is longer."""
REPLICATION_S = 1.0
"""The pause after a poll that checked replication."""
ALIVE_S = 2.0
ALIVE_ANSWER_S = 5.0
"""The timeout of a keepalive. The DC must not roll the drill back because one keepalive went unanswered."""
ANSWER_S = 15.0
IDLE_MS = 10_000
"""How long to wait for a busy cluster to become idle before the preflight checks."""
STOPPED_S = 15
"""How long a node stays stopped in addition to the predicted downtime."""


def prepare(
    backend: Backend,
    kind: Kind,
    node: str,
    commands: Sequence[str],
    user: str,
    tell: Callable[[str], None],
    failover: tuple[ServiceFailover, ...] = (),
) -> Plan:
    """Run the preflight checks and return the plan for a drill, without changing the cluster.

    Test the fencing devices unless they passed a recent test. Raises Failure.
    """
    client = backend.client()
    cluster_lock.reject_unfinished(backend.parsed())
    cluster_lock.wait_until_free(tell)
    if reason := unsupported(backend.parsed(), kind, node, client.state().node):
        raise Failure(exit_codes.ERROR, "cannot start the drill:", (f"  {reason}",))
    evidence = replace(gather(backend, replication=False), failover=failover)
    test = recent_fencing_test(backend, evidence, tell)
    is_reached = node in client.state().members
    way = node_control.plan_rejoin(kind if is_reached else "move", node)
    with suppress(ClientError):
        client.wait_idle(IDLE_MS)
    state, document = client.state(), backend.parsed()
    standby = next((each.attributes.get("standby") for each in nodes(document) if each.uname == node), None)
    mark = DrillMark(secrets.token_hex(4), kind, node, user, state.node, int(time.time()), standby or "off")
    ready = readiness(document, state, with_readings(evidence, document), test, mark)
    asked, failing = verify_probes(
        plan_probes(document, ready.services, commands, {each.service for each in ready.loss.fates})
    )
    objections = (*ready.objections, *([way.objection] if way.objection else []), *failing)
    name = cluster_options(document).values.get("cluster-name", "")
    return Plan(replace(mark, by_ssh=way.by_ssh), name, str(document.version), ready, way, asked, objections)


def recent_fencing_test(backend: Backend, evidence: Evidence, tell: Callable[[str], None]) -> FencingTest | None:
    """Return a test of the fencing devices from the last hour, running one if necessary. None without fencing."""
    document = backend.parsed()
    devices = [each.id for each in devices_of(document, concurrent=True).devices]
    if not devices or not cluster_options(document).stonith_enabled:
        return None
    is_known = is_recent(evidence.checks, backend.client().state().members, devices, int(time.time()))
    if is_known and (last := check_all_devices(backend, last=True)).is_good:
        return last
    return check_all_devices(backend, lambda member: tell(f"testing the fencing devices from {member}"))


def save_report(told: Report) -> Path:
    """Save the report in the node's state directory and return its path. Raises Failure and OSError."""
    directory = NodeDirectories.from_environment().state / DIRECTORY
    make_directory(directory, 0o750)
    began = time.strftime("%Y-%m-%dT%H%M%S", time.localtime(told.began // 1000))
    path = directory / f"{began}-{told.kind}-{told.node.replace('/', '_')}.txt"
    write_atomically(path, "".join(f"{line}\n" for line in lines(told)).encode(errors="replace"), 0o600)
    return path


class Drill:
    """Runs a prepared drill. It uses its own controller connections, and reconnects if the controller restarts."""

    def __init__(self, plan: Plan, tell: Callable[[Step], None]) -> None:
        self._plan, self._mark, self._tell = plan, plan.mark, tell
        self._zero = time.time() - time.monotonic()
        self._backend = LiveBackend(ANSWER_S)
        self._over = threading.Event()
        self._refusal: str | None = None
        self._starting: threading.Thread | None = None
        self._why_broken_off = ""
        self._before = read_status_with_services(self._backend.parsed())
        self._predicted_ms = max((each.away_ms for each in plan.readiness.loss.fates), default=0)
        self._replication = ReplicationWatch(plan.readiness.replicas)
        self._since = self._now()
        # A clock that was ahead leaves records that are dated in the future, so time cannot identify new records.
        self._earlier_incidents = {each.began for each in self._read_incidents() or ()}
        self._earlier_fencings = set(self._backend.client().fence_history())

    def abort(self, why: str) -> None:
        """Request that the drill be aborted and rolled back. This is safe to call from a signal handler."""
        self._why_broken_off = why

    def run(self) -> Report:
        """Run the drill and return its report. Raises Failure only if nothing has been changed."""
        record = running_drill_record.write(self._backend.parsed(), self._mark)
        cluster_lock.hand_over(self._backend, self._mark.text, record)
        began = self._now()
        course = DrillStateMachine(self._mark, self._predicted_ms, began)
        course.steps.append(Step(began, "saved the rollback information in the CIB"))
        alive = threading.Thread(target=self._send_keepalives, daemon=True)
        alive.start()
        clients = ProbeRunner(self._plan.questions.asked, self._now)
        try:
            self._follow(course, clients)
        finally:
            self._over.set()
            answers = clients.close()
        alive.join(ALIVE_S)
        return report(self._plan, course, answers, self._new_incidents(), f"{NAME} {VERSION}", self._now())

    def _now(self) -> int:
        """Return the time in milliseconds since the epoch, unaffected by clock changes during the drill."""
        return int((self._zero + time.monotonic()) * 1000)

    def _follow(self, course: DrillStateMachine, clients: ProbeRunner) -> None:
        told = 0
        while not course.is_over:
            sight, looked_s = self._observe(clients)
            if self._why_broken_off:
                course.abort(self._why_broken_off, self._now())
            acts = course.step(sight, self._now())
            for step in course.steps[told:]:
                self._tell(step)
            told = len(course.steps)
            for act in acts:
                with suppress(Failure):  # The next step requests the action again.
                    self._do(act)
            has_checked = sight is not None and sight.is_idle and self._replication.is_needed
            time.sleep(max(REPLICATION_S if has_checked else POLL_S, POLL_BACKOFF_FACTOR * looked_s))

    def _observe(self, clients: ProbeRunner) -> tuple[Observation | None, float]:
        """Query the cluster's state and return (observation, CPU time used).

        The observation is None if the query fails.
        """
        try:
            client = self._backend.client()
            is_idle = is_dc_idle(client)
            state, begun = client.state(), time.process_time()
            document = self._backend.parsed()
            status = read_status_with_services(document)
            fencings = tuple(each for each in client.fence_history() if each not in self._earlier_fencings)
            replicas = check_replication(document, is_live=True) if is_idle and self._replication.is_needed else []
        except Failure:
            with suppress(Failure):
                self._backend.client().close()
            self._backend = LiveBackend(ANSWER_S)
            return None, 0
        name, here = self._mark.node, {each.name for each in status.nodes if each.online and not each.unclean}
        node = next((each for each in status.nodes if each.name == name), None)
        is_member = name in state.members
        was_here = (each.name for each in self._before.nodes if each.online and each.kind != "guest")
        remote = {each.name for each in status.nodes if each.kind == "remote"}
        wanted = {each.name for each in self._plan.readiness.services}
        unsynced, in_bundles = self._replication.observe(replicas), set(bundle_nodes(document))
        sight = Observation(
            has_mark=(mark := running_drill_record.read(document)) is not None and mark.key == self._mark.key,
            is_held=bool(running_drill_record.release(document, self._mark)),
            is_member=is_member,
            is_online=name in here and node is not None and not node.pending and (is_member or node.kind != "cluster"),
            is_leaving=node is not None and node.shutdown,
            is_unclean=node is not None and node.unclean,
            is_idle=is_idle,
            missing=tuple(
                each
                for each in was_here
                # A remote node's connection may be moving to another member.
                if each != name and ((is_idle and each not in here) if each in remote else each not in state.members)
            ),
            places={each.name: each.nodes for each in status.services if each.name in wanted and each.state != "off"},
            mishaps=(*new_failures(failure_keys(self._before), status), *self._replication.losses),
            silent=clients.failing(),
            refusal=self._refusal,
            fencings=tuple(fencing_views(fencings)),
            unsynced=unsynced,
            hosts={each.name: each.host for each in status.nodes if each.name in in_bundles},
        )
        return sight, time.process_time() - begun

    def _do(self, act: Act) -> None:
        if act in (Act.STOP, Act.RESET):
            threading.Thread(target=self._stop if act is Act.STOP else self._reset, daemon=True).start()
        elif act is Act.START:
            if self._starting is None or not self._starting.is_alive():
                self._starting = threading.Thread(target=node_control.start, args=(self._mark.node,), daemon=True)
                self._starting.start()
        else:
            change = {
                Act.HOLD: running_drill_record.hold,
                Act.RELEASE: running_drill_record.release,
                Act.ERASE: running_drill_record.erase,
            }[act]
            if requests := change(self._backend.parsed(), self._mark):
                self._backend.apply(requests)

    def _stop(self) -> None:
        why = node_control.pause(self._mark.node, STOPPED_S + self._predicted_ms // 1000)
        self._refusal = why and f"{self._mark.node} was not stopped: {why}"

    def _reset(self) -> None:
        try:
            with Client.connect() as client:
                client.fence(self._mark.node, "reboot")
            self._refusal = ""
        except ClientError as error:
            if error.rc != exit_codes.NO_SUCH:  # NO_SUCH: the reply was lost with the DC. Polling shows the result.
                self._refusal = f"{self._mark.node} was not reset: {error.text}"

    def _send_keepalives(self) -> None:
        for count in itertools.count():
            with suppress(ClientError), Client.connect(timeout_s=ALIVE_ANSWER_S) as client:
                client.update_attribute(
                    running_drill_record.ALIVE, f"{self._mark.key}.{count}", lifetime="reboot", private=True
                )
            if self._over.wait(ALIVE_S):
                break
        with suppress(ClientError), Client.connect(timeout_s=ANSWER_S) as client:
            client.update_attribute(running_drill_record.ALIVE, None, lifetime="reboot", private=True)

    def _new_incidents(self) -> list[Incident] | None:
        found = self._read_incidents()
        return None if found is None else [each for each in found if each.began not in self._earlier_incidents]

    def _read_incidents(self) -> list[Incident] | None:
        """Return the incidents that the local node has recorded since the drill began, or None on error."""
        try:
            account = decode_incidents(self._backend.client().incidents(self._mark.origin, self._since))
        except Failure:
            return None
        if not isinstance(account, NodeIncidents):
            return None
        # The cause of an outage may be dated by another node's clock, and so before the drill.
        return [
            each
            for each in account.incidents
            if each.began >= self._since or any(outage.back_at >= self._since for outage in each.outages)
        ]


def is_dc_idle(client: Client) -> bool:
    """Ask the DC whether the cluster is idle. The local node's information about this may be out of date."""
    try:
        client.wait_idle(500)
    except ClientError as error:
        if error.rc != exit_codes.TIMEOUT:
            raise
        return False
    return True


def failure_keys(status: ClusterStatus) -> frozenset[tuple[str, str, str]]:
    """Identify the failed operations by node, operation and call ID."""
    return frozenset((each.node, each.key, each.call) for each in status.failures)


def new_failures(known: frozenset[tuple[str, str, str]], now: ClusterStatus) -> tuple[str, ...]:
    """Describe the failed operations that are not among the `failure_keys` in `known`."""
    return tuple(
        f"{each.task} of {each.resource} failed on {each.node}: {each.cause}"
        for each in now.failures
        if (each.node, each.key, each.call) not in known
    )
