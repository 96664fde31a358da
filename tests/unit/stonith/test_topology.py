"""A target counts as down only when every device of one of its levels has confirmed it, however names are spelled."""

from __future__ import annotations

import re

import pytest

from cib.document import Document
from crmd.recorded.fencer_adapter import devices_of
from ipc.log.record import Note
from stonith.device import Device, TopologyLevel
from stonith.events import AgentRan, DevicesChanged, FencerMembers
from stonith.topology import levels_for
from tests.unit.stonith.bench import METADATA, WALL, Bench, static

CIB = """<cib><configuration><nodes><node id="1" uname="n1"/><node id="2" uname="n2"><instance_attributes id="a">
<nvpair id="r" name="rack" value="7"/></instance_attributes></node></nodes><resources>{devices}</resources>
<fencing-topology><fencing-level id="l" index="{index}" devices="a, b" {target}/></fencing-topology></configuration>
<status/></cib>"""
DEVICE = """<primitive id="{0}" class="stonith" type="fence_lab"><instance_attributes id="{0}-i">
<nvpair id="{0}-h" name="pcmk_host_map" value="n2:1;n3:2"/></instance_attributes></primitive>"""


def steps(target: str, index: str = "1", victim: str = "n2") -> list[str]:
    """What is done to switch off a node of this configuration, where every agent says that it has."""
    devices = DEVICE.format("a") + DEVICE.format("b")
    document = Document.from_bytes(CIB.format(devices=devices, target=target, index=index).encode())
    event = devices_of(document, concurrent=True)
    bench = Bench()
    bench.configure(*event.devices, levels=event.levels)
    bench.ask("off", victim)
    found = []
    while bench.runs():
        found.append(f"{bench.run().action} {bench.run().device}")
        bench.answer(0)
    return found


@pytest.mark.parametrize(
    "target",
    [
        'target="n2"',
        'target="N2"',
        'target-pattern="n2"',
        'target-pattern="^n[[:digit:]]$"',
        'target-pattern="\\&lt;n2\\&gt;"',
        'target-attribute="rack" target-value="7"',
    ],
)
def test_both_power_supplies_are_switched_off_however_the_level_names_the_node(target: str) -> None:
    assert steps(target) == ["off a", "off b"]


def test_level_matches_nodes_that_are_not_yet_configured() -> None:
    for target in ('target="n3"', 'target-pattern="^n"'):
        assert steps(target, victim="n3") == ["off a", "off b"]


def test_a_level_without_a_usable_index_still_needs_all_its_devices() -> None:
    assert steps('target="n2"', index="first") == ["off a", "off b"]


def test_levels_that_name_a_node_take_precedence() -> None:
    named, by_pattern, by_attribute = (
        TopologyLevel("N2", 2, ("a", "b")),
        TopologyLevel("^n", 1, ("c",), "pattern"),
        TopologyLevel("n3", 2, ("d",), "attribute"),
    )
    levels = (named, by_attribute, by_pattern)
    assert levels_for("n2", levels) == [named]
    assert levels_for("n3", levels) == [by_pattern, by_attribute]
    assert levels_for("m1", levels) is None


def test_invalid_pattern_blocks_single_device_fencing_with_a_reason() -> None:
    broken = TopologyLevel("n[2", 1, ("a", "b"), "pattern")
    bench = Bench()
    bench.give(FencerMembers(("n1",)))
    bench.give(DevicesChanged((static("a"), static("b")), (broken,)))
    reason = r"target-pattern 'n\[2' of fencing level 1 \(a,b\) is invalid.*is not closed"
    assert [note.level for note in bench.out if isinstance(note, Note) and re.search(reason, note.text)] == ["error"]
    bench.give(AgentRan(bench.run().run, 0, METADATA, "", WALL))
    bench.ask("off")
    assert not bench.runs()
    (done,) = bench.done()
    assert not done.ok
    assert re.search(reason, done.reason)


def test_invalid_pattern_does_not_block_nodes_with_their_own_levels() -> None:
    own = TopologyLevel("n2", 1, ("a",))
    assert levels_for("n2", (TopologyLevel("n[2", 1, ("a", "b"), "pattern"), own)) == [own]


@pytest.mark.parametrize(
    "parameters",
    [
        {"pcmk_host_list": "N1 N2"},
        {"pcmk_host_map": "N2:7"},
        {"pcmk_host_list": "N2", "pcmk_host_check": "Static-List"},
    ],
)
def test_device_host_matching_is_case_insensitive(parameters: dict[str, str]) -> None:
    bench = Bench()
    bench.configure(Device("a", "fence_lab", parameters))
    bench.ask("off")
    assert bench.run().parameters["port"] == ("7" if "pcmk_host_map" in parameters else "n2")


def test_the_agent_gets_the_name_as_its_device_lists_it() -> None:
    bench = Bench()
    bench.configure(Device("virt", "fence_lab", {}))
    bench.ask("off")
    bench.answer(0, "Node-1,on\nN2,on\n")
    assert bench.run().parameters["port"] == "N2"


def test_a_node_does_not_fence_itself_under_another_spelling() -> None:
    bench = Bench()
    bench.configure(static("a", "n1 n2"))
    bench.ask("off", "N1")
    assert not bench.runs()
    assert bench.sent()[-1].to == ("n2",)


def test_per_node_delay_is_case_insensitive() -> None:
    assert static("a", pcmk_delay_base="n1:1s;N2:5s").delay_base_ms("n2") == 5000
