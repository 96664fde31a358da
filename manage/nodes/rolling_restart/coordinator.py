"""The coordinator of a rolling restart. It polls the cluster and performs the actions that `steps` returns."""

from __future__ import annotations

import os
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress

from cib.requests import Request
from crmd.running_drill_record import START_EVERY_MS, begin_standby, end_standby
from ipc.tool_error import Failure
from manage.cib_backend import LiveBackend
from manage.common.durations import human_duration
from manage.drill.live import node_control
from manage.drill.live.preflight import Readiness
from manage.drill.live.replication_watch import ReplicationWatch
from manage.drill.live.runner import POLL_BACKOFF_FACTOR, is_dc_idle, new_failures
from manage.health.findings.health_finding import RISK, WRONG
from manage.installation.upgrade_check.on_nodes import obstacles
from manage.nodes.rolling_restart import checks, maintenance, node_jobs, run_state, service
from manage.nodes.rolling_restart.run_state import Event, Run, State
from manage.nodes.rolling_restart.steps import Act, Job, Observation, affected_names, decide, next_phase
from manage.procedures import rolling_restart_record as record
from manage.state.status.model import ClusterStatus
from manage.state.status.node_patching import AWAY, patching_step
from manage.state.status.service_status import read_status_with_services

POLL_S = 1.0
RECHECK_S = 5.0
"""The pause after a failed check, which queries all nodes."""
REPORT_WAIT_S = 10
"""A wait is reported after this long, and its changing reasons at most this often."""
EVENTS_MAX = 2000
"""Waits are no longer reported once a run has this many events."""


class Coordinator:
    """Drives a run until it finishes, stops or is aborted. A phase is saved before any of its actions."""

    def __init__(self, run: Run) -> None:
        self._run = run
        self._backend = LiveBackend()
        self._idle_since: float | None = None
        self._replication: ReplicationWatch | None = None
        self._start_at = 0.0
        self._waiting_for = "the coordinator was not running"

    def run(self) -> None:
        """Perform the remaining steps. Raises Failure if the state cannot be saved."""
        run = self._run
        if run.boot_id != run_state.boot_id() and not run.is_rebooting_coordinator:
            self._end("stopped", f"{run.coordinator} rebooted unexpectedly")
        run.boot_id = run_state.boot_id()
        while run.state == "running":
            began = time.process_time()
            if run.is_late(time.time()):
                self._time_out()
            else:
                self._step()
            if run.state == "running":
                time.sleep(max(POLL_S, POLL_BACKOFF_FACTOR * (time.process_time() - began)))

    def _time_out(self) -> None:
        run = self._run
        step = f"the step '{run.phase}' of {run.node}"
        reason = f"{step} timed out after {human_duration(run.timeout_s)}: {self._waiting_for}"
        # Only a drain is undone. In later phases, the node may be partly updated.
        if run.phase == "drain":
            with suppress(Failure):
                self._roll_back(reason)
                return
        self._end("stopped", reason)

    def _step(self) -> None:
        run = self._run
        job = node_jobs.poll(run) if run.phase in ("update", "restart") else None
        try:
            seen = self._observe()
        except Failure:
            seen = None
            self._reconnect()
        if seen is not None:
            run.affected = affected_names(run, seen)
        act, reason = decide(run, seen, job)
        try:
            self._perform(act, reason)
        except Failure as error:
            run_state.save(run)  # If saving was what failed, the process must end rather than act on unsaved state.
            self._reconnect()
            self._wait(error.text)
        if seen is None or seen.step == AWAY:
            self._idle_since = None

    def _reconnect(self) -> None:
        with suppress(Failure):
            self._backend.client().close()
        self._backend = LiveBackend()

    def _observe(self) -> Observation | None:
        run, client = self._run, self._backend.client()
        state = client.state()
        if not (state.dc and state.quorate):
            return None
        is_idle, document = is_dc_idle(client), self._backend.parsed()
        self._idle_since = (self._idle_since or time.monotonic()) if is_idle else None
        status = read_status_with_services(document)
        replicas = checks.affected_replicas(run, document) if is_idle else []
        has_bans = bool(record.bans(document, run.key))
        if is_idle:
            self._replication = self._replication or ReplicationWatch(replicas)
            self._replication.observe(replicas)
            if run.phase == "check" and not has_bans:  # The primary may have moved since the plan was made.
                run.pending = checks.in_order(run.pending, status, replicas, run.coordinator)
        unserved = [each for each in status.services if each.state != "off" and not each.is_served]
        return Observation(
            step=next((patching_step(each) for each in status.nodes if each.name == run.node), AWAY),
            idle_ms=round((time.monotonic() - self._idle_since) * 1000) if self._idle_since else 0,
            has_record=(found := record.read(document)) is not None and found.key == run.key,
            is_held=bool(self._end_standby()),
            has_maintenance=maintenance.is_held(document),
            end_risks=tuple(maintenance.end_risks(document)) if is_idle and run.phase == "manage" else (),
            has_stale_mark=is_idle and run.phase == "manage" and maintenance.has_stale_mark(document, run.node),
            has_bans=has_bans,
            problems=tuple(self._problems(status, is_idle=is_idle)),
            down=tuple(each.name for each in unserved if each.state != "unknown"),
            unmonitored=tuple(each.name for each in unserved if each.state == "unknown"),
            unsynced=tuple(checks.unsynced(run, replicas)),
            instances=Counter(each.instance.resource for each in replicas),
        )

    def _problems(self, status: ClusterStatus, *, is_idle: bool) -> Iterator[str]:
        run, client = self._run, self._backend.client()
        yield from new_failures(run.known_failures, status)
        for each in client.fence_history():
            if each not in run.known_fencings and (each.state.failed or each.state.has_fenced(each.action)):
                yield f"fencing of {each.target} failed" if each.state.failed else f"{each.target} was fenced"
        if is_idle:
            present = {run.node, *client.state().members}
            others = (each for each in status.nodes if each.kind == "cluster" and each.name not in present)
            yield from (f"{each.name} is offline" for each in others if not each.online)
        yield from self._replication.losses if self._replication else ()

    def _perform(self, act: Act, reason: str) -> None:
        run = self._run
        match act:
            case Act.WAIT:
                self._wait(reason)
            case Act.ADVANCE:
                self._advance()
            case Act.LAUNCH:
                self._launch()
            case Act.START:
                self._start(reason)
            case Act.RELEASE:
                self._write(self._end_standby())
                self._report(f"{run.node}: standby has ended")
            case Act.DELETE_MARK:
                maintenance.delete_mark(self._backend, run.node)
            case Act.END_MAINTENANCE:
                self._end_maintenance()
            case Act.UNBAN:
                self._unban()
            case Act.ROLL_BACK:
                self._roll_back(reason)
            case Act.STOP | Act.STOP_AFTER_JOB:
                run.attempt += act is Act.STOP_AFTER_JOB
                self._end("stopped", reason)
            case Act.ERASE:
                self._backend.apply(record.erase(run.key))
            case Act.END:
                self._end("aborted" if run.pending else "finished")

    def _advance(self) -> None:
        run, phase = self._run, self._run.phase
        if phase in ("check", "verify") and not self._passes(checks.health_problems(self._backend)):
            return
        if next_phase(run) in ("drain", "unmanage"):
            (self._begin_maintenance if run.no_downtime else self._drain)()
            return
        if run.no_downtime and phase == "restart":
            self._undo_start_state()
        messages = {
            "check": "the cluster is healthy",
            "unmanage": "resources will keep running",
            "manage": "checking the health of the cluster",
            "drain": "no resources are left",
            "update": "the update command has succeeded",
            "restart": "rejoined the cluster",
            "sync": "checking the health of the cluster",
            "verify": f"finished ({len(run.done) + 1} of {len(run.done) + len(run.pending)})",
        }
        text = f"{run.node}: {messages[phase]}"
        if phase == "verify":
            run.done.append(run.pending.pop(0))
        self._enter_next_phase(text)
        if phase == "update" and run.node == run.coordinator:
            # The update may have replaced Pacekeeper or Python, and modules of two versions must not be mixed.
            os.execvp(service.command()[0], service.command())
        self._write([])

    def _drain(self) -> None:
        run = self._run
        if (ready := self._check_node()) is None:
            return
        document = self._backend.parsed()
        run.standby_before = checks.standby_to_restore(document, run.node)
        # A stopped replica is not reported as out of sync, so the run also waits for these counts to be restored.
        run.instances = dict(Counter(each.instance.resource for each in ready.replicas))
        requests = []
        if run.standby_before is not None:
            requests = begin_standby(document, run.node, record.standby_set(run.key, len(run.done)))
            # When the node returns, a location preference could promote its instance before that has the current data.
            requests += (record.ban_promotion(run.key, name, run.node) for name in checks.promotables(document))
        # Save `standby_before` and the phase first. After a crash, the run could otherwise mistake its own standby for
        # the user's, and never end it.
        self._enter_next_phase(f"{run.node}: {'entering standby' if requests else 'already in standby'}")
        self._write(requests)

    def _begin_maintenance(self) -> None:
        run = self._run
        if not (self._may_restart() and self._passes_upgrade_check()):
            return
        run.standby_before = checks.standby_to_restore(self._backend.parsed(), run.node)
        self._enter_next_phase(f"{run.node}: turning maintenance mode on")
        self._write([])
        maintenance.begin(self._backend, run)
        self._idle_since = None

    def _undo_start_state(self) -> None:
        """Restore the node's standby attribute, if its PCMK_node_start_state has changed it."""
        run = self._run
        if (checks.standby_to_restore(self._backend.parsed(), run.node) is None) != (run.standby_before is None):
            value = run.standby_before or "on"
            self._backend.client().update_attribute("standby", None if value == "off" else value, node=run.node)
            self._report(f"{run.node}: restored standby={value}")
            self._idle_since = None

    def _end_maintenance(self) -> None:
        self._write([])
        maintenance.end(self._backend)
        self._idle_since = None
        self._report(f"{self._run.node}: maintenance mode has ended")

    def _may_restart(self) -> bool:
        run = self._run
        if run.no_downtime:
            return self._passes(list(checks.in_place_objections(self._backend, run, [run.node])))
        return self._check_node() is not None and (run.phase == "update" or self._passes_upgrade_check())

    def _passes_upgrade_check(self) -> bool:
        """Stop the run if the node's installed version would cause harm, and wait if the check is incomplete."""
        run = self._run
        found = checks.upgrade_findings(run, [run.node])
        if harm := checks.finding_messages(each for each in found if each.level == WRONG):
            if run.update:  # The remedy may be another package, so a resumed run repeats the update.
                run.phase, run.attempt = "update", run.attempt + 1
            self._end("stopped", f"the upgrade check has failed: {'; '.join(harm)}")
            return False
        if not self._passes(checks.finding_messages(obstacles(found))):
            return False
        for text in checks.finding_messages(each for each in found if each.level == RISK and run.update):
            self._report(f"warning: {text}")  # Without an update, the plan has shown it.
        return True

    def _launch(self) -> None:
        run = self._run
        if not self._may_restart():
            return
        # The checks take a while. Meanwhile, a user may have aborted the run or ended the standby.
        self._write([])
        if decide(run, self._observe(), Job(exists=False))[0] is not Act.LAUNCH:
            return
        text = "running the update command" if run.phase == "update" else f"{run.verb}ing"
        if run.is_rebooting_coordinator:
            text += f". The run continues after the boot. To watch it, run '{record.COMMAND} --follow' on {run.node}"
        self._report(f"{run.node}: {text}")
        if error := node_jobs.launch(run):
            self._wait(error)

    def _start(self, reason: str) -> None:
        if time.monotonic() >= self._start_at:
            self._start_at = time.monotonic() + START_EVERY_MS / 1000
            node_control.start(self._run.node)  # This may fail harmlessly if the node starts the software itself.
        self._wait(reason)

    def _unban(self) -> None:
        document = self._backend.parsed()
        requests = record.lift_bans(record.bans(document, self._run.key).values())
        if self._passes(checks.failback_risks(document, self._run, requests)):
            self._write(requests)

    def _roll_back(self, reason: str) -> None:
        """End the standby. A resource that has a new primary keeps its ban, because the node's data is now outdated."""
        document = self._backend.parsed()
        has_primary, bans = checks.promotables(document), record.bans(document, self._run.key)
        if requests := self._end_standby():
            self._write([*requests, *record.lift_bans(bans[name] for name in bans if not has_primary.get(name))])
            reason += f". {self._run.node} was taken out of standby again"
        self._end("stopped", reason)

    def _check_node(self) -> Readiness | None:
        run = self._run
        (ready,) = checks.check_nodes(self._backend, run, [run.node], lambda _: None)
        return ready if self._passes([*ready.objections, *checks.unsafe_promotions(run, ready.loss.fates)]) else None

    def _passes(self, objections: Sequence[str]) -> bool:
        if objections:
            self._wait("; ".join(dict.fromkeys(objections)))
            time.sleep(RECHECK_S)
        return not objections

    def _end_standby(self) -> list[Request]:
        run = self._run
        if run.standby_before is None or run.no_downtime:
            return []
        own_set = record.standby_set(run.key, len(run.done))
        return end_standby(self._backend.parsed(), run.node, own_set, run.standby_before)

    def _write(self, requests: Sequence[Request]) -> None:
        """Apply requests together with the run's progress. Raises Failure if the run was aborted."""
        self._backend.apply([record.update(self._run.record), *requests])
        if requests:
            self._idle_since = None

    def _enter_next_phase(self, text: str) -> None:
        self._run.phase, self._run.since = next_phase(self._run), int(time.time())
        self._report(text)

    def _wait(self, reason: str) -> None:
        self._waiting_for, events = reason, self._run.events
        if len(events) < EVENTS_MAX and time.time() - events[-1].at >= REPORT_WAIT_S:
            self._report(f"waiting: {reason}")

    def _report(self, text: str) -> None:
        if self._run.events[-1].text != text:
            self._run.events.append(Event(int(time.time()), text))
        run_state.save(self._run)

    def _end(self, state: State, problem: str = "") -> None:
        with suppress(Failure):
            if state == "stopped" and self._run.no_downtime and maintenance.is_held(self._backend.parsed()):
                problem += ". The cluster stays in maintenance mode, and recovers no service"
        self._run.state, self._run.problem = state, problem
        if state != "stopped":
            self._run.update = ""
        run_state.save(self._run)
