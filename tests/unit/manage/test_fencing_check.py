"""Configuration checks report nodes that cannot be fenced."""

from __future__ import annotations

import pytest

from cib.tree.xml import parse_xml
from manage.configuration.checks import agents_check
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.checks.verify import verify_cib
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.findings.health import FENCED, findings
from manage.health.findings.health_finding import RISK
from manage.resources.agents.metadata import parse_metadata
from manage.state.status.reader import read_status

CIB = """<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config>
<cluster_property_set id="o"><nvpair id="o1" name="stonith-enabled" value="{enabled}"/></cluster_property_set>
</crm_config><nodes><node id="1" uname="node1"/><node id="2" uname="Node2"/></nodes><resources>{devices}</resources>
<constraints/>{levels}</configuration><status/></cib>"""


def device(name: str, **parameters: str) -> str:
    pairs = "".join(f'<nvpair id="{name}-{n}" name="{n}" value="{value}"/>' for n, value in parameters.items())
    attributes = f'<instance_attributes id="{name}-i">{pairs}</instance_attributes>'
    return f'<primitive id="{name}" class="stonith" type="fence_lab">{attributes}</primitive>'


def level(target: str, devices: str) -> str:
    return f'<fencing-topology><fencing-level id="l" index="1" {target} devices="{devices}"/></fencing-topology>'


def cib(devices: str, levels: str = "", enabled: str = "true") -> bytes:
    return CIB.format(devices=devices, levels=levels, enabled=enabled).encode()


def told(devices: str, levels: str = "", enabled: str = "true") -> list[str]:
    return [report.sentence() for report in verify_cib(cib(devices, levels, enabled))]


BOTH = device("a", pcmk_host_list="NODE1 node2")


@pytest.mark.parametrize(
    ("devices", "levels"),
    [
        (BOTH, ""),
        (device("a"), ""),
        (device("a", pcmk_host_check="dynamic-list", pcmk_host_map="node1:x;other:y"), ""),
        (BOTH, level('target-pattern="^[Nn]ode[[:digit:]]$"', "a")),
        (BOTH, level('target="node2"', "a")),
    ],
)
def test_complete_fencing_has_no_findings(devices: str, levels: str) -> None:
    assert told(devices, levels) == []


def test_uncovered_node_and_unknown_target_are_reported() -> None:
    quoted = told(device("power", pcmk_host_list='"node1 node2"'.replace('"', "&quot;")))
    assert len(quoted) == 5, "one quote too many: two names that are none, a useless device, two nodes without one"
    (name, node) = told(device("power", pcmk_host_map="node1:1;node3:2"))
    assert "the device is configured to fence 'node3', but no node has this name" in name
    assert "node 'Node2': no fence device lists this node" in node


def test_unusable_levels_are_reported() -> None:
    (stopped,) = told(BOTH + device("b", pcmk_host_list="node1"), level('target="node2"', "a,b"))
    assert "each fencing level of this node includes a device that" in stopped
    (unused,) = told(BOTH, level('target-pattern="^web"', "a"))
    assert "no node name matches the POSIX extended regular expression '^web'" in unused
    (broken,) = told(BOTH, level('target-pattern="node[2"', "a"))
    assert "is not a valid POSIX extended regular expression: the '[' at character 5 is not closed" in broken


def test_disabled_fencing_has_no_findings() -> None:
    assert told(device("a", pcmk_host_list="nobody"), enabled="false") == []


def test_health_does_not_pass_fencing_with_an_unfenceable_node() -> None:
    data = cib(device("power", pcmk_host_list="node1"))
    found = findings(read_status(data), verify_cib(data), [])
    assert FENCED not in [finding.text for finding in found]
    assert any(finding.level == RISK and "no fence device lists this node" in finding.text for finding in found)


BOARD = ('<parameter name="plug" required="0"/>', '<action name="on" automatic="0"/><action name="status"/>')
OUTLETS = ('<parameter name="plug" required="1"/>', '<action name="status"/><action name="list"/>')
KEYS = (
    '<parameter name="plug" required="0"/>',
    '<action name="on" on_target="1" automatic="1"/><action name="status"/>',
)


@pytest.mark.parametrize(
    ("agent", "parameters", "warned"),
    [
        (BOARD, {}, ["fencing.anybody"]),
        (BOARD, {"plug": "1"}, ["fencing.anybody"]),
        (BOARD, {"pcmk_host_list": "node1"}, []),
        (OUTLETS, {}, []),
        (KEYS, {}, ["fencing.provides"]),
    ],
    ids=["no host list", "with a plug", "with its node", "fence_apc", "fence_mpath"],
)
def test_unknown_agent_that_resembles_a_bmc_gets_a_warning_without_a_host_list(
    agent: tuple[str, str], parameters: dict[str, str], warned: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """It answers `status` whatever node is asked for. The metadata is what Debian's agents declare."""
    declared = "<resource-agent><parameters>{}</parameters><actions>{}</actions></resource-agent>".format(*agent)
    monkeypatch.setattr(agents_check, "read_metadata", lambda *_: parse_metadata(declared.encode()))
    reports = check_agents(WorkingCopy(parse_xml(cib(device("board", **parameters)))), None, whole=True)
    assert [report.code for report in reports] == warned


def test_unfencing_device_is_not_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    declared = "<resource-agent><parameters>{}</parameters><actions>{}</actions></resource-agent>".format(*KEYS)
    monkeypatch.setattr(agents_check, "read_metadata", lambda *_: parse_metadata(declared.encode()))
    meta = '<meta_attributes id="m"><nvpair id="m1" name="provides" value="unfencing"/></meta_attributes></primitive>'
    provided = device("scsi").replace("</primitive>", meta)
    assert check_agents(WorkingCopy(parse_xml(cib(provided))), None, whole=True) == []


@pytest.mark.parametrize(
    ("agent", "levels", "warning"),
    [
        ("null", "", "reports success without fencing anything"),
        ("fence_heuristics_ping", "", "reports success without fencing anything"),
        ("fence_heuristics_ping", level('target-pattern="."', "odd,a"), ""),
        ("external/ssh", "", "relies on the node to reset itself"),
    ],
)
def test_device_that_does_not_fence_is_reported(agent: str, levels: str, warning: str) -> None:
    odd = device("odd", pcmk_host_list="node1 node2", hostlist="node1 node2:VM").replace("fence_lab", agent)
    reports = told(BOTH + odd, levels)
    assert len(reports) == bool(warning), reports
    assert warning in "".join(reports)


def test_names_that_a_heartbeat_plugin_cannot_match_are_reported() -> None:
    (report,) = told(device("host", hostlist="node1 Node2:VM").replace("fence_lab", "external/libvirt"))
    assert "receive node names in lower case" in report


def test_the_device_of_a_removed_node_is_not_offered_another_node() -> None:
    text = " ".join(told(BOTH + device("spare", pcmk_host_list="node3")))
    assert "did you mean" not in text
    assert "If its node was removed, run 'crm configure delete --force spare'" in text


def test_device_without_targets_is_reported() -> None:
    stranger = device("spare", pcmk_host_list="node7")
    assert any(
        line.startswith("primitive 'spare': the device cannot fence any node.") for line in told(BOTH + stranger)
    )
    both = '<fencing-topology><fencing-level id="l1" index="1" target="node1" devices="a"/>'
    both += '<fencing-level id="l2" index="1" target="node2" devices="a"/></fencing-topology>'
    (unused,) = told(BOTH + device("b", pcmk_host_list="node1"), both)
    assert (
        unused == "primitive 'b': the device is never used, because the fencing levels of node1 do not include it. "
        "Add it to a level: run 'crm configure edit fencing_topology'"
    )


def counting_on_watchdogs(nodes: int, devices: str = "", levels: str = "", value: str = "-1") -> list[str]:
    """What is said of a cluster of two or three nodes with fencing-watchdog-timeout."""
    document = cib(devices, levels).decode()
    option = f'<nvpair id="o2" name="fencing-watchdog-timeout" value="{value}"/></cluster_property_set>'
    document = document.replace("</cluster_property_set>", option)
    third = '<node id="3" uname="node3"/></nodes>' if nodes > 2 else "</nodes>"
    return [report.sentence() for report in verify_cib(document.replace("</nodes>", third).encode())]


def test_self_fencing_nodes_need_no_device() -> None:
    told = counting_on_watchdogs(3, device("power", pcmk_host_list="node1"))
    assert not [text for text in told if "no fence device lists this node" in text]
    named = device("watchdog", pcmk_host_list="node1 node2").replace("fence_lab", "fence_watchdog")
    (third,) = counting_on_watchdogs(3, named + device("power", pcmk_host_list="node1"))
    assert "node 'node3': no fence device lists this node" in third


def test_two_nodes_cannot_rely_on_watchdogs() -> None:
    (text,) = counting_on_watchdogs(2, BOTH)
    assert "no effect with fewer than three nodes" in text


KDUMP = device("k").replace("fence_lab", "fence_kdump")


def for_all(*levels: str) -> str:
    each = (f'<fencing-level id="l{n}" index="{n}" target-pattern="." devices="{x}"/>' for n, x in enumerate(levels, 1))
    return f"<fencing-topology>{''.join(each)}</fencing-topology>"


@pytest.mark.parametrize(
    ("devices", "levels", "is_late", "is_all"),
    [
        (BOTH + KDUMP, for_all("k", "a"), False, False),
        (KDUMP + BOTH, "", False, False),
        (BOTH + KDUMP, "", True, False),
        (BOTH + KDUMP, for_all("a", "k"), True, False),
        (BOTH + KDUMP, for_all("k,a"), True, True),
        (KDUMP, "", False, True),
        (KDUMP, for_all("k"), False, True),
    ],
)
def test_kdump_must_be_the_first_level_and_not_the_only_one(
    devices: str, levels: str, is_late: bool, is_all: bool
) -> None:
    said = told(devices, levels)
    assert sum("node1, Node2 would be reset while writing a crash dump" in each for each in said) == is_late
    assert sum("can be fenced only while it writes a crash dump" in each for each in said) == 2 * is_all
    assert len(said) == is_late + 2 * is_all
