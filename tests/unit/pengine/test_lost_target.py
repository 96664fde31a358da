"""Recovery when the source or target of a live migration is lost and cannot be fenced yet."""

import pytest

from pengine.graph import MAY_ARRIVE_FROM, RSC_OP
from pengine.scheduler import schedule
from pengine.transition.migration_announcements import with_possible_arrivals
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import NOW, read

CLUSTER = """
option no-quorum-policy=freeze
quorum no
node n1
node n2 lost
node n3 offline
primitive power stonith:fence_sim
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true
history n1 vm start 0
history n1 vm migrate_to {code} id=vm_migrate_to_0 migrate_source=n1 migrate_target=n2
{target}
"""
TARGETS = {
    "announced": "history n2 vm monitor 7 migrate_source=n1 migrate_target=n2",
    "not announced": "history n2 vm monitor 7",
    "known only to a controller that has died": "",
}


@pytest.mark.parametrize("target", TARGETS)
@pytest.mark.parametrize("code", [0, 1])
def test_start_waits_for_fencing_of_the_lost_target(code: int, target: str) -> None:
    root = read(CLUSTER.format(code=code, target=TARGETS[target])).root
    graph = schedule(unpack_element(root, as_run=True), NOW).graph

    possible, done = [], set[int]()
    for _ in graph.synapses:
        possible = [each.actions[0] for each in graph.synapses if done.issuperset(each.inputs)]
        done = {action.id for action in possible}
    operations = [each.task_key for each in possible if each.kind == RSC_OP]
    assert "vm_stop_0" in operations
    assert "vm_start_0" not in operations


SOURCE = """
quorum {quorum}
node n1 {state}
node n2
node n3 offline
primitive power stonith:fence_sim
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true
history n1 vm {last} 0
history n2 vm {target}
"""
EARLY_STOP = "stop 0 migrate_source=n1"


def on_target(**given: str) -> dict[str, str | None]:
    """What is done with the guest on n2, and from where each operation says that it may still come."""
    outcome = schedule(unpack_element(read(SOURCE.format(**given)).root, as_run=True), NOW)
    actions = (each.actions[0] for each in with_possible_arrivals(outcome.graph, outcome.cluster).synapses)
    return {
        each.task: each.attributes.get(MAY_ARRIVE_FROM)
        for each in actions
        if each.kind == RSC_OP and each.node_name == "n2" and each.task_key.startswith("vm_")
    }


@pytest.mark.parametrize(("quorum", "named"), [("no", "n1"), ("yes", None)])
def test_early_stop_records_the_unfenced_source(quorum: str, named: str | None) -> None:
    announced = "monitor 7 migrate_source=n1 migrate_target=n2"
    assert on_target(quorum=quorum, state="lost", last="start", target=announced)["stop"] == named


def test_early_stop_is_repeated_once_the_source_cannot_send() -> None:
    assert "stop" not in on_target(quorum="no", state="lost", last="start", target=EARLY_STOP)
    assert on_target(quorum="yes", state="lost", last="start", target=EARLY_STOP)["stop"] is None
    assert on_target(quorum="yes", state="", last="stop", target=EARLY_STOP)["stop"] is None
    assert "stop" not in on_target(quorum="yes", state="", last="stop", target="stop 0")


def test_frozen_partition_does_not_start_a_guest_with_only_an_announced_migration() -> None:
    """Its controller has begun anew, and knows nothing of the others."""
    text = SOURCE.format(quorum="no", state="lost", last="", target="monitor 7 migrate_source=n1 migrate_target=n2")
    root = read("option no-quorum-policy=freeze" + text.replace("history n1 vm  0\n", "")).root
    graph = schedule(unpack_element(root, as_run=True), NOW).graph
    assert [each.actions[0].task_key for each in graph.synapses if each.actions[0].task in ("start", "stop")] == [
        "vm_stop_0"
    ]


def test_target_stop_waits_for_source_fencing_after_a_cleanup() -> None:
    text = SOURCE.format(quorum="yes", state="lost", last="", target="monitor 7 migrate_source=n1 migrate_target=n2")
    graph = schedule(unpack_element(read(text.replace("history n1 vm  0\n", "")).root, as_run=True), NOW).graph
    (fencing,) = (each.actions[0].id for each in graph.synapses if each.actions[0].task == "stonith")
    (stop,) = (each for each in graph.synapses if each.actions[0].task_key == "vm_stop_0")
    assert fencing in stop.inputs


def done_with_guest(text: str) -> list[str]:
    graph = schedule(unpack_element(read(text).root, as_run=True), NOW).graph
    actions = (each.actions[0] for each in graph.synapses)
    return [each.task for each in actions if each.kind == RSC_OP and each.task_key.startswith("vm_")]


@pytest.mark.parametrize("code", [0, 1])
def test_guest_is_untouched_while_its_target_is_quarantined(code: int) -> None:
    text = CLUSTER.format(code=code, target="history n3 vm monitor 7\nlocation away vm -inf n1")
    text = text.replace("quorum no", "").replace("n2 lost", "n2 pending").replace("n3 offline", "n3")
    assert set(done_with_guest(text)) <= {"monitor"}


def test_failed_migrate_from_is_stopped_even_after_the_failure_expires() -> None:
    names = "migrate_source=n1 migrate_target=n2"
    text = SOURCE.format(quorum="yes", state="offline", last="", target=f"monitor 7 {names}")
    text = text.replace("history n1 vm  0\n", "").replace("allow-migrate=true", "allow-migrate=true failure-timeout=1s")
    text += f"history n2 vm migrate_from 1 id=vm_migrate_from_0 {names}\n"
    assert sorted(done_with_guest(text)) == ["monitor", "start", "stop"]


def test_without_fencing_a_stop_is_early_while_the_source_is_lost() -> None:
    target = "monitor 7 migrate_source=n1 migrate_target=n2\noption stonith-enabled=false"
    assert on_target(quorum="no", state="lost", last="start", target=target) == {"stop": "n1"}


LEAVING = "attribute n1 shutdown=1700000000"


@pytest.mark.parametrize(("state", "named"), [("lost", "n1"), ("offline", None)])
def test_without_fencing_a_leaving_source_may_send_until_it_has_left(state, named) -> None:
    target = f"monitor 7 migrate_source=n1 migrate_target=n2\noption stonith-enabled=false\n{LEAVING}"
    assert on_target(quorum="no", state=state, last="start", target=target) == {"stop": named}


@pytest.mark.parametrize(("state", "as_run", "fenced"), [("lost", True, 1), ("lost", False, 0), ("offline", True, 0)])
def test_node_lost_during_shutdown_is_fenced_regardless_of_history(state, as_run, fenced) -> None:
    text = SOURCE.format(quorum="yes", state=state, last="stop", target=f"monitor 7\n{LEAVING}")
    graph = schedule(unpack_element(read(text).root, as_run=as_run), NOW).graph
    assert [each.actions[0].task for each in graph.synapses].count("stonith") == fenced


def test_start_waits_for_target_fencing_even_without_source_history() -> None:
    text = CLUSTER.format(code=0, target=TARGETS["announced"]).replace("quorum no", "")
    text = "\n".join(line for line in text.splitlines() if not line.startswith("history n1"))
    graph = schedule(unpack_element(read(text).root, as_run=True), NOW).graph
    before = {each.actions[0].id: set(each.inputs) for each in graph.synapses}
    (fencing,) = (each.actions[0].id for each in graph.synapses if each.actions[0].task == "stonith")
    (start,) = (each.actions[0].id for each in graph.synapses if each.actions[0].task_key == "vm_start_0")
    assert any(fencing in before[each] for each in before[start])


def test_without_fencing_an_early_stop_is_repeated_only_before_a_start() -> None:
    target = f"{EARLY_STOP}\noption stonith-enabled=false"
    assert on_target(quorum="no", state="lost", last="start", target=target) == {}
    assert on_target(quorum="yes", state="lost", last="start", target=target)["stop"] == "n1"
    elsewhere = f"{target}\nnode n4\nhistory n4 vm start 0\nlocation there vm inf n4"
    assert on_target(quorum="yes", state="lost", last="start", target=elsewhere) == {}


@pytest.mark.parametrize("fencing", ["true", "false"])
def test_source_in_an_unknown_state_may_be_sending(fencing: str) -> None:
    """The target's controller has begun anew, and was cut off before it had the status of the others."""
    text = SOURCE.format(quorum="no", state="", last="start", target="monitor 7 migrate_source=n1 migrate_target=n2")
    root = read(f"option stonith-enabled={fencing}" + text).root
    for state in root.xpath("status/node_state[@uname!='n2']"):
        state.getparent().remove(state)
    outcome = schedule(unpack_element(root, as_run=True), NOW)
    actions = [each.actions[0] for each in with_possible_arrivals(outcome.graph, outcome.cluster).synapses]
    assert [each.attributes.get(MAY_ARRIVE_FROM) for each in actions if each.task_key == "vm_stop_0"] == ["n1"]


FORGOTTEN = """
quorum {quorum}
node n1 lost
node n2
node n3 offline
primitive power stonith:fence_sim
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate={live}
{histories}
"""


def probe_of(quorum: str, histories: str = "", live: str = "true") -> tuple[str | None, bool] | None:
    """Whom the probe on n2 names, and whether it waits for a fencing; None without a probe."""
    text = FORGOTTEN.format(quorum=quorum, histories=histories, live=live)
    outcome = schedule(unpack_element(read(text).root, as_run=True), NOW)
    synapses = with_possible_arrivals(outcome.graph, outcome.cluster).synapses
    fencings = {each.actions[0].id for each in synapses if each.actions[0].task == "stonith"}
    for each in synapses:
        if each.actions[0].task_key == "vm_monitor_0":
            return each.actions[0].attributes.get(MAY_ARRIVE_FROM), bool(fencings.intersection(each.inputs))
    return None


@pytest.mark.parametrize("source", ["", "history n1 vm start 0"])
def test_without_a_migration_record_probes_wait_for_fencing_of_possible_hosts(source) -> None:
    early = f"{source}\nhistory n2 vm monitor 7 migrate_source=n1"
    assert probe_of("yes", source) == (None, True)
    assert probe_of("no", source) == ("n1", False)
    assert probe_of("no", early) is None
    assert probe_of("yes", early) == (None, True)


@pytest.mark.parametrize("quorum", ["yes", "no"])
def test_a_probe_does_not_wait_for_a_node_that_can_not_be_sending(quorum: str) -> None:
    assert probe_of(quorum, "history n1 vm monitor 7") == (None, False)
    assert probe_of(quorum, live="false") == (None, False)


@pytest.mark.parametrize("source", ["", "history n1 vm stop 0"])
@pytest.mark.parametrize(("stop", "fenced"), [(EARLY_STOP, ["n2"]), ("stop 0", [])])
def test_a_target_that_has_left_after_an_early_stop_is_fenced_before_a_start(source, stop, fenced) -> None:
    text = SOURCE.format(quorum="yes", state="", last="", target=stop).replace("history n1 vm  0", source)
    graph = schedule(unpack_element(read(text.replace("node n2", "node n2 offline")).root, as_run=True), NOW).graph
    fencings = [each.actions[0] for each in graph.synapses if each.actions[0].task == "stonith"]
    before = {each.actions[0].id: set(each.inputs) for each in graph.synapses}
    (start,) = (each.actions[0].id for each in graph.synapses if each.actions[0].task_key == "vm_start_0")

    assert [each.node_name for each in fencings] == fenced
    assert all(any(fencing.id in before[each] | {each} for each in before[start]) for fencing in fencings)


@pytest.mark.parametrize(("state", "planned"), [("lost", {}), ("offline", {"monitor": None})])
def test_without_fencing_an_unmanaged_guest_is_not_probed_while_it_may_still_arrive(state, planned) -> None:
    """The probe would replace the only record of the migration."""
    options = "option stonith-enabled=false\noption maintenance-mode=true"
    target = f"monitor 7 migrate_source=n1 migrate_target=n2\n{options}"
    assert on_target(quorum="no", state=state, last="start", target=target) == planned


@pytest.mark.parametrize(
    ("state", "history", "fenced"),
    [("offline", "", {"n1"}), ("lost", "", {"n1", "n2"}), ("offline", TARGETS["announced"], {"n1", "n2"})],
)
def test_a_fenced_target_is_not_fenced_again_when_the_source_is_lost(state, history, fenced):
    root = read(f"""
node n1 lost
node n2 {state}
node n3
primitive power stonith:fence_sim
primitive vm ocf:heartbeat:VirtualDomain meta allow-migrate=true
history n1 vm start 0
history n1 vm migrate_to 193 op-status=-1 id=vm_migrate_to_0 migrate_source=n1 migrate_target=n2
{history}
""").root
    graph = schedule(unpack_element(root, as_run=True), NOW).graph
    assert {each.actions[0].node_name for each in graph.synapses if each.actions[0].task == "stonith"} == fenced
