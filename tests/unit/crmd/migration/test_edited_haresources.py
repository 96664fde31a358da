"""An edit of haresources is imported after all nodes have restarted, or else it is reported."""

import asyncio
import os
from pathlib import Path

import pytest
from msgspec.structs import replace

from cib.operations import apply_requests
from cib.requests import Request
from cib.schema import validate
from cib.typed_views.empty_cib import empty_document
from crmd.classic_import.import_record import address_labels
from crmd.classic_import.importer import HaresourcesImporter
from crmd.classic_import.unapplied_edit import unapplied_edit
from crmd.messages import CibApplied, Done, UpdateAttribute
from ipc.files.node_directories import NodeDirectories
from tests.unit.crmd.migration.test_importer import DC, HA_CF, configured

FIRST = "n1 10.0.0.9/24/eth0\nn2 10.0.0.8/24/eth0\n"
SECOND = "n1 10.0.0.7/24/eth0 10.0.0.9/24/eth0\n"
MAINTENANCE = b"""<cluster_property_set id="m"><nvpair id="mm" name="maintenance-mode" value="true"/>
</cluster_property_set>"""


class Pair:
    """Two importers that share a CIB. The DC is n1."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.document = empty_document()
        self.importers = {}
        self.asked = []
        self.edit(FIRST)
        self.restart("n1", "n2")

    def directories(self, node):
        return NodeDirectories(*[self.root / node] * 4)

    def edit(self, text, nodes=("n1", "n2")):
        for node in nodes:
            self.directories(node).cib.mkdir(parents=True, exist_ok=True)
            (self.root / node / "ha.cf").write_text(HA_CF + "stonith_host * external/ipmi n2 192.0.2.1 a b lan\n")
            (self.root / node / "haresources").write_text(text)

    def restart(self, *nodes):
        for node in nodes:
            self.importers[node] = HaresourcesImporter(
                self.directories(node), node, ("n1", "n2"), self.asked.append, lambda note: None
            )
        self.settle()

    def apply(self, *requests):
        apply_requests(self.document, requests, validator=validate)

    def settle(self, members=("n1", "n2"), dc="n1"):
        for node in ("n1", "n2") * 3:
            state = replace(DC, node=node, dc=dc, members=members, cib_version=tuple(self.document.version))
            if self.importers[node].is_due(state, self.document):
                asyncio.run(self.importers[node].run(lambda state=state: (state, self.document)))
            while self.asked:
                self.importers[node].on_reply(self.answer(self.asked.pop(0)))

    def answer(self, request):
        if not isinstance(request, UpdateAttribute):
            self.apply(*request.requests)
            return CibApplied(request.id, tuple(self.document.version), 1, 1)
        number = request.node[1]
        pair = f'<nvpair id="e{number}" name="{request.name}" value="{request.value}"/>' if request.value else ""
        xml = f"""<node_state id="{number}" uname="{request.node}"><transient_attributes id="{number}">
            <instance_attributes id="status-{number}">{pair}</instance_attributes>
            </transient_attributes></node_state>"""
        self.apply(
            Request("delete", xpath=f"//node_state[@id='{number}']"), Request("create", "status", xml=xml.encode())
        )
        return Done(request.id)

    @property
    def addresses(self):
        return address_labels(self.document)

    def report(self):
        (self.directories("n1").cib / "cib.xml").write_bytes(self.document.to_disk_bytes())
        return unapplied_edit(self.directories("n1"))


@pytest.fixture
def pair(tmp_path):
    made = Pair(tmp_path)
    assert (made.addresses, made.report()) == ({"10.0.0.9": "0", "10.0.0.8": "1"}, "")
    return made


def test_an_edit_is_imported_when_the_last_node_has_restarted(pair):
    pair.edit(SECOND)
    pair.restart("n2")
    assert "10.0.0.7" not in pair.addresses
    assert "when every node has been restarted" in pair.report()
    pair.restart("n1")
    assert (pair.addresses, pair.report()) == ({"10.0.0.9": "0", "10.0.0.7": "2"}, "")
    text = pair.document.to_bytes()
    assert (b'class="stonith"' in text, b"group_n2" in text, b"haresources-edited" in text) == (True, False, False)
    pair.edit(FIRST)
    pair.restart("n1", "n2")
    assert pair.addresses.keys() == {"10.0.0.9", "10.0.0.8"}


@pytest.mark.parametrize(
    ("on_n1", "on_n2"),
    [
        (SECOND, FIRST),
        (FIRST, SECOND),
        (SECOND, "n1 10.0.0.6\n"),
        ("", ""),
        ("n3 10.0.0.7\n",) * 2,
        (f"# {SECOND}{FIRST}",) * 2,
    ],
)
def test_files_that_differ_or_are_empty_invalid_or_equivalent_change_nothing(pair, on_n1, on_n2):
    before = pair.document.version.epoch
    pair.edit(on_n1, ["n1"])
    pair.edit(on_n2, ["n2"])
    pair.restart("n1", "n2")
    assert pair.document.version.epoch == before


def test_maintenance_mode_and_a_missing_node_postpone_the_import(pair):
    pair.apply(Request("create", "crm_config", xml=MAINTENANCE))
    pair.edit(SECOND)
    pair.restart("n1", "n2")
    pair.apply(Request("delete", xpath="//*[@id='m']"))
    pair.settle(members=("n1",))
    assert "10.0.0.7" not in pair.addresses
    pair.settle()
    assert "10.0.0.7" in pair.addresses


def test_a_changed_cib_is_kept_even_after_the_change_is_undone(pair):
    configured(pair.document)
    pair.edit(SECOND)
    pair.restart("n1", "n2")
    assert "were changed too. Make the same change with 'crm configure edit'" in pair.report()
    pair.apply(Request("delete", xpath="//primitive[@id='a']"))
    pair.settle()
    assert "10.0.0.7" not in pair.addresses


def test_restoring_the_earlier_configuration_does_not_repeat_the_import(pair):
    earlier = pair.document.copy()
    pair.edit(SECOND)
    pair.restart("n1", "n2")
    pair.document = earlier
    pair.settle(dc="n2")
    assert "10.0.0.7" not in pair.addresses


def test_changes_in_the_cib_alone_are_not_reported(pair):
    pair.apply(Request("delete", xpath="//nvpair[@name='nic']", multiple=True))
    assert pair.report() == ""


@pytest.mark.parametrize(
    ("text", "is_newer", "is_reported"), [(SECOND, True, True), (SECOND, False, False), (FIRST, True, False)]
)
def test_an_edit_after_an_import_by_an_earlier_version_is_only_reported(pair, text, is_newer, is_reported):
    pair.apply(Request("delete", xpath="//nvpair[@name='haresources-digest' or @name='iflabel']", multiple=True))
    pair.edit(text)
    (pair.directories("n1").cib / "cib-1.raw").touch()
    os.utime(pair.directories("n1").cib / "cib-1.raw", (2000, 2000))
    os.utime(pair.root / "n1/haresources", (3000, 3000) if is_newer else (1000, 1000))
    before = pair.document.version.epoch
    pair.restart("n1", "n2")
    assert (pair.document.version.epoch, "did not import it" in pair.report()) == (before, is_reported)


def test_a_move_neither_prevents_the_import_nor_outlives_its_group(pair):
    for group in ("group_n1", "group_n2"):
        move = f'<rsc_location id="cli-prefer-{group}" rsc="{group}" node="n2" score="INFINITY"/>'
        pair.apply(Request("create", "constraints", xml=move.encode()))
    pair.edit(SECOND)
    pair.restart("n1", "n2")
    text = pair.document.to_bytes()
    assert ("10.0.0.7" in pair.addresses, b"cli-prefer-group_n1" in text, b"group_n2" in text) == (True, True, False)
