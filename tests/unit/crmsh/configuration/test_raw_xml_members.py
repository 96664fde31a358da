"""Objects that `show` prints as XML can be edited and loaded without losing a change."""

from pathlib import Path

import pytest

from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

MULTILINE = 'description="one&#10;two"'
GROUP = (
    '<resources><group id="g" {group}><primitive id="ga" class="ocf" provider="pacekeeper" type="Dummy">'
    '<instance_attributes id="a"><nvpair id="a-fake" name="fake" value="old"/></instance_attributes></primitive>'
    '<primitive id="gb" class="ocf" provider="pacekeeper" type="Dummy" {member}/></group>'
)


def exported(directory: Path, document: str) -> tuple[Path, Path]:
    cib, export = directory / "cib.xml", directory / "export.crm"
    cib.write_text(document)
    run(cib, f"configure save {export}")
    return cib, export


@pytest.mark.parametrize("method", ["update", "replace"])
def test_member_in_xml_does_not_hide_the_edit_of_its_neighbour(tmp_path: Path, method: str) -> None:
    cib, export = exported(tmp_path, TWO_NODES.replace("<resources>", GROUP.format(group="", member=MULTILINE)))
    export.write_text(export.read_text().replace("fake=old", "fake=new"))
    ran = run(cib, f"configure load {method} {export}", force=True)
    assert 'value="new"' in ran.cib
    assert "group g ga gb" in run(cib, "configure show g").out


def test_edit_of_one_of_two_copies_is_rejected(tmp_path: Path) -> None:
    cib, export = exported(tmp_path, TWO_NODES.replace("<resources>", GROUP.format(group=MULTILINE, member="")))
    assert "differs" not in run(cib, f"configure load update {export}").err
    export.write_text(export.read_text().replace("fake=old", "fake=new"))
    assert "'ga' differs from its copy in the XML" in run(cib, f"configure load update {export}").err


def test_two_copies_in_xml_must_have_the_same_spaces_in_their_values(tmp_path: Path) -> None:
    cib, export = exported(tmp_path, TWO_NODES.replace("<resources>", GROUP.format(group=MULTILINE, member=MULTILINE)))
    assert "differs" not in run(cib, f"configure load update {export}").err
    export.write_text(export.read_text().replace("one&#10;two", "one &#10;two", 1))
    assert "'gb' differs from its copy in the XML" in run(cib, f"configure load update {export}").err


def test_apply_accepts_a_saved_node_in_xml(tmp_path: Path) -> None:
    cib, export = exported(tmp_path, TWO_NODES.replace('<node id="beta"', f'<node {MULTILINE} id="beta"'))
    assert "xml <node" in export.read_text()
    assert not run(cib, f"configure apply --check {export}").failed
