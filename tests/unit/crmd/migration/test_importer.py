"""The conditions under which haresources is imported into the CIB."""

import asyncio
from collections.abc import Callable
from pathlib import Path

import pytest
from msgspec.structs import replace

from cib.document import Document
from cib.operations import apply_requests
from cib.requests import Request
from cib.typed_views.empty_cib import empty_document
from crmd.classic_import.importer import HaresourcesImporter
from crmd.messages import ApplyCib, CibApplied, ClusterState, Failed
from ipc.files.node_directories import NodeDirectories
from ipc.log.record import Note

HA_CF = "auto_failback on\nnode n1 n2\nucast lo 127.0.0.1\n"
DC = ClusterState(0, "n1", "n1", "S_POLICY_ENGINE", 1, ("n1",), True, "alone", False, (0, 0, 0))


class Node:
    """A node with a haresources, and what the import asked for and said."""

    def __init__(self, directory: Path) -> None:
        self.asked: list[ApplyCib] = []
        self.notes: list[Note] = []
        self.document = empty_document()
        directories = NodeDirectories(directory, directory, directory, directory)
        self.it = HaresourcesImporter(directories, "n1", ("n1", "n2"), self.asked.append, self.notes.append)

    def state(self, state: ClusterState, after: Callable[[Document], None] = lambda _document: None) -> None:
        """The controller's state is this one, and `after` happens while the files are read."""
        if self.it.is_due(state, self.document):
            after(self.document)
            asyncio.run(self.it.run(lambda: (state, self.document)))


@pytest.fixture
def node(tmp_path: Path) -> Node:
    (tmp_path / "haresources").write_text("n1 10.0.0.9/24/eth0\n")
    (tmp_path / "ha.cf").write_text(HA_CF)
    return Node(tmp_path)


def test_the_dc_of_an_untouched_cluster_imports_once(node: Node) -> None:
    node.state(DC)
    node.state(DC)
    (request,) = node.asked
    assert request.force
    apply_requests(node.document, request.requests)
    assert node.document.version.epoch == 1
    node.it.on_reply(CibApplied(1, (0, 1, 0), 1, 1))
    assert [note.event for note in node.notes] == ["import.warning", "import.done"]


@pytest.mark.parametrize(
    "state",
    [replace(DC, dc=""), replace(DC, dc="n2"), replace(DC, quorate=False)],
)
def test_only_the_dc_imports(node: Node, state: ClusterState) -> None:
    node.state(state)
    assert not node.asked


def configured(document: Document) -> None:
    document_with = b'<resources><primitive id="a" class="ocf" provider="heartbeat" type="Dummy"/></resources>'
    apply_requests(document, [Request("modify", section="resources", xml=document_with)])


def emptied_after_an_import(document: Document) -> None:
    mark = (
        b'<crm_config><cluster_property_set id="cib-bootstrap-options">'
        b'<nvpair id="m" name="haresources-imported" value="true"/></cluster_property_set></crm_config>'
    )
    apply_requests(document, [Request("modify", section="crm_config", xml=mark)])


@pytest.mark.parametrize("touch", [configured, emptied_after_an_import])
def test_a_cib_that_has_or_had_content_is_left_alone(node: Node, touch: Callable[[Document], None]) -> None:
    touch(node.document)
    node.state(DC)
    assert not node.asked


def test_concurrent_configuration_takes_precedence_over_the_import(node: Node) -> None:
    node.state(DC, after=configured)
    assert not node.asked


def test_a_node_without_ha_cf_imports_nothing_and_needs_none_without_haresources(node: Node, tmp_path: Path) -> None:
    (tmp_path / "ha.cf").unlink()
    (tmp_path / "haresources").unlink()
    node.state(DC)
    assert not node.asked
    assert not node.notes


def test_rejected_import_is_logged_and_retried(node: Node) -> None:
    node.state(DC)
    node.it.on_reply(Failed(1, 106, "no quorum", ("n2 is offline",)))
    assert node.notes[-1].event == "import.failed"
    assert node.notes[-1].text.endswith("no quorum; n2 is offline")
    node.state(DC)
    assert len(node.asked) == 2


def test_haresources_errors_are_logged_per_line_and_prevent_the_import(node: Node, tmp_path: Path) -> None:
    (tmp_path / "haresources").write_text("n1 Filesystem::x\nn7 web\n")
    node.state(DC)
    assert not node.asked
    assert [note.event for note in node.notes] == ["import.refused", "import.refused"]
