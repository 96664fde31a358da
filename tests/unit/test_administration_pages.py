"""Runs the manual's fencing, maintenance and migration examples that need only a CIB file."""

import os
import subprocess
import sys
from pathlib import Path

import pytest
from lxml import etree

from tests.manual import Block, block

CIB = """\
<cib validate-with="pacemaker-3.7" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes>
<node id="1" uname="n1"><instance_attributes id="pacekeeper-holds-1"/><instance_attributes id="own"/></node>
<node id="2" uname="n2"/><node id="3" uname="n3"/>
</nodes><resources/><constraints/></configuration><status/></cib>
"""


def run(directory: Path, *examples: Block) -> etree._ElementTree:
    """Run the blocks in a shell on a new CIB file, and return the resulting CIB."""
    file = directory / "cib.xml"
    file.write_text(CIB)
    path = f"{Path(sys.executable).parent}:{os.environ['PATH']}"
    environment = {**os.environ, "PATH": path, "CIB_file": str(file), "HOME": str(directory)}
    for example in examples:
        command = ["bash", "-ec", example.text]
        subprocess.run(command, cwd=directory, env=environment, stdin=subprocess.DEVNULL, check=True)
    return etree.parse(file)


@pytest.mark.skipif(not Path("/usr/sbin/fence_kdump").exists(), reason="needs fence-agents")
def test_kdump_becomes_the_level_before_a_storage_device(tmp_path: Path) -> None:
    storage = block("fencing.md", "## Storage fencing")
    devices = [storage.replacing({"n1": f"n{number}", "key=1": f"key={number}"}) for number in (1, 2, 3)]
    cib = run(tmp_path, *devices, block("fencing.md", "## Preserving crash dumps"))
    assert cib.xpath("//fencing-level[@target='n1']/@devices") == ["kdump", "scsi-n1"]


def test_watchdog_fencing_is_restricted_to_listed_nodes(tmp_path: Path) -> None:
    cib = run(tmp_path, block("sbd.md", "To restrict watchdog fencing"))
    assert cib.xpath("//primitive[@type='fence_watchdog']//@value") == ["n1 n2"]


def test_left_running_can_be_set_by_hand(tmp_path: Path) -> None:
    cib = run(tmp_path, block("maintenance.md", "If a node cannot rejoin yet"))
    assert cib.xpath("//node[@uname='n3']//nvpair[@name='left-running']/@value") == ["vip,db=promoted"]


def test_rollback_cleanup_removes_only_the_migration_attributes(tmp_path: Path) -> None:
    cib = run(tmp_path, block("from-pacemaker.md", "clear the node maintenance settings"))
    assert cib.xpath("//node/instance_attributes/@id") == ["own"]


def test_cman_import_changes_the_cib_only_without_dry_run(tmp_path: Path) -> None:
    (tmp_path / "cluster.conf").write_text(block("from-cman.md", "## Example").text)
    shop = '<group name="service:shop" state_str="started" owner="n1.example.org"/>'
    (tmp_path / "clustat.xml").write_text(f"<clustat><groups>{shop}</groups></clustat>")
    assert run(tmp_path, block("from-cman.md", "Then preview the import")).xpath("//group") == []
    assert run(tmp_path, block("from-cman.md", "as soon as you confirm")).xpath("//group/@id") == ["shop"]


@pytest.mark.slow
def test_the_registration_example_leaves_nothing_behind(tmp_path: Path) -> None:
    cib = run(tmp_path, block("fencing.md", "### Registering devices and levels"))
    assert (cib.xpath("/cib/@epoch"), cib.xpath("//primitive | //fencing-topology")) == (["5"], [])
