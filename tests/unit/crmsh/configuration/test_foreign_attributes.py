"""The tools find transient attributes that another program wrote to a CIB file with its own IDs."""

from pathlib import Path

import pytest

from cib.document import Document
from crmsh.tools import attrd_updater, crm_attribute

CIB = """<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/>
<nodes><node id="1" uname="n1"/></nodes><resources/><constraints/></configuration><status><node_state id="1" uname="n1">
<transient_attributes id="1"/><transient_attributes id="theirs"><instance_attributes id="set">
<nvpair id="pair" name="standby" value="on"/></instance_attributes></transient_attributes>
</node_state></status></cib>"""


@pytest.mark.parametrize(("words", "left"), [("-G", ["on"]), ("-D", []), ("-v off", ["off"])])
def test_foreign_attribute_can_be_read_deleted_and_changed(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, words: str, left: list[str]
) -> None:
    path = tmp_path / "cib.xml"
    path.write_text(CIB)
    monkeypatch.setenv("CIB_file", str(path))
    assert crm_attribute.main(["-N", "n1", "-l", "reboot", "-n", "standby", *words.split()]) == 0
    assert Document.from_bytes(path.read_bytes()).root.xpath("//nvpair[@name='standby']/@value") == left


@pytest.mark.parametrize("variable", ["CIB_file", "CIB_shadow"])
def test_attrd_updater_leaves_the_cluster_unchanged_if_a_cib_copy_is_selected(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    monkeypatch.setenv(variable, "trial")
    assert attrd_updater.main(["-n", "standby", "-U", "on"]) == 107
