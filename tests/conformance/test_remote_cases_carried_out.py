"""Runs the scheduler regression cases for remote nodes, guests and bundles on simulated controllers.

Each case starts with no active resources. The member with the most connections restarts its controller and goes
through standby. A container or guest then exits, a remote node and a member lose power, and everything is stopped.
After each step, the active resources must match the scheduler's placement, with no actions left.
"""

from __future__ import annotations

import re
from collections import Counter
from pathlib import Path

import pytest

from cib.configuration import node_id
from cib.requests import Request
from cib.typed_views.status_view import remote_state
from crmd.messages import ApplyCib
from pengine.scheduler import Outcome
from tests.conformance.recordings import SCHEDULER_INPUTS, needs_scheduler_cases
from tests.conformance.staged_case import LIMIT_MS, POWER, StagedCase, configuration, placed, primitives

ALWAYS = ("remote-move", "whitebox-move", "bundle-promoted-location-3", "bundle-order-stop-on-remote")
SHARES = 4
LOSS_MS = 5000
"""A guest is sought before it is given up."""
STANDBY = (
    '<node id="{}"><instance_attributes id="staged-standby" score="INFINITY">'
    '<nvpair id="staged-standby-on" name="standby" value="on"/></instance_attributes></node>'
)
STOP_ALL = (
    '<cluster_property_set id="staged" score="INFINITY">'
    '<nvpair id="staged-stop" name="stop-all-resources" value="true"/></cluster_property_set>'
)
_REMOTE = re.compile(r'<bundle |"remote-node"|type="remote"')

pytestmark = [
    pytest.mark.conformance,
    needs_scheduler_cases,
]


def holders(outcome: Outcome) -> dict[str, str]:
    """By node the member that has its connection."""
    connections = (each for each in primitives(outcome.cluster) if each.is_connection)
    return {each.id: each.placement.assigned.name for each in connections if each.placement.assigned}


def busiest(stage: StagedCase) -> str:
    return max(stage.names, key=Counter(holders(stage.decision()).values()).__getitem__)


def check_rest(stage: StagedCase, when: str, lost: str = "", *, failures: bool = False) -> None:
    """Nobody is fenced but who is lost, and remote nodes whose connection may be nowhere."""
    stage.fence_log.clear()
    stage.come_to_rest()
    outcome = stage.decision()
    held = {node: member for node, member in holders(outcome).items() if node in stage.remotes}
    actions = [action for synapse in outcome.graph.synapses for action in synapse.actions]
    assert [f"{each.task_key} {each.node_name}" for each in actions if each.kind != "pseudo_event"] == [], when
    assert stage.violations == [], when
    assert {target for _, target in stage.fence_log} <= {lost, *(stage.remotes.keys() - held.keys())}, when
    assert stage.active() == placed(outcome), when
    assert {node: stage.remotes[node].owner for node in held} == held, when
    if not (lost or failures):
        assert [node.name for node in outcome.cluster.nodes if node.has_failures()] == [], when


def change(stage: StagedCase, action: str, section: str, xml: str) -> None:
    stage.ask(stage.acting_dc(), ApplyCib(1, (Request(action, section=section, xml=xml.encode()),)))


def end_a_launcher(stage: StagedCase) -> None:
    """A container or a virtual machine ends by itself."""
    launchers = (node.connection.launcher for node in stage.decision().cluster.nodes if node.is_guest and node.online)
    watched = (each for each in launchers if any(op.interval_ms for op in each.definition.operations))
    if (launcher := next(watched, None)) is not None:
        before = len(stage.graphs)
        stage.process_dies(launcher.placement.assigned.name, launcher.id)
        stage.run_until(lambda: len(stage.graphs) > before, LIMIT_MS)
        stage.run(LOSS_MS)
        check_rest(stage, f"after the end of {launcher.id}", failures=True)


def cut_a_remote_machine(stage: StagedCase) -> None:
    """It is off until the cluster has given it up."""
    remote = next((each for each in stage.remotes.values() if each.owner and not each.launcher), None)
    if remote is not None:
        dc = stage.acting_dc()
        stage.power_cut(remote.name)
        stage.run_until(lambda: remote_state(stage.controller(dc).document, remote.name).in_ccm == 0, LIMIT_MS)
        stage.at(1000, remote.power_on)
        check_rest(stage, f"after the loss of {remote.name}", remote.name)


def carry_out(stage: StagedCase) -> None:
    stage.boot(*stage.all_machines)
    stage.run(10)
    stage.install(*stage.names)
    check_rest(stage, "started")

    member, active, before = busiest(stage), stage.active(), len(stage.trace)
    stage.kill_controller(member)
    stage.run(1000)
    check_rest(stage, f"with a new controller on {member}")
    assert stage.active() == active
    assert [line for line in stage.trace[before:] if " agent stop " in line and POWER not in line] == []

    identifier = node_id(stage.controller(member).document, member)
    change(stage, "modify", "nodes", STANDBY.format(identifier))
    check_rest(stage, f"with {member} in standby")
    assert member not in {node for _, node, _ in stage.active()}
    change(stage, "delete", "nodes", '<instance_attributes id="staged-standby"/>')
    check_rest(stage, f"with {member} back")

    end_a_launcher(stage)
    cut_a_remote_machine(stage)

    if len(stage.names) > 1:
        member = busiest(stage)
        stage.crash_and_view(member)
        stage.run(1100)
        check_rest(stage, f"without {member}", member)

    change(stage, "create", "crm_config", STOP_ALL)
    check_rest(stage, "stopped", failures=True)
    assert stage.active() == set()


@pytest.mark.parametrize("name", ALWAYS)
def test_a_case_of_each_kind(name: str) -> None:
    carry_out(StagedCase(configuration(SCHEDULER_INPUTS / f"{name}.xml")))


def others() -> list[Path]:
    return [
        path
        for path in sorted(SCHEDULER_INPUTS.glob("*.xml"))
        if path.stem not in ALWAYS and _REMOTE.search(path.read_text())
    ]


@pytest.mark.long(seconds=35, watches=("crmd/dc/remote/", "crmd/dc/remote_lifecycle/", "remoted/machine.py"))
@pytest.mark.parametrize("share", range(SHARES))
def test_all_other_cases(share: int) -> None:
    wrong = {}
    for path in others()[share::SHARES]:
        try:
            carry_out(StagedCase(configuration(path)))
        except AssertionError as error:
            wrong[path.stem] = str(error)
    assert wrong == {}
