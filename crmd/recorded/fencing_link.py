"""Between the fencer, the executor and the configuration: devices out of the CIB, agents run by lrmd (pure functions
and the book of agents that run)."""

from __future__ import annotations

from collections.abc import Iterable

from cib.configuration import ConfiguredNode, FencingLevel, fencing_devices, fencing_topology, nodes
from cib.document import Document
from ipc.units import WallSeconds
from lrmd.messages import AgentName, OperationStatus, Ran, RunOnce
from stonith.device import Device, TopologyLevel
from stonith.device_query import DeviceQuery, Question
from stonith.events import AgentRan, DevicesChanged, RunAgent
from stonith.hosts import static_names

SELF_FENCING = "fence_watchdog"
"""The agent of a device that stands for the nodes' own watchdogs. It is never run: it only names nodes."""


def devices_of(document: Document, *, concurrent: bool, watchdog_ms: int = 0) -> DevicesChanged:
    """The fencing devices and levels of the configuration; levels by attribute are spelled out by node.

    `concurrent` and `watchdog_ms` are the cluster's options concurrent-fencing and fencing-watchdog-timeout.
    """
    every = _enabled_devices(document)
    own = [static_names(device) for device in every if device.agent == SELF_FENCING]
    hosts = None if not own or () in own else tuple(name for names in own for name in names)
    devices = tuple(device for device in every if device.agent != SELF_FENCING)
    topology = fencing_topology(document)
    known = nodes(document) if any(level.target_attribute for level in topology) else ()
    levels = tuple(each for level in topology for each in _levels(level, known))
    return DevicesChanged(devices, levels, concurrent, watchdog_ms, hosts)


def watchdog_devices(document: Document) -> list[Device]:
    """Return the enabled devices that stand for the nodes' own watchdogs."""
    return [device for device in _enabled_devices(document) if device.agent == SELF_FENCING]


def _enabled_devices(document: Document) -> list[Device]:
    # Who stops a device does not want it to be used, and may know that its answers can't be trusted.
    every = [device for device in fencing_devices(document) if device.meta.get("target-role", "").lower() != "stopped"]
    return [Device(each.id, each.type, each.parameters, each.meta.get("provides", "").lower()) for each in every]


def device_query(document: Document, question: Question, name: str, timeout_ms: int) -> DeviceQuery:
    """Prepare a query. A stopped device never fences, but it can be queried by name before it is enabled."""
    if question == "devices":
        return DeviceQuery(devices_of(document, concurrent=True), question, name, timeout_ms)
    every = tuple(Device(each.id, each.type, each.parameters) for each in fencing_devices(document))
    return DeviceQuery(DevicesChanged(every), question, name, timeout_ms)


def _levels(level: FencingLevel, known: tuple[ConfiguredNode, ...]) -> Iterable[TopologyLevel]:
    """A configured level in the fencer's terms. A node by name or pattern need not be configured to be meant."""
    if level.target:
        yield TopologyLevel(level.target, level.index, level.devices)
    elif level.target_pattern:
        yield TopologyLevel(level.target_pattern, level.index, level.devices, "pattern")
    else:
        for node in known:
            if node.attributes.get(level.target_attribute) == level.target_value:
                yield TopologyLevel(node.uname, level.index, level.devices, "attribute")


class AgentRuns:
    """Fence agents that lrmd runs for the fencer: request numbers there, run numbers here."""

    def __init__(self) -> None:
        self._runs: dict[int, RunAgent] = {}
        self._requests: dict[int, int] = {}

    def begin(self, request: int, effect: RunAgent) -> RunOnce:
        """The message that runs an agent."""
        self._runs[request] = effect
        self._requests[effect.run] = request
        agent = AgentName("stonith", "", effect.agent)
        return RunOnce(request, agent, effect.action, effect.timeout_ms, effect.parameters, effect.device)

    def request_of(self, run: int) -> int | None:
        """The request of a run that is given up; it is forgotten."""
        request = self._requests.pop(run, None)
        if request is not None:
            self._runs.pop(request, None)
        return request

    def ran(self, answer: Ran, wall: int) -> AgentRan | None:
        """lrmd's answer in the fencer's terms; None if it is not about a fence agent."""
        run = self._runs.pop(answer.request, None)
        if run is None:
            return None
        self._requests.pop(run.run, None)
        errors = answer.errors
        if answer.status is OperationStatus.TIMEOUT:
            errors = f"{errors}\nno answer within {run.timeout_ms / 1000:g} s".lstrip()
        code = answer.exit_code if answer.status is OperationStatus.DONE else None
        return AgentRan(run.run, code, answer.output, errors, WallSeconds(wall))

    def lost(self) -> None:
        """lrmd died and all agents with it."""
        self._runs.clear()
        self._requests.clear()
