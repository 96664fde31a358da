"""Checks that the surviving members can run the fence agents, and that each device controls the right machine."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

from cib.configuration import cluster_options, fenceable_nodes, voters
from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from ipc.text.control_characters import printable
from manage.common.suggested_fix import advise
from manage.configuration.checks.fencing_check import fencing_device_sets, watchdog_nodes
from manage.drill import remediation_advice
from manage.health.failover_readiness.comparison import REMEDIES
from manage.health.failover_readiness.node_facts import NodeFacts
from manage.health.findings.health_finding import NEVER_RESET, RISK, UNSEEN, WRONG, Finding
from manage.state.status.failover_readiness import FailoverReason
from manage.state.status.model import FencingView
from manage.state.status.stopped_resources import listed
from stonith.bmc_ownership import IPMI_AGENTS, is_bmc
from stonith.device import Device, is_same_node
from stonith.host_mapping import in_static_list, may_fence
lazy from manage.fencing.devices.fence_device_checks import FencingTest


class FencingReadiness:
    """Evaluates the fence devices with the nodes' facts and the last fencing test. It contacts no device."""

    def __init__(self, document: Document, facts: Mapping[str, NodeFacts], test: FencingTest | None) -> None:
        self._facts, self._test = facts, test
        self._is_enabled = cluster_options(document).stonith_enabled
        self._fencing = devices_of(document, concurrent=True)
        self._members, self._targets = voters(document), fenceable_nodes(document)
        self._by_watchdog = watchdog_nodes(document)
        self._unusable = {
            (member, device.id): unmet
            for member in self._members
            for device in self._fencing.devices
            if member in facts and device.id in facts[member].resources
            for unmet in facts[member].resources[device.id].unmet
            if unmet.certainty == "certain"
        }

    def obstacle(self, target: str, survivors: Collection[str], *, is_sbd_broken: bool) -> FailoverReason | None:
        """Return why none of the surviving members could fence `target`, or None."""
        if not self._is_enabled or target in self._by_watchdog or target not in self._targets or not survivors:
            return None
        listening = {each.id for each in self._fencing.devices if each.only_listens}
        ways = [each for each in fencing_device_sets(self._fencing, target) if not listening.issuperset(each)]
        if not ways:
            return FailoverReason(
                "blocks", "fencing", f"no device can fence {target}", "", remediation_advice.add_device(target)
            )
        sbd = {each.id for each in self._fencing.devices if each.is_sbd}
        if is_sbd_broken and all(sbd.intersection(way) for way in ways):
            advice = advise("Show the details", "crm cluster health", "sbd")
            return FailoverReason("blocks", "fencing", "SBD fencing is not reliable", "", advice)
        broken = [
            [device for device in way if all((member, device) in self._unusable for member in survivors)]
            for way in ways
        ]
        if all(broken):
            unmet = self._unusable[min(survivors), broken[0][0]]
            text = f"{listed(list(survivors))} cannot fence {target}, because {unmet.text}"
            return FailoverReason("blocks", "fencing", text, "", REMEDIES.get(unmet.kind))
        if self._test is not None and target in self._test.out_of_reach:
            text = f"no device for {target} passed the last fencing test"
            return FailoverReason("blocks", "fencing", text, "", remediation_advice.REPAIR_DEVICE)
        return None

    def findings(self, history: Sequence[FencingView], resolve: Callable[[str], Sequence[str]]) -> Iterator[Finding]:
        """Report devices that a member cannot use, that address another machine, or that never reset their target."""
        if not self._is_enabled:
            return
        yield from self._unusable_devices()
        fenced = {(name, each.target.lower()) for each in history if each.has_fenced for name in each.device.split(",")}
        untried = []
        for device, target in self._pairs():
            has_fenced = (device.id, target.lower()) in fenced
            if wrong := self._wrong_bmc(device, target, resolve, has_fenced=has_fenced):
                yield wrong
            elif not has_fenced:
                untried.append((device.id, target))
        if untried and len(self._targets) > 1:
            devices, nodes = (tuple(dict.fromkeys(each)) for each in zip(*untried, strict=True))
            instruction = "In a maintenance window, reset each node from another node"
            yield Finding.of(
                UNSEEN,
                NEVER_RESET,
                f"the fencing history shows no reset of {listed([f'{node} by {name}' for name, node in untried])}",
                "a status query does not prove that a device resets the right machine",
                remedy=advise(
                    instruction, "crm cluster fence-test", "--reset", nodes[-1], risk="The test reboots the node."
                ),
                facts={"devices": devices, "nodes": nodes},
            )

    def wrong_targets(self, resolve: Callable[[str], Sequence[str]]) -> list[Finding]:
        """Return the findings about devices that would certainly reset another node than their target."""
        found = (self._wrong_bmc(device, target, resolve, has_fenced=True) for device, target in self._pairs())
        return [each for each in found if each is not None]

    def _unusable_devices(self) -> Iterator[Finding]:
        devices = {each.id: each for each in self._fencing.devices}
        found: dict[tuple[str, str, str], list[str]] = {}
        for (member, name), unmet in self._unusable.items():
            if any(may_fence(devices[name], each) for each in self._targets if each != member):
                found.setdefault((member, unmet.kind, unmet.text), []).append(name)
        for (member, kind, text), names in found.items():
            summary, advice = f"{member} cannot fence with {listed(names)}", REMEDIES.get(kind)
            yield Finding.of(
                RISK, "fencing.agent-unusable", summary, text, remedy=advice, resources=(*names,), node=member
            )

    def _pairs(self) -> Iterator[tuple[Device, str]]:
        """Yield each device with each node that it is known to be responsible for."""
        answers = [each for told in (self._test.answers.values() if self._test else ()) for each in told if each.ok]
        for device in self._fencing.devices:
            tested = {each.target for each in answers if each.device == device.id}
            for node in () if device.only_listens or device.agent == "fence_watchdog" else self._targets:
                if in_static_list(device, node) or any(is_same_node(node, each) for each in tested):
                    yield device, node

    def _wrong_bmc(
        self, device: Device, target: str, resolve: Callable[[str], Sequence[str]], *, has_fenced: bool
    ) -> Finding | None:
        known = {node: printable(each.bmc_address) for node, each in self._facts.items() if each.bmc_address}
        host = device.parameters.get("ip") or device.parameters.get("ipaddr")
        if not (known and host and device.agent in IPMI_AGENTS) or "target" in device.parameters:
            return None  # With `target`, the BMC forwards the request to another one.
        addresses = [each for each in resolve(host) if ":" not in each]
        if not addresses or known.get(target) in addresses:
            return None
        own = f"{target} reports the BMC address {known.get(target)}" if target in known else ""
        if other := next((node for node in self._members if known.get(node) in addresses), ""):
            level, code, summary = (
                WRONG,
                "fence-targets.wrong-node",
                f"{device.id} would reset {other} instead of {target}",
            )
            cause = f"{host} is the BMC of {other}{own and ', and '}{own}"
        elif own and not has_fenced:  # A BMC can have several addresses.
            level, code, summary = RISK, "fence-targets.other-address", f"{device.id} may not control {target}"
            cause = f"the device uses {host}, but {own}"
        else:
            return None
        # Swapped addresses must be corrected in one commit, because two nodes cannot share a BMC in between.
        partners = [each.id for each in self._fencing.devices if other and is_bmc(each) and may_fence(each, other)]
        advice = advise("Correct the device's address", "crm configure edit", *dict.fromkeys((device.id, *partners)))
        return Finding.of(level, code, summary, cause, remedy=advice, resources=(device.id,), node=target)
