"""The simulated shell around `IncidentRecorder`. It feeds a real scheduler worker in the same way as the daemon."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence

import msgspec

from crmd.events import CibPatched, CibReplaced, Effect, Event, ToPolicyEngine
from crmd.incidents.outage_detection import IncidentBuilder, UnfinishedIncidents
from crmd.incidents.recorder import PAUSE_MS, IncidentRecorder
from crmd.incidents.records import Incident, merged
from crmd.incidents.storage import NodeIncidents
from lab.simulator.cluster import SimulatedCluster
from lab.simulator.nodes.controller import ControllerProcess
from lab.simulator.observer import Observer
from lab.simulator.world import BOOT_OFFSET_MS
from pengine import wire
from pengine.worker import Worker


class IncidentLog(Observer):
    """The incident files of all members. Create it before the cluster's machines boot."""

    def __init__(self, cluster: SimulatedCluster) -> None:
        self._world = cluster.world
        self.ended: dict[str, list[Incident]] = defaultdict(list)
        self.unfinished: dict[str, tuple[bytes, int]] = {}
        self._machines = cluster.machines
        self._recorders: dict[str, _NodeRecorder] = {}
        cluster.observers.append(self)

    def on_controller_start(self, node: str) -> None:
        controller = self._machines[node].controller
        assert controller is not None
        self._recorders[node] = _NodeRecorder(controller, self)

    def on_controller_event(self, node: str, event: Event, effects: Sequence[Effect]) -> None:
        self._recorders[node].record(event, effects)

    def incidents(self) -> list[Incident]:
        """Return the incidents as `crm history incidents` lists them."""
        accounts = [each for ended in self.ended.values() for each in ended]
        for data, _ in self.unfinished.values():
            accounts += msgspec.json.decode(data, type=UnfinishedIncidents).incidents
        read = msgspec.json.decode(msgspec.json.encode(NodeIncidents(0, accounts)), type=NodeIncidents)
        return merged(read.incidents, BOOT_OFFSET_MS + self._world.now)


class _NodeRecorder:
    def __init__(self, process: ControllerProcess, log: IncidentLog) -> None:
        self._process, self._log, self._node = process, log, process.machine.name
        self._recorder = IncidentRecorder(self._node, process.machine.cluster.scenario.deadtime_ms)
        data, alive_at = log.unfinished.get(self._node, (b"", 0))
        kept = msgspec.json.decode(data, type=UnfinishedIncidents) if data else UnfinishedIncidents(self._wall_ms)
        self._chronicle = IncidentBuilder(self._node, kept, alive_at)
        self._worker = Worker(as_run=True)
        self._is_loaded = self._is_due = False

    @property
    def _wall_ms(self) -> int:
        return BOOT_OFFSET_MS + self._process.world.now + self._process.machine.clock_error_ms

    def record(self, event: Event, effects: Sequence[Effect]) -> None:
        process = self._process
        is_due = self._recorder.observe(event, effects, process.core.document, self._wall_ms, process.world.now)
        if is_due and not self._is_due:
            self._is_due = True
            process.later(PAUSE_MS, self._update)
        for effect in effects:
            if isinstance(effect, CibPatched) and self._is_loaded:
                self._send(wire.ApplyPatch(effect.patch, self._wall_ms))
            elif isinstance(effect, CibReplaced):
                self._is_loaded = False
            elif isinstance(effect, ToPolicyEngine):
                self._send(wire.Schedule(effect.request, effect.at))

    def _send(self, request: wire.WorkerRequest) -> bytes | None:
        if not self._is_loaded:
            self._is_loaded = True
            self._send(wire.LoadDocument(self._process.core.document.to_compact_bytes(), self._wall_ms))
        return self._worker.handle(wire.encode_request(request))

    def _ask(self, request: wire.Look | wire.Trace) -> wire.Seen:
        answer = wire.decode_reply(self._send(request) or b"")
        assert isinstance(answer, wire.Seen)
        assert not answer.trouble, answer.trouble
        return answer

    def _update(self) -> None:
        self._is_due = False
        if (look := self._recorder.state_query(self._wall_ms)) is None:
            return
        ended = self._log.ended[self._node]
        ended += self._recorder.apply_states(self._chronicle, self._ask(look)) or ()
        while (trace := self._recorder.trace(self._chronicle)) is not None:
            if causes := self._ask(trace).causes:
                ended += self._recorder.apply_causes(self._chronicle, causes)
        self._log.unfinished[self._node] = msgspec.json.encode(self._chronicle.unfinished), self._wall_ms
