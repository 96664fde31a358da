"""A corosync.conf is generated for programs that read it, but never replaces a real Corosync configuration."""

from __future__ import annotations

from pathlib import Path

import pytest

from cib.document import Document
from crmd.corosync_conf import FILE, PLACED, restore_original, text_of, write
from tests.unit.console.clusters import WELL

TEXT = text_of(Document.from_bytes(WELL.encode()), 3000)
DEBIANS = (
    "totem {\n\tcluster_name: debian\n}\nnodelist {\n\tnode {\n\t\tname: node1\n\t\tring0_addr: 127.0.0.1\n\t}\n}\n"
)
REAL = DEBIANS.replace("127.0.0.1", "192.0.2.1")
BY_MULTICAST = "totem {\n\tinterface {\n\t\tbindnetaddr: 192.0.2.0\n\t\tmcastaddr: 239.255.1.1\n\t}\n}\n"


@pytest.fixture
def file(tmp_path: Path) -> Path:
    """On a machine that is a node of ours."""
    mark, file = (tmp_path / path.relative_to("/") for path in (PLACED, FILE))
    mark.parent.mkdir(parents=True)
    mark.touch()
    file.parent.mkdir(parents=True)
    return file


def test_generated_file_has_cluster_name_nodes_and_ids() -> None:
    lines = [line.strip() for line in TEXT.splitlines()]
    assert "cluster_name: shop" in lines
    assert [line for line in lines if line.startswith(("name:", "nodeid:"))] == [
        "name: n1", "nodeid: 1", "name: n2", "nodeid: 2",
    ]  # fmt: skip


@pytest.mark.parametrize("before", ["", DEBIANS])
def test_file_without_other_nodes_is_backed_up_and_restored(tmp_path: Path, file: Path, before: str) -> None:
    if before:
        file.write_text(before)
    for text in (TEXT, TEXT.replace("shop", "other")):
        write(tmp_path, text)
        assert file.read_text() == text
    restore_original(tmp_path)
    assert (file.read_text() if file.exists() else "") == before
    assert sorted(file.parent.iterdir()) == ([file] if before else [])


@pytest.mark.parametrize("real", [REAL, BY_MULTICAST, "totem {\n\tversion: 2\n}\n"])
def test_real_corosync_configuration_is_preserved(tmp_path: Path, file: Path, real: str) -> None:
    file.write_text(real)
    write(tmp_path, TEXT)
    restore_original(tmp_path)
    assert file.read_text() == real


def test_file_is_preserved_on_a_machine_that_is_not_a_node(tmp_path: Path, file: Path) -> None:
    file.write_text(DEBIANS)
    (tmp_path / PLACED.relative_to("/")).unlink()
    write(tmp_path, TEXT)
    assert file.read_text() == DEBIANS
