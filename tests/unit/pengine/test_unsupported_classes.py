"""A live cluster ignores resources of unsupported classes. Simulations of files treat them as Pacemaker does."""

from __future__ import annotations

from pathlib import Path

import pytest

from cib.catalogue.supported_resource_classes import why_not_run
from cib.document import Document
from cib.patchset import diff
from ipc.agent_classes import RUN
from ipc.files.node_directories import NodeDirectories
from lrmd.agent_finder import AgentFinder
from lrmd.classes.agent_class import AgentNotFound
from lrmd.messages import AgentName, Operation
from pengine import wire
from pengine.incremental_scheduler import IncrementalScheduler
from pengine.scheduler import Outcome, schedule
from pengine.unpack import LiveDocument, unpack
from pengine.worker import Worker

NOW = 1_000_000
UPSTART = '<primitive id="rem" class="upstart" type="nginx"/>'
CLONE = f'<clone id="clone">{UPSTART}</clone>'
FAILED_STOP = (
    '<lrm_resource id="rem" class="upstart" type="nginx">'
    '<lrm_rsc_op id="rem_last_failure_0" operation="stop" interval="0" call-id="4" rc-code="5" op-status="0" '
    'transition-key="1:1:0:x" transition-magic="0:5;1:1:0:x"/>'
    '<lrm_rsc_op id="rem_last_0" operation="stop" interval="0" call-id="4" rc-code="5" op-status="0" '
    'transition-key="1:1:0:x" transition-magic="0:5;1:1:0:x"/></lrm_resource>'
)
RUNNING_DUMMY = (
    '<lrm_resource id="rem" class="ocf" provider="pacemaker" type="Dummy">'
    '<lrm_rsc_op id="rem_last_0" operation="start" interval="0" call-id="4" rc-code="0" op-status="0" '
    'transition-key="1:1:0:x" transition-magic="0:0;1:1:0:x"/></lrm_resource>'
)
FENCE_DEVICE = '<primitive id="power" class="stonith" type="fence_dummy"/>'


def dummy(*names: str) -> str:
    return "".join(f'<primitive id="{name}" class="ocf" provider="pacemaker" type="Dummy"/>' for name in names)


def colocation(name: str, other: str) -> str:
    return f'<rsc_colocation id="{name}-{other}" score="INFINITY" rsc="{name}" with-rsc="{other}"/>'


def order(first: str, then: str, kind: str = "Mandatory") -> str:
    return f'<rsc_order id="{first}-{then}" kind="{kind}" first="{first}" then="{then}"/>'


def document(resources: str, constraints: str = "", history: str = "", *, epoch: int = 1) -> Document:
    """Two nodes that are up, with fencing; `history` is that of n1."""
    nodes = "".join(f'<node id="{name}" uname="{name}"/>' for name in ("n1", "n2"))
    states = "".join(
        f'<node_state id="{name}" uname="{name}" in_ccm="1" crmd="1" join="member" expected="member">'
        f'<lrm id="{name}"><lrm_resources>{history if name == "n1" else ""}</lrm_resources></lrm></node_state>'
        for name in ("n1", "n2")
    )
    return Document.from_bytes(
        f'<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="{epoch}" num_updates="0" have-quorum="1">'
        f"<configuration><crm_config/><nodes>{nodes}</nodes><resources>{FENCE_DEVICE}{resources}</resources>"
        f"<constraints>{constraints}</constraints></configuration><status>{states}</status></cib>".encode()
    )


def decided(*parts: str) -> Outcome:
    return schedule(unpack(document(*parts), as_run=True), NOW)


def orders(outcome: Outcome) -> set[str]:
    """What is asked of nodes, but for the fence device."""
    actions = [action for synapse in outcome.graph.synapses for action in synapse.actions]
    return {
        f"{action.task_key or action.task} {action.node_name}" for action in actions
        if action.kind != "pseudo_event" and not (action.task_key or "").startswith("power_")
    }  # fmt: skip


def test_supported_classes_match_the_executor(tmp_path: Path) -> None:
    finder = AgentFinder(NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path), tmp_path, {})
    with pytest.raises(AgentNotFound) as refused:
        finder.prepare(Operation("x", AgentName("nagios", "", "x"), "start", 0, 1000, {}))
    assert str(refused.value).endswith(f"Use one of {', '.join(RUN)}")
    assert not any(why_not_run(standard) for standard in RUN)


@pytest.mark.parametrize("resource", [UPSTART, CLONE])
@pytest.mark.parametrize("leftovers", ["", FAILED_STOP])
def test_unsupported_resource_causes_no_probe_start_or_fencing(resource: str, leftovers: str) -> None:
    outcome = decided(resource, "", leftovers)
    assert orders(outcome) == set()
    assert [note for note in outcome.notes if note.startswith("rem is not run: Pacekeeper ")] == outcome.notes


def test_dependants_stay_stopped_with_a_reason() -> None:
    constraints = colocation("a", "rem") + colocation("b", "a") + order("rem", "c") + order("rem", "d", "Optional")
    outcome = decided(UPSTART + dummy("a", "b", "c", "d"), constraints)
    assert {text.split("_")[0] for text in orders(outcome) if "_start_" in text} == {"d"}
    assert "a cannot run: it is colocated with rem, which needs an unsupported agent class" in outcome.notes
    assert "b cannot run: it is colocated with a, which needs an unsupported agent class" in outcome.notes
    assert any(note.startswith("c cannot start") and "rem" in note for note in outcome.notes)


def test_history_of_a_deleted_unsupported_resource_causes_no_action() -> None:
    outcome = decided(dummy(), "", FAILED_STOP)
    assert (orders(outcome), outcome.notes) == (set(), [])


def test_active_resource_redefined_as_unsupported_is_stopped() -> None:
    outcome = decided(UPSTART, "", RUNNING_DUMMY)
    assert "rem_stop_0 n1" in orders(outcome)
    assert not any("start" in text for text in orders(outcome))


def test_files_are_scheduled_as_in_pacemaker() -> None:
    outcome = schedule(unpack(document('<primitive id="rem" class="made-up" type="nginx"/>')), NOW)
    assert "rem_start_0 n1" in orders(outcome) or "rem_start_0 n2" in orders(outcome)


def test_incremental_runs_ignore_unsupported_resources() -> None:
    first = document(UPSTART + dummy("a", "b"), colocation("a", "rem"))
    live = LiveDocument(Document(first.copy().root), as_run=True)
    decisions = IncrementalScheduler()
    for epoch, resources in enumerate((dummy("a", "b"), CLONE + dummy("a", "b"), UPSTART + dummy("a", "c")), start=2):
        outcome = decisions.decide(live.state(), NOW)
        whole = schedule(unpack(first.copy(), as_run=True), NOW)
        assert (orders(outcome), outcome.notes) == (orders(whole), whole.notes)
        after = document(resources, colocation("a", "rem") if "rem" in resources else "", epoch=epoch)
        live.update(diff(first, after))
        first = after


def test_live_worker_ignores_unsupported_resources() -> None:
    worker = Worker(as_run=True)
    worker.handle(wire.encode_request(wire.LoadDocument(document(UPSTART).to_compact_bytes())))
    answer = worker.handle(wire.encode_request(wire.Schedule(1, NOW)))
    assert answer is not None
    reply = wire.decode_reply(answer)
    assert isinstance(reply, wire.Outcome)
    assert reply.notes == ("rem is not run: Pacekeeper does not support the resource class upstart",)
