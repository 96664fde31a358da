"""Only its next generation or an explicit discard changes a replication record."""

import pytest

from cib.document import Document
from cib.editing.replication_records import discard_record, keep_records, record_sets, stored_records
from cib.errors import AccessDeniedError, NotFoundError
from cib.operations import Request, apply_requests
from cib.patches.diff import compare
from cib.patches.patch import Patch
from cib.replication.events import Persist
from cib.replication.version_history import extend
from cib.schema import validate
from cib.store import Store
from cib.tree.xml import serialise

PAIR = "/cib/configuration/crm_config/*/nvpair[@name='db_REPL_INFO']"


def text(generation):
    return f"generation={generation} primary=a holders=a:x floor=1:0/10 system=7"


def pair(generation, resource="db"):
    return f'<nvpair id="{resource}-record" name="{resource}_REPL_INFO" value="{text(generation)}"/>'


def record_set(generation, resource="db"):
    return (
        f'<cluster_property_set id="{resource}-replication-record">{pair(generation, resource)}</cluster_property_set>'
    )


def cib(records="", setting="old", epoch=1):
    return Document.from_bytes(
        f'<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="{epoch}" num_updates="0"><configuration>'
        f'<crm_config>{records}<cluster_property_set id="options"><nvpair id="o" name="setting" value="{setting}"/>'
        "</cluster_property_set></crm_config><nodes/><resources/><constraints/></configuration><status/></cib>".encode()
    )


def texts(document):
    return {name: each.text for name, each in stored_records(document.section("crm_config")).items()}


def patch(source, target):
    return Request("patch", xml=Patch(changes=compare(source.root, target.root)).to_xml())


def section(op, name):
    return lambda _, target: Request(op, section=name, xml=serialise(target.section(name)))


WRITES = {
    "patch": patch,
    "replace": section("replace", "cib"),
    "replace configuration": section("replace", "configuration"),
    "replace crm_config": section("replace", "crm_config"),
    "replace by XPath": lambda _, target: Request("replace", xpath="/cib", xml=serialise(target.root)),
    "modify": section("modify", "crm_config"),
}


@pytest.mark.parametrize("write", WRITES)
@pytest.mark.parametrize("current", ["", record_set(9)], ids=["absent", "present"])
@pytest.mark.parametrize(
    "offered", ["", record_set(4), record_set(20), record_set(4, "renamed")], ids=["none", "old", "foreign", "renamed"]
)
def test_another_configuration_is_stored_without_its_records(write, current, offered):
    document = cib(current)
    replica, expected = document.copy(), texts(document)
    applied = apply_requests(document, [WRITES[write](document, cib(offered, "new"))], validator=validate)
    replica.apply(applied.patch)
    assert texts(document) == texts(replica) == expected
    assert b'value="new"' in replica.to_bytes()


@pytest.mark.parametrize("offered", ["", record_set(4), record_set(10)])
def test_a_replacement_that_differs_only_in_the_record_succeeds_without_effect(offered):
    document = cib(record_set(9))
    apply_requests(document, [Request("replace", xml=cib(offered).to_bytes())])
    assert texts(document) == {"db": text(9)}


def test_erase_keeps_the_record():
    document = cib(record_set(9))
    apply_requests(document, [Request("erase")], validator=validate)
    assert texts(document) == {"db": text(9)}
    assert b"setting" not in document.to_bytes()


@pytest.mark.parametrize(
    "request_",
    [
        Request("replace", xpath=PAIR, xml=pair(4).encode()),
        Request("modify", section="crm_config", xml=record_set(1).encode(), allow_create=True),
        Request("create", section="crm_config", xml=record_set(4, "other").encode()),
        Request("delete", xpath=PAIR),
        Request("delete", xpath=f"{PAIR}/.."),
    ],
)
def test_an_edit_of_only_the_record_is_rejected(request_):
    document = cib(record_set(9))
    with pytest.raises(AccessDeniedError, match="the cluster maintains it"):
        apply_requests(document, [request_])
    assert document.to_bytes() == cib(record_set(9)).to_bytes()


def test_the_agent_creates_swaps_and_renames_its_record():
    """Release 1.2 sends the first two requests too."""
    document = cib()
    swap = Request("replace", xpath=f"{PAIR}[@value='{text(1)}']", xml=pair(2).encode())
    apply_requests(document, [Request("modify", "crm_config", xml=record_set(1).encode(), allow_create=True), swap])
    assert texts(document) == {"db": text(2)}
    with pytest.raises(NotFoundError):
        apply_requests(document, [swap])
    apply_requests(document, [Request("replace", xpath=f"{PAIR}/..", xml=record_set(3, "orders").encode())])
    assert texts(document) == {"orders": text(3)}


def test_a_patch_stores_a_forced_promotion_together_with_other_changes():
    document = cib(record_set(9))
    apply_requests(document, [patch(document, cib(record_set(10), "new"))])
    assert texts(document) == {"db": text(10)}


@pytest.mark.parametrize("setting", ["old", "new"])
def test_a_discard_deletes_the_record(setting):
    document, edited = cib(record_set(9)), cib(record_set(9), setting)
    discard_record(edited, *record_sets(edited.section("configuration")))
    assert keep_records(edited, document.root) == []
    apply_requests(document, [patch(document, edited)])
    assert document.to_bytes() == cib("", setting, epoch=2).to_bytes()


@pytest.mark.parametrize(("offered", "warnings"), [("", 0), (record_set(4), 1)])
def test_a_preview_has_the_records_that_the_controller_keeps(offered, warnings):
    edited = cib(offered)
    assert len(keep_records(edited, cib(record_set(9)).root)) == warnings
    assert texts(edited) == {"db": text(9)}


@pytest.fixture
def directory(tmp_path):
    """A node's CIB directory after the generations 7, 8 and 9, whose epochs have the same numbers."""
    store = Store.open(tmp_path, validate)
    point = store.point
    for number in (7, 8, 9):
        document = cib(record_set(number), epoch=number)
        point = extend(point, document.version, document.configuration_digest(), point.members)
        store.perform(Persist(number, document.to_compact_disk_bytes(), point))
    return tmp_path


@pytest.mark.parametrize("offered", ["", record_set(4)])
def test_an_edit_of_cib_xml_on_a_stopped_node_keeps_the_record(directory, offered):
    (directory / "cib.xml").write_bytes(cib(offered, "new", epoch=9).to_disk_bytes())
    document = Store.open(directory, validate).document
    assert texts(document) == {"db": text(9)}
    assert b'value="new"' in document.to_bytes()


def test_an_archive_with_an_earlier_record_does_not_replace_cib_xml(directory):
    (directory / "cib.xml").write_bytes(cib(record_set(7), epoch=7).to_disk_bytes())
    store = Store.open(directory, validate)
    assert (texts(store.document), len(store.divergences())) == ({"db": text(9)}, 1)
