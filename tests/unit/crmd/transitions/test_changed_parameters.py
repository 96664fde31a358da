"""The digests in the operation history determine whether a parameter change causes a restart or a reload."""

from pathlib import Path

import pytest

from cib.document import Document
from cib.property_requests import set_property
from cib.requests import Request
from cib.values.parameter_digests import digest_parameters
from crmd.messages import ApplyCib
from lrmd.messages import AgentName, AgentTraits, Finished, Operation, OperationStatus
from tests.drivers.simulator.scripted_cluster import Stage
from tests.pacemaker import PEER, needs_peer
from tests.unit.crmd.daemon.test_cib_view import Held
from tests.unit.crmd.stack import cib

TRAITS = AgentTraits(restart_parameters=("passwd", "config"), private_parameters=("passwd",))
VALUES = {"config": "/etc/a.conf", "level": "1", "passwd": "secret"}


def primitive(**values: str) -> str:
    pairs = "".join(f'<nvpair id="a-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
    return (
        '<primitive id="a" class="ocf" provider="pacekeeper" type="Dummy">'
        f'<instance_attributes id="a-ia">{pairs}</instance_attributes>'
        '<operations><op id="a-m" name="monitor" interval="10s" timeout="20s"/></operations></primitive>'
    )


def running(traits: AgentTraits | None) -> Stage:
    cluster = Stage("n1", "n2", cib=cib(primitive(**VALUES)))
    for machine in cluster.machines.values():
        machine.resources.traits = traits
    cluster.boot(*cluster.names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.settle()
    return cluster


def change(cluster: Stage, **values: str) -> list[str]:
    """Change parameters; the single operations that this leads to, in order."""
    before = len(cluster.trace)
    cluster.ask(
        cluster.acting_dc(), ApplyCib(1, (Request("modify", section="resources", xml=primitive(**values).encode()),))
    )
    cluster.run(200)
    cluster.settle()
    words = [line.split() for line in cluster.trace[before:] if " agent " in line]
    return [" ".join(line[line.index("agent") + 1 :]) for line in words]


def test_reloadable_parameter_causes_a_reload_and_reaches_the_monitor() -> None:
    cluster = running(TRAITS)
    assert change(cluster, **{**VALUES, "level": "2"}) == ["reload-agent a 0"]
    node = cluster.where("a")[0]
    executor = cluster.executor(node)
    table = executor._registry.table(None)  # noqa: SLF001
    assert [each.operation.parameters["level"] for each in table.resources[0].recurring] == ["2"]


def test_successive_changes_are_detected() -> None:
    cluster = running(TRAITS)
    for level in ("2", "3", "1"):
        assert change(cluster, **{**VALUES, "level": level}) == ["reload-agent a 0"]
    assert change(cluster, **{**VALUES, "level": "1", "config": "/etc/b.conf"}) == ["stop a 0", "start a 0"]
    assert change(cluster, **{**VALUES, "level": "5", "config": "/etc/b.conf"}) == ["reload-agent a 0"]


def test_non_reloadable_parameter_causes_a_restart() -> None:
    cluster = running(TRAITS)
    assert change(cluster, **{**VALUES, "passwd": "another"}) == ["stop a 0", "start a 0"]


@pytest.mark.parametrize("traits", [None, AgentTraits(None, ("passwd",))])
def test_resource_is_restarted_if_its_agent_cannot_reload(traits: AgentTraits | None) -> None:
    assert change(running(traits), **{**VALUES, "level": "2"}) == ["stop a 0", "start a 0"]


def test_failed_reload_is_a_failed_start_and_causes_failover() -> None:
    cluster = running(TRAITS)
    node = cluster.where("a")[0]
    cluster.results[node, "a", "reload-agent"] = (1, 10)
    assert change(cluster, **{**VALUES, "level": "2"}) == ["reload-agent a 0", "stop a 0", "start a 0"]
    assert cluster.where("a") != [node]
    controller = cluster.controller(cluster.acting_dc())
    assert b'name="fail-count-a#start_0" value="INFINITY"' in controller.document.to_bytes()


# the record itself


def recorded(
    traits: AgentTraits | None,
    action: str = "start",
    interval_ms: int = 0,
    status: OperationStatus = OperationStatus.DONE,
) -> dict[str, str]:
    world = Held(cib(primitive(**VALUES), nodes=("n1",)))
    agent = AgentName("ocf", "pacekeeper", "Dummy")
    meta = {"CRM_meta_timeout": "20000", "CRM_meta_name": action}
    operation = Operation("a", agent, action, interval_ms, 20_000, VALUES, meta, transition_key="1:1:0:u")
    result = Finished(0, 7, operation, None, 0, status, "", "", 5, 5, 1, 0, traits)
    world.write(world.view.member_joined("n1"))
    world.write(world.view.record_result("n1", result))
    return dict(world.document.root.xpath("//lrm_rsc_op")[0].attrib)


def test_start_records_full_restart_and_secure_digests() -> None:
    entry = recorded(TRAITS)
    assert entry["op-digest"] == digest_parameters(VALUES)
    assert entry["op-force-restart"] == "  passwd config  "
    assert entry["op-restart-digest"] == digest_parameters({"config": "/etc/a.conf", "passwd": "secret"})
    assert entry["op-secure-params"] == "  passwd  "
    assert entry["op-secure-digest"] == digest_parameters({"config": "/etc/a.conf", "level": "1"})


def test_recurring_operation_hashes_its_timeout_and_has_no_restart_digest() -> None:
    entry = recorded(TRAITS, "monitor", 10_000)
    assert "op-restart-digest" not in entry
    assert "op-force-restart" not in entry
    public = {"config": "/etc/a.conf", "level": "1", "CRM_meta_timeout": "20000"}
    assert entry["op-secure-digest"] == digest_parameters(public)


def test_fully_reloadable_agent_has_an_empty_restart_list() -> None:
    entry = recorded(AgentTraits((), ()))
    assert entry["op-force-restart"] == ""
    # the digest of no parameters at all, as every Pacemaker writes it
    assert entry["op-restart-digest"] == "f2317cad3d54cec5d7d7aa7d0bf35cf8"
    assert "op-secure-params" not in entry


def test_a_parameter_that_is_not_set_is_listed_and_not_hashed() -> None:
    entry = recorded(AgentTraits(("state", "config"), ()))
    assert entry["op-force-restart"] == "  state config  "
    assert entry["op-restart-digest"] == digest_parameters({"config": "/etc/a.conf"})


@pytest.mark.parametrize(
    ("status", "operation"), [(OperationStatus.DONE, "start"), (OperationStatus.TIMEOUT, "monitor")]
)
def test_reload_is_recorded_as_a_start(status: OperationStatus, operation: str) -> None:
    entry = recorded(TRAITS, "reload-agent", status=status)
    assert (entry["operation"], entry["operation_key"]) == (operation, f"a_{operation}_0")


@needs_peer
@pytest.mark.parametrize(
    ("name", "value", "outcome"), [("", "", ""), ("level", "2", "Reload"), ("config", "/etc/b.conf", "Restart")]
)
def test_pacemaker_interprets_the_digests_correctly(tmp_path: Path, name: str, value: str, outcome: str) -> None:
    controller = running(TRAITS)
    member = controller.controller(controller.acting_dc())
    document = Document.from_bytes(member.document.to_bytes())
    for pair in document.root.xpath(f"//primitive//nvpair[@name='{name}']"):
        pair.set("value", value)
    path = tmp_path / "cib.xml"
    path.write_bytes(PEER.convert(document.to_bytes()))
    done = PEER.run("crm_simulate", "-R", "-x", path, check=True)
    assert "Online: [ n1 n2 ]" in done.stdout
    actions = [line for line in done.stdout.splitlines() if line.strip().startswith("* Re")]
    assert [line.split()[1] for line in actions if " a " in line and "Resource action" not in line] == (
        [outcome] if outcome else []
    ), done.stdout


@pytest.mark.parametrize("code", [2, 4, 5, 6])
def test_corrected_parameter_recovers_a_resource_after_any_exit_code(code: int) -> None:
    """These codes keep it off a node, or off all, as long as the failure is on record."""
    cluster = Stage("n1", "n2", cib=cib(primitive(**VALUES)))
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (code, 20)
    cluster.boot(*cluster.names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.settle()
    assert cluster.where("a") == []

    cluster.results.clear()
    assert "start a 0" in change(cluster, **{**VALUES, "level": "2"})
    assert len(cluster.where("a")) == 1
    transitions = len(cluster.told("transition.begins"))
    cluster.ask("n1", ApplyCib(2, (set_property("cluster-delay", "70s"),)))
    cluster.run(200)
    cluster.settle()
    assert len(cluster.told("transition.begins")) == transitions, "no fail count is left to be cleared"
