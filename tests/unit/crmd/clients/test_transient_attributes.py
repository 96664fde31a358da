"""Transient attributes are cleared when their node restarts, regardless of their XML IDs and of how it rejoins."""

import pytest

from cib.configuration import node_id
from cib.requests import Request
from crmd.messages import ApplyCib, Done, Failed, UpdateAttribute
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, running_cluster

FOREIGN = (
    '<transient_attributes id="t"><instance_attributes id="i"><nvpair id="p" {}/></instance_attributes></transient_attributes>',  # noqa: E501
    '<transient_attributes><instance_attributes><nvpair {}/></instance_attributes></transient_attributes>',
    '<transient_attributes id="NODE"><instance_attributes id="status-NODE"><nvpair id="p" {}/></instance_attributes></transient_attributes>',  # noqa: E501
)  # fmt: skip


def written(node: str, form: str = FOREIGN[0], pair: str = 'name="standby" value="on"') -> Stage:
    cluster = running_cluster("n1", "n2", cib=cib())
    identity = node_id(cluster.controller("n1").document, node)
    xml = f'<node_state id="{identity}">{form.replace("NODE", identity).format(pair)}</node_state>'
    cluster.ask("n1", ApplyCib(1, (Request("modify", section="status", xml=xml.encode()),)))
    assert len(values(cluster)) == 1
    return cluster


def values(cluster: Stage) -> list[str]:
    cluster.run(100)
    cluster.settle()
    return cluster.controller("n1").document.root.xpath("//transient_attributes//nvpair/@value")


@pytest.mark.parametrize("form", FOREIGN)
@pytest.mark.parametrize("name", ["standby", "it's"])
@pytest.mark.parametrize(("value", "after"), [(None, []), ("7", ["7"]), ("value++", ["4"])])
def test_update_finds_an_attribute_written_by_another_program(
    form: str, name: str, value: str | None, after: list[str]
) -> None:
    cluster = written("n2", form, f'name="{name}" value="3"')
    cluster.ask("n1", UpdateAttribute(2, "n2", name, value, "reboot"))
    assert values(cluster) == after


@pytest.mark.parametrize("form", FOREIGN)
def test_attribute_is_cleared_when_the_node_restarts(form: str) -> None:
    cluster = written("n2", form)
    cluster.stop_node("n2")
    cluster.run_until(lambda: cluster.state("n1").members == ("n1",))
    cluster.settle()
    cluster.boot("n2")
    cluster.run(20)
    cluster.install("n1", "n2")
    assert values(cluster) == []


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_attribute_is_cleared_if_the_node_rejoins_before_its_loss_is_detected(node: str) -> None:
    cluster = written(node)
    cluster.power_cut(node)
    cluster.boot(node)
    cluster.run(20)
    cluster.install("n1", "n2", lost=(node,))
    assert values(cluster) == []


def test_attribute_is_cleared_if_the_controller_starts_late() -> None:
    cluster = written("n2")
    cluster.crash_and_view("n2", detect_ms=10)
    values(cluster)
    cluster.boot("n2")
    cluster.run(20)
    cluster.kill_controller("n2", restart_ms=100_000)
    cluster.install("n1", "n2")
    cluster.run(101_000)
    assert values(cluster) == []


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_attribute_survives_a_controller_restart(node: str) -> None:
    cluster = written(node)
    cluster.kill_controller(node)
    cluster.run(3000)
    assert values(cluster) == ["on"]


@pytest.mark.parametrize(
    ("value", "lifetime", "dampen_ms"),
    [("true", "reboot", 0), ("true", "reboot", 5000), (None, "reboot", 0), ("1", "forever", 0), (None, "forever", 0)],
)
def test_absent_node_gets_no_attribute(value: str | None, lifetime: str, dampen_ms: int) -> None:
    cluster = running_cluster("n1", "n2", cib=cib())
    cluster.ask("n1", UpdateAttribute(2, "n9", "terminate", value, lifetime, dampen_ms=dampen_ms))
    cluster.run(6000)
    assert [reply for _, _, reply in cluster.answers] == [Failed(2, 105, "node 'n9' is not known")]
    assert b'"n9"' not in cluster.controller("n1").document.to_bytes()


def test_node_lookup_is_case_insensitive() -> None:
    cluster = written("n2")
    cluster.ask("n1", UpdateAttribute(2, "N2", "standby", "off", "reboot"))
    assert values(cluster) == ["off"]


@pytest.mark.parametrize("value", ["new", None])
@pytest.mark.parametrize("delay_ms", [0, 1004])
def test_update_during_a_dc_change_is_not_reverted_by_the_join(value, delay_ms):
    cluster = running_cluster("n1", "n2", "n3", cib=cib())
    for node in ("n2", "n3"):
        cluster.ask(node, UpdateAttribute(1, node, "score", "old", "reboot"))
    assert values(cluster) == ["old", "old"]
    assert cluster.acting_dc() == "n1"
    cluster.crash_and_view("n1")
    cluster.run(delay_ms)
    for node in ("n2", "n3"):
        cluster.ask(node, UpdateAttribute(2, node, "score", value, "reboot"))
    cluster.run(5000)
    assert [reply for _, _, reply in cluster.answers[-2:]] == [Done(2), Done(2)]
    found = cluster.controller("n2").document.root.xpath("//nvpair[@name='score']/@value")
    assert found == ([value, value] if value else [])
