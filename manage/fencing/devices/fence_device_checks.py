"""Test every fence device from every member without fencing a node, and evaluate the results."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence

from msgspec import Struct, field
from msgspec.structs import replace

from cib.catalogue.effective_options import EffectiveOptions
from cib.configuration import cluster_options, fenceable_nodes, fencing_devices
from cib.document import Document
from crmd.client import Client, ClientError
from crmd.messages import FenceRecord
from crmd.recorded.fencer_adapter import bmc_faults, devices_of
from ipc import exit_codes
from ipc.tool_error import Failure
from manage.cib_backend import Backend
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.checks.fencing_check import watchdog_nodes
from manage.fencing.sbd.inspection.sbd_checks import about_reliability
from manage.fencing.sbd.inspection.sbd_inspection import enabled_devices, inspect_members
from manage.fencing.sbd.inspection.watchdog_fencing import relied_on, watchdog_problems
from manage.health.findings.background_health_results import expire_report
from manage.health.findings.health_finding import WRONG
from stonith.device import is_same_node
from stonith.messages import DeviceAnswer
from stonith.unfenceable_nodes import device_troubles, devices_without_targets, nodes_without_fencing

_REQUESTS_PER_REBOOT = 5
"""A reboot takes five device requests: status, off, status, on, status. The IPMI agent logs in for each."""


class WatchdogAnswer(Struct, frozen=True):
    """The result of checking whether a node's watchdog can fence that node.

    `ok` is None if the check could not be made.
    """

    ok: bool | None
    text: str


class FencingTest(Struct, frozen=True):
    """The results of a cluster-wide test of the fence devices."""

    answers: dict[str, tuple[DeviceAnswer, ...]]
    """The device results, keyed by the member that ran the test."""
    unasked: dict[str, str]
    """The error for each member that could not run the test."""
    out_of_reach: list[str]
    """Nodes that no device or watchdog can fence."""
    of_no_use: list[str]
    """Devices that respond but cannot fence any node."""
    stopped: list[str]
    """Devices that are not used, since their target-role is Stopped."""
    checked_at: int = 0
    """When the oldest of the members' tests ended, in seconds since the epoch."""
    watchdogs: dict[str, WatchdogAnswer] = field(default_factory=dict)
    """The result for each node that uses watchdog fencing. Empty in a stored result."""
    unknown: list[str] = field(default_factory=list)
    """Nodes that depend on a watchdog that could not be checked."""
    unsafe: dict[str, str] = field(default_factory=dict)
    """The explanation for each device that is neither used nor tested, because it could reset the wrong node."""

    @property
    def failed(self) -> int:
        """The number of failed device checks."""
        return sum(not answer.ok for results in self.answers.values() for answer in results)

    @property
    def device_problems(self) -> list[str]:
        """One message for each fence device problem. A problem that several members detected is listed only once."""
        return [trouble.sentence for trouble in device_troubles(self.answers)]

    @property
    def consequences(self) -> list[str]:
        """Messages that describe the impact of the results on the cluster, most severe first."""
        results = [
            f"no fence device can fence {node}: if the node fails, its resources will not fail over"
            for node in self.out_of_reach
        ]
        results += _describe_unsafe(self.unsafe)
        results += [each.text for each in self.watchdogs.values() if each.ok is False]
        results += [f"it is unknown whether {node} can be fenced: {self.watchdogs[node].text}" for node in self.unknown]
        return results + [
            f"fence device {device} responds but cannot fence any node: add the nodes to its "
            "pcmk_host_list or pcmk_host_map"
            for device in self.of_no_use
        ]

    @property
    def unverified(self) -> list[str]:
        """Warnings about everything that the test could not verify."""
        results = [f"no device was tested from {member}: {reason}" for member, reason in self.unasked.items()]
        if len(self.answers) == 1:
            (member,) = self.answers
            results.append(
                f"cannot verify that {member} can be fenced: it was the only node that ran the test, and a node "
                "does not fence itself"
            )
        return results + [f"{device} is stopped, so it is not used for fencing" for device in self.stopped]

    @property
    def is_good(self) -> bool:
        """Whether every node can be fenced and all configured devices and watchdogs passed."""
        unarmed = any(each.ok is False for each in self.watchdogs.values())
        has_useless_device = self.of_no_use or self.unsafe
        return not (self.failed or self.unasked or self.out_of_reach or has_useless_device or self.unknown or unarmed)


def _describe_unsafe(unsafe: Mapping[str, str]) -> tuple[str, ...]:
    return tuple(f"{device} is not used for fencing: {text}" for device, text in unsafe.items())


def check_all_devices(
    backend: Backend,
    on_progress: Callable[[str], None] = lambda member: None,
    *,
    last: bool = False,
    with_sbd: bool = True,
) -> FencingTest:
    """Test all fence devices from every member.

    Members take turns, because most devices allow only one session. `on_progress` is called with each member's name.
    With `last`, return the stored results of the previous test instead. Raises BackendError, or Failure if the cluster
    has neither a fence device nor watchdog fencing. `with_sbd` also checks the sbd daemons, even with `last`.
    """
    client = backend.client()
    document = backend.parsed()
    configured = devices_of(document, concurrent=True)
    used = {device.id for device in configured.devices}
    unsafe = {fault.device.id: fault.text for fault in bmc_faults(document)}
    stopped = [device.id for device in fencing_devices(document) if device.id not in used and device.id not in unsafe]
    by_watchdog = watchdog_nodes(document) if cluster_options(document).stonith_enabled else []
    if not used and not by_watchdog:
        more = f" (stopped: {', '.join(stopped)})" if stopped else ""
        raise Failure(
            exit_codes.CONFIG,
            f"no fence device is in use{more}, so the resources of a failed node cannot be recovered safely",
            _describe_unsafe(unsafe),
        )
    answers: dict[str, tuple[DeviceAnswer, ...]] = {}
    unasked: dict[str, str] = {}
    fenced = [each for each in client.fence_history() if each.state.succeeded] if last else []
    times: list[int] = []
    for member in client.state().members if used else ():
        on_progress(member)
        try:
            checked = client.check_fencing(member, last=last)
        except ClientError as error:
            unasked[member] = error.text
        else:
            if checked.checked_at:
                times.append(checked.checked_at)
                results = (answer for answer in checked.answers if answer.device in used)
                answers[member] = tuple(_pass_if_fenced_since(answer, checked.checked_at, fenced) for answer in results)
    if not last:
        # Otherwise the health report would show the previous result until the next regular check.
        expire_report(client)
    if with_sbd and answers and enabled_devices(document):
        answers = _with_sbd_state(document, client.state().members, answers)
    names = fenceable_nodes(document)
    no_device = nodes_without_fencing(names, configured.levels, answers, configured.devices) if used else names
    watchdogs = _check_watchdogs(client, document, by_watchdog) if by_watchdog and not last else {}
    unarmed = [node for node, each in watchdogs.items() if each.ok is False]
    unreached = [node for node in no_device if node not in by_watchdog or node in unarmed]
    unknown = [node for node, each in watchdogs.items() if each.ok is None and node in no_device]
    useless = devices_without_targets(names, answers)
    return FencingTest(answers, unasked, unreached, useless, stopped, min(times, default=0), watchdogs, unknown, unsafe)


def _with_sbd_state(
    document: Document, members: Sequence[str], answers: dict[str, tuple[DeviceAnswer, ...]]
) -> dict[str, tuple[DeviceAnswer, ...]]:
    """Fail the answers of SBD devices that cannot fence their target. The agent only checks that a slot exists."""
    devices, nodes = {each.id for each in enabled_devices(document)}, inspect_members(document, members)
    defects = [each for each in about_reliability(document, nodes) if each.level == WRONG]

    def checked(answer: DeviceAnswer) -> DeviceAnswer:
        if not (answer.ok and answer.target and answer.device in devices):
            return answer
        for each in defects:
            if each.resources in ((), (answer.device,)) and is_same_node(each.node or answer.target, answer.target):
                return replace(answer, ok=False, text=each.summary)
        problems = (each.daemon.problem for each in nodes if is_same_node(each.daemon.node, answer.target))
        problem = next(problems, "the node is not an online member")
        return replace(answer, text=f"{answer.text} (sbd was not checked: {problem})") if problem else answer

    return {member: tuple(map(checked, results)) for member, results in answers.items()}


def _check_watchdogs(client: Client, document: Document, nodes: list[str]) -> dict[str, WatchdogAnswer]:
    try:
        # A dry run of a reload changes nothing, and its reply includes the state of each member's watchdog.
        members = client.change_files(None, trial=True).members
    except ClientError as error:
        why = "only root can check watchdogs" if error.rc == exit_codes.INSUFFICIENT_PRIVILEGES else error.text
        return dict.fromkeys(nodes, WatchdogAnswer(None, why))
    found = dict.fromkeys(nodes, WatchdogAnswer(None, "the node is offline"))
    for node, state in relied_on(document, members).items():
        if state is None:
            found[node] = WatchdogAnswer(None, "the node's Pacekeeper version does not report its watchdog")
        elif state.is_promised:
            found[node] = WatchdogAnswer(True, f"armed, resets the node after {state.timeout_ms}ms")
        else:
            problems = watchdog_problems(document, [each for each in members if each.node == node])
            found[node] = WatchdogAnswer(False, next(problems, f"watchdog fencing is not active on {node}"))
    return found


def slow_device_warnings(found: FencingTest, document: Document) -> Iterator[str]:
    """Yield a warning for each device that responds so slowly that a reboot may time out."""
    options = cluster_options(document)
    if EffectiveOptions(options.values).word("fencing-action") != "reboot":
        return
    states = [each for results in found.answers.values() for each in results if each.ok and each.target]
    for device in devices_of(document, concurrent=True).devices:
        took_ms = max((each.took_ms for each in states if each.device == device.id), default=0)
        timeout_ms = device.timeout_ms("reboot", options.stonith_timeout_ms)
        if (needed_ms := took_ms * _REQUESTS_PER_REBOOT) > timeout_ms:
            yield (
                f"{device.id} takes {took_ms / 1000:.0f} s per request, so a reboot may exceed its "
                f"timeout of {timeout_ms // 1000} s. Increase the timeout: run 'crm resource param "
                f"{device.id} set pcmk_reboot_timeout {2 * needed_ms // 1000}s'"
            )


def _pass_if_fenced_since(answer: DeviceAnswer, asked_at: int, fenced: list[FenceRecord]) -> DeviceAnswer:
    """Mark a failed check as passed if the device has fenced successfully since the check."""
    works = any(
        each.completed_at > asked_at
        and answer.device in each.device.split(",")
        and (not answer.target or is_same_node(each.target, answer.target))
        for each in fenced
    )
    return replace(answer, ok=True) if works else answer


def last_test(backend: Backend) -> FencingTest | None:
    """Return the results of the latest manual or daily fencing test, or None if none are available."""
    try:
        found = check_all_devices(backend, last=True, with_sbd=False)
    except Failure:
        return None
    return found if found.answers else None


def known_node(backend: Backend, name: str) -> str:
    """Return a node's name as spelled in the configuration. Raises Failure if the node is unknown."""
    known = fenceable_nodes(backend.parsed())
    found = next((each for each in known if is_same_node(each, name)), None)
    if found is None:
        raise Failure(exit_codes.NO_SUCH, f"there is no node '{name}'{did_you_mean(name, known)}")
    return found
