"""Scheduler inputs saved by lab clusters are deduplicated and compared with Pacemaker."""

from __future__ import annotations

import bz2
from pathlib import Path
from uuid import UUID

import pytest
from lxml import etree

from cib.upgrade.to_schema_4 import upgrade_to_4
from tests.lab.kept_inputs import KeptInputs, compare
from tests.pacemaker import needs_peer
from tests.transcripts.pengine.clusters import build

HEALTHY = """
option stonith-enabled=false
node n1
primitive vip ocf:heartbeat:Dummy
history n1 vip start 0
"""


class LabOfFiles:
    """The nodes of a lab as far as they hold inputs."""

    def __init__(self, directory: Path) -> None:
        self.nodes: dict[str, LabOfFiles] = {"n1": self}
        self._directory = directory

    def file(self, path: str) -> Path:
        return self._directory / path.lstrip("/")


def document(text: str, **attributes: str) -> bytes:
    root, _ = build(text)
    for name, value in attributes.items():
        root.set(name, value)
    return etree.tostring(root)


def kept(tmp_path: Path, *documents: bytes) -> KeptInputs:
    directory = tmp_path / "var/lib/pacekeeper/pengine"
    directory.mkdir(parents=True)
    for number, content in enumerate(documents):
        (directory / f"pe-input-{number}.bz2").write_bytes(bz2.compress(content))
    inputs = KeptInputs(tmp_path / "kept")
    inputs.collect(LabOfFiles(tmp_path), "a test")
    return inputs


def test_inputs_differing_only_in_counters_and_times_are_duplicates(tmp_path: Path) -> None:
    later = HEALTHY.replace("vip start 0", "vip start 0 at=7 exec-time=9")
    other = HEALTHY.replace("vip start 0", "vip start 1")
    inputs = kept(tmp_path, document(HEALTHY), document(later, epoch="9"), document(other), b"torn")
    assert len(inputs.documents()) == 2
    assert {test for test, _ in inputs.documents()} == {"a test"}


@needs_peer
def test_requested_number_of_inputs_is_compared(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TZ", "UTC")
    inputs = kept(tmp_path, document(HEALTHY), document(HEALTHY + "node n2 standby=on\nstate n2 in_ccm=17 crmd=18"))
    assert compare(inputs, tmp_path, None) == (2, [])
    assert compare(inputs, tmp_path, 1) == (1, [])


@needs_peer
def test_inputs_with_a_newer_schema_are_also_compared(tmp_path: Path) -> None:
    database = '<primitive id="db" class="ocf" provider="pacemaker" type="Stateful"/>'
    root, _ = build(f'{HEALTHY}option crmd-transition-delay=1s\nxml resources <master id="ms">{database}</master>')
    upgrade_to_4(root)
    root.set("validate-with", "pacemaker-4.0")
    assert compare(kept(tmp_path, etree.tostring(root)), tmp_path, None) == (1, [])


@needs_peer
def test_inputs_are_compared_without_the_options_that_pacemaker_lacks(tmp_path: Path) -> None:
    meta = '<meta_attributes id="m"><nvpair id="p" name="preempt" value="false"/></meta_attributes>'
    database = f'<primitive id="db" class="ocf" provider="heartbeat" type="Dummy">{meta}</primitive>'
    apart = '<rsc_colocation id="apart" score="-INFINITY" rsc="vip" with-rsc="db"/>'
    inputs = kept(tmp_path, document(f"{HEALTHY}xml resources {database}\nxml constraints {apart}"))
    assert compare(inputs, tmp_path, None) == (1, [])


@needs_peer
def test_inputs_are_compared_without_migration_announcements(tmp_path: Path) -> None:
    announced = f"{HEALTHY}node n2\nhistory n2 vip monitor 7 migrate_source=n1 migrate_target=n2"
    assert compare(kept(tmp_path, document(announced)), tmp_path, None) == (1, [])


@needs_peer
def test_migration_that_was_undone_within_one_second_is_not_a_difference(tmp_path: Path) -> None:
    meta = '<meta_attributes id="m"><nvpair id="m-a" name="allow-migrate" value="true"/></meta_attributes>'
    root = etree.fromstring(
        document(f"""
option stonith-enabled=false
node n1
node n2
xml resources <primitive id="vm" class="ocf" provider="heartbeat" type="Dummy">{meta}</primitive>
xml constraints <rsc_location id="move" rsc="vm" node="n2" score="INFINITY"/>
history n1 vm migrate_to 0 migrate_source=n1 migrate_target=n2 id=vm_migrate_to_0 on_node=n1
history n1 vm start 0 on_node=n1
history n2 vm stop 0 on_node=n2
""")
    )
    assert root.xpath("//lrm_rsc_op/@operation") == ["migrate_to", "start", "stop"]
    for entry in root.iter("lrm_rsc_op"):
        key = f"1:{10 if entry.get('operation') == 'migrate_to' else 11}:0:{UUID(int=1)}"
        entry.attrib.update({"last-rc-change": "1000", "transition-key": key, "transition-magic": f"0:0;{key}"})
    assert compare(kept(tmp_path, etree.tostring(root)), tmp_path, None) == (1, [])
