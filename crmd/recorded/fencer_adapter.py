"""Adapts the fencer to the CIB and the executor: reads the configured devices and tracks fence agent calls in lrmd."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from cib.configuration import ConfiguredNode, FencingLevel, fencing_devices, fencing_topology, nodes, remote_nodes
from cib.document import Document
from cib.typed_views.status_view import remote_states
from ipc.time_units import WallSeconds
from lrmd.messages import AgentName, OperationStatus, Ran, RunOnce
from stonith.bmc_ownership import OwnershipFault, ownership_faults
from stonith.device import Device, TopologyLevel
from stonith.device_query import DeviceQuery, Question
from stonith.events import AgentRan, DevicesChanged, RunAgent
from stonith.host_mapping import static_names
from stonith.messages import NO_DEVICE, TIMED_OUT
from stonith.power_agents import without_false_off

SELF_FENCING = "fence_watchdog"
"""The agent that represents the nodes' own watchdogs. It is never run, and only lists the nodes that self-fence."""
_CAUSES = {OperationStatus.NOT_INSTALLED: NO_DEVICE, OperationStatus.TIMEOUT: TIMED_OUT}


def devices_of(document: Document, *, concurrent: bool, watchdog_ms: int = 0) -> DevicesChanged:
    """Return the configured fence devices and levels, expanding attribute-based levels to node names.

    `concurrent` and `watchdog_ms` are the cluster options concurrent-fencing and fencing-watchdog-timeout. Devices that
    are stopped or that break the rule of `stonith.bmc_ownership` are omitted.
    """
    every = _enabled_devices(document)
    own = [static_names(device) for device in every if device.agent == SELF_FENCING]
    hosts = None if not own or () in own else tuple(name for names in own for name in names)
    unsafe = {fault.device.id for fault in ownership_faults(every)}
    devices = tuple(device for device in every if device.agent != SELF_FENCING and device.id not in unsafe)
    topology = fencing_topology(document)
    known = nodes(document) if any(level.target_attribute for level in topology) else ()
    levels = tuple(each for level in topology for each in _levels(level, known))
    return DevicesChanged(devices, levels, concurrent, watchdog_ms, hosts)


def watchdog_devices(document: Document) -> list[Device]:
    """Return the enabled fence devices that represent self-fencing by watchdog."""
    return [device for device in _enabled_devices(document) if device.agent == SELF_FENCING]


def bmc_faults(document: Document) -> list[OwnershipFault]:
    """Return the faults of the enabled devices that are not used because they could reset the wrong node."""
    return ownership_faults(_enabled_devices(document))


def _enabled_devices(document: Document) -> list[Device]:
    # A stopped device must not be used. The administrator may know that its results cannot be trusted.
    every = [device for device in fencing_devices(document) if device.meta.get("target-role", "").lower() != "stopped"]
    devices = [Device(each.id, each.type, each.parameters, each.meta.get("provides", "").lower()) for each in every]
    return [replace(each, excluded=_remote_names(document)) if each.is_sbd else each for each in devices]


def _remote_names(document: Document) -> tuple[str, ...]:
    """Return the remote nodes, including deleted ones that may still run resources.

    An SBD agent reports success even if no daemon reads its message, and only members check their daemon.
    """
    return tuple(sorted({*remote_nodes(document), *(each.name for each in remote_states(document) if each.in_ccm)}))


def device_query(document: Document, question: Question, name: str, timeout_ms: int) -> DeviceQuery:
    """Prepare a client's query of the fence devices.

    A disabled device is never used for fencing, but a client can still query it by name, for example to test it before
    enabling it.
    """
    if question == "devices":
        return DeviceQuery(devices_of(document, concurrent=True), question, name, timeout_ms)
    if fault := next((each for each in bmc_faults(document) if each.device.id == name), None):
        query = DeviceQuery(DevicesChanged(()), question, name)
        query.problems = [f"{name} is not used for fencing: {fault.text}"]
        return query
    every = tuple(Device(each.id, each.type, each.parameters) for each in fencing_devices(document))
    return DeviceQuery(DevicesChanged(every), question, name, timeout_ms)


def _levels(level: FencingLevel, known: tuple[ConfiguredNode, ...]) -> Iterable[TopologyLevel]:
    """Convert a fencing level from the CIB into the fencer's format.

    A level that targets a node attribute becomes one level for each matching node in `known`. A level that targets a
    name or pattern is passed on as it is, so it also applies to nodes that are not in the CIB.
    """
    if level.target:
        yield TopologyLevel(level.target, level.index, level.devices)
    elif level.target_pattern:
        yield TopologyLevel(level.target_pattern, level.index, level.devices, "pattern")
    else:
        for node in known:
            if node.attributes.get(level.target_attribute) == level.target_value:
                yield TopologyLevel(node.uname, level.index, level.devices, "attribute")


class AgentRuns:
    """Tracks the running fence agent calls.

    The fencer and lrmd number each call differently, and this class maps between the two numbers.
    """

    def __init__(self) -> None:
        self._runs: dict[int, RunAgent] = {}
        self._requests: dict[int, int] = {}

    def begin(self, request: int, effect: RunAgent) -> RunOnce:
        """Register a fence agent call and return the lrmd message that starts it."""
        self._runs[request] = effect
        self._requests[effect.run] = request
        agent = AgentName("stonith", "", effect.agent)
        return RunOnce(request, agent, effect.action, effect.timeout_ms, effect.parameters, effect.device)

    def request_of(self, run: int) -> int | None:
        """Stop tracking a fence agent call that the fencer has abandoned.

        Return its lrmd request number if the call was still tracked.
        """
        request = self._requests.pop(run, None)
        if request is not None:
            self._runs.pop(request, None)
        return request

    def ran(self, answer: Ran, wall: int) -> AgentRan | None:
        """Convert lrmd's reply into a fencer event, or return None if it belongs to no tracked call."""
        run = self._runs.pop(answer.request, None)
        if run is None:
            return None
        self._requests.pop(run.run, None)
        errors = answer.errors
        if answer.status is OperationStatus.TIMEOUT:
            errors = f"{errors}\nno answer within {run.timeout_ms / 1000:g} s".lstrip()
        code = answer.exit_code if answer.status is OperationStatus.DONE else None
        result = AgentRan(run.run, code, answer.output, errors, WallSeconds(wall), _CAUSES.get(answer.status, ""))
        return without_false_off(run, result)

    def lost(self) -> None:
        """Discard all tracked calls after lrmd has died."""
        self._runs.clear()
        self._requests.clear()
