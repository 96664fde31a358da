"""Large CIBs are validated and parsed in the background without losing concurrent updates."""

from __future__ import annotations

from pathlib import Path

import pytest

from cib import status
from cib.document import Document, pretty_printed
from cib.replica_messages import Update
from cib.replication import version_history
from cib.replication.background_validation import DocumentRead, Examined, PatchCopy, ReadDocument, run_background_work
from cib.replication.events import Adopt, AdoptionEnded, ClientWrite, RoleChanged
from cib.requests import Request
from cib.schema import validate
from cib.store import Store
from ipc import exit_codes
from ipc.time_units import Milliseconds
from tests.unit.cib.replicas import Cluster, count_up, has, resource

WRONG = Request("create", section="resources", xml=b'<primitive id="wrong" clazz="ocf"/>')


@pytest.fixture(params=["the document is large", "the request is large"])
def cluster(request: pytest.FixtureRequest) -> Cluster:
    """Two replicas in step whose documents all count as large, and in half of the tests the requests too."""
    made = Cluster("n1", "n2", large=True, tries="request" in request.param, validator=validate)
    made.form("n1", "n2")
    made.run()
    made["n1"].apart_is_slow = True
    return made


def test_small_document_is_validated_inline() -> None:
    cluster = Cluster("n1", large=False, validator=validate)
    cluster.form("n1")
    write = cluster.write("n1", WRONG)
    cluster.fire()
    assert not cluster["n1"].apart
    assert cluster.answer("n1", write).rc == 78


def test_change_takes_effect_only_after_validation(cluster: Cluster) -> None:
    before = cluster.versions()
    write = cluster.write("n1", resource("a"))
    cluster.run()
    assert cluster.versions() == before
    assert cluster.outcome("n1", write) is None

    cluster.work_apart("n1")
    cluster.run()

    assert cluster.answer("n1", write).rc == 0
    assert has(cluster["n1"], "a")
    assert has(cluster["n2"], "a")
    assert len(cluster.digests()) == 1


def test_invalid_change_gets_the_same_error_and_has_no_effect(cluster: Cluster) -> None:
    small = Cluster("n1", validator=validate)
    small.form("n1")
    spoken = small.write("n1", WRONG)
    small.run()
    before = cluster["n1"].replica.document.to_bytes()

    write = cluster.write("n1", WRONG)
    cluster.run()
    cluster.work_apart("n1")
    cluster.run()

    refused = cluster.outcome("n1", write)
    assert refused is not None
    assert refused.rc == 78
    # Of the line in the input nothing may be known any more.
    told = small.outcome("n1", spoken)
    assert told is not None
    assert [text.removeprefix("line 1: ") for text in refused.details] == [
        text.removeprefix("line 1: ") for text in told.details
    ]
    assert cluster["n1"].replica.document.to_bytes() == before


def test_status_updates_continue_during_validation(cluster: Cluster) -> None:
    change, status = cluster.write("n1", resource("a")), cluster.write("n2", count_up())
    cluster.run()
    assert cluster.outcome("n1", change) is None
    assert cluster.answer("n2", status).rc == 0
    later = cluster.write("n2", count_up())
    cluster.run()
    assert cluster.answer("n2", later).rc == 0
    assert cluster["n1"].replica.document.version.num_updates == 2

    cluster.work_apart("n1")
    cluster.run()

    counted = cluster["n1"].replica.document.root.find(".//nvpair[@id='x']")
    assert counted is not None
    assert counted.get("value") == "1", "the first one set it to 0"
    assert cluster.answer("n1", change).rc == 0


def test_validation_preserves_the_order_of_changes(cluster: Cluster) -> None:
    create = cluster.write("n1", resource("a"))
    modify = cluster.write("n1", Request("modify", section="resources", xml=b'<primitive id="a" type="Stateful"/>'))
    delete = cluster.write("n1", Request("delete", section="resources", xml=b'<primitive id="a"/>'))
    cluster.run()
    assert len(cluster["n1"].apart) == 1, "one at a time"
    cluster["n1"].apart_is_slow = False
    cluster.run()
    versions = [cluster["n1"].outcomes[write].version.epoch for write in (create, modify, delete)]
    assert versions == sorted(set(versions))
    assert not has(cluster["n1"], "a")


def test_duplicate_request_is_applied_once(cluster: Cluster) -> None:
    write = cluster.write("n2", resource("a"))
    cluster.run()
    cluster.run(for_ms=5_000)  # the member asks again
    assert len(cluster["n1"].apart) == 1
    cluster["n1"].apart_is_slow = False
    cluster.run(for_ms=5_000)
    assert cluster.answer("n2", write).rc == 0
    assert cluster["n1"].replica.document.version.epoch == 1


def test_next_dc_applies_a_change_that_its_predecessor_was_validating(cluster: Cluster) -> None:
    write = cluster.write("n2", resource("a"))
    cluster.run()
    cluster.form("n2", "n1")
    cluster.run()
    version = cluster["n2"].replica.document.version
    assert has(cluster["n2"], "a")

    cluster.work_apart("n1")  # the answer to a question of the last term
    cluster["n1"].apart_is_slow = False
    cluster.run()

    assert cluster.answer("n2", write).rc == 0
    assert cluster["n1"].replica.document.version == version
    assert len(cluster.digests()) == 1


def test_immediate_write_does_not_wait_for_validation(cluster: Cluster) -> None:
    waiting = cluster.write("n1", resource("a"))
    cluster.run()
    xml = b'<primitive id="b" class="ocf" provider="heartbeat" type="Dummy"/>'
    cluster.give("n1", ClientWrite(77, (Request("create", section="resources", xml=xml),), at_once=True))
    cluster.fire()
    assert has(cluster["n1"], "b")

    # What is being examined was made from a configuration that is out of date: it is examined once more.
    cluster.work_apart("n1")
    assert cluster.outcome("n1", waiting) is None
    cluster.run()
    assert len(cluster["n1"].apart) == 1
    cluster["n1"].apart_is_slow = False
    cluster.run()

    assert cluster.answer("n1", waiting).rc == 0
    assert has(cluster["n1"], "a")
    assert len(cluster.digests()) == 1


def test_change_that_is_no_longer_allowed_is_rejected_after_validation(cluster: Cluster) -> None:
    write = cluster.write("n1", resource("a"))
    cluster.run()
    role = RoleChanged("dc", "n1", 1, 0, ("n1",), ("n1", "n2"), quorate=False, majority=False, config_writes=False)
    cluster.give("n1", role)
    cluster.work_apart("n1")
    assert cluster.answer("n1", write).rc == 106
    assert not has(cluster["n1"], "a")


def test_member_misses_no_update_while_parsing_the_cib(cluster: Cluster) -> None:
    cluster["n1"].apart_is_slow = False
    cluster.form("n1")
    cluster.write("n1", resource("a"), force=True)
    cluster.run()
    cluster["n2"].apart_is_slow = True
    cluster.form("n1", "n2")
    cluster.run()
    assert isinstance(cluster["n2"].apart[0], ReadDocument)
    for _ in range(3):
        cluster.write("n1", count_up())
        cluster.run()
    change = cluster.write("n1", resource("b"))
    cluster.run(for_ms=10_000)
    assert len(cluster["n2"].apart) == 1, "it does not ask again for what it is reading"

    cluster["n2"].apart_is_slow = False
    cluster.run()

    assert cluster["n2"].replica.in_step
    assert not cluster["n2"].kept_aside
    assert cluster.answer("n1", change).kept_on == 2
    assert len(cluster.digests()) == 1


def test_member_with_a_mismatched_configuration_requests_the_full_cib(cluster: Cluster) -> None:
    cluster["n1"].apart_is_slow = False
    cluster.write("n1", resource("a"))
    while not any(isinstance(message, Update) for message in cluster.links.get(("n1", "n2"), ())):
        assert cluster.fire() or cluster.work_apart("n1") or cluster.persist("n1")
    damaged = cluster["n2"].replica.document
    options = damaged.root.find("configuration/crm_config")
    assert options is not None
    damaged.set_attribute(options, "damaged", "yes")
    damaged.clear_journal()
    cluster.run()
    assert len(cluster["n2"].kept_aside) == 1
    assert len(cluster.digests()) == 1


def test_adoption_ends_when_parsing_succeeds_or_fails() -> None:
    for data, ok in (
        (b'<cib epoch="7" admin_epoch="0" num_updates="0"><configuration/></cib>', True),
        (b"<cib", False),
    ):
        node = Cluster("n1", large=True)["n1"]
        point = version_history.start(Document.from_bytes(data).version, "d") if ok else node.replica.point
        asked = node.replica.handle(Adopt(data, point), Milliseconds(0))
        assert [type(effect) for effect in asked] == [ReadDocument]
        answer = run_background_work(asked[0], None)  # type: ignore[arg-type]
        assert AdoptionEnded(ok) in node.replica.handle(answer, Milliseconds(0))
        assert node.replica.document.version.epoch == (7 if ok else 0)


def test_adoption_is_abandoned_when_its_term_ends() -> None:
    node = Cluster("n1", large=True)["n1"]
    data = b'<cib epoch="7" admin_epoch="0" num_updates="0"><configuration/></cib>'
    point = version_history.start(Document.from_bytes(data).version, "d")
    (asked,) = node.replica.handle(Adopt(data, point), Milliseconds(0))
    node.replica.handle(RoleChanged("none"), Milliseconds(0))
    assert node.replica.handle(run_background_work(asked, None), Milliseconds(0)) == []  # type: ignore[arg-type]
    assert node.replica.document.version.epoch == 0


def test_unsolicited_result_is_ignored(cluster: Cluster) -> None:
    assert cluster["n1"].replica.handle(Examined(99, ()), Milliseconds(0)) == []
    assert cluster["n2"].replica.handle(DocumentRead(99, None, "x"), Milliseconds(0)) == []


def test_small_change_is_validated_inline_after_a_full_validation() -> None:
    cluster = Cluster("n1", validator=validate)
    cluster["n1"].apart_from = 5_000
    cluster["n1"].start()
    cluster.form("n1")
    cluster.run()
    cluster["n1"].apart_is_slow = True
    many = b"".join(resource(f"r{number}").xml for number in range(100))
    first = cluster.write("n1", Request("create", section="resources", xml=b"<resources>" + many + b"</resources>"))
    cluster.run()
    assert cluster.outcome("n1", first) is None
    assert cluster.work_apart("n1")
    cluster.run()
    assert cluster.answer("n1", first).rc == 0

    second = cluster.write("n1", resource("a"))
    cluster.run()
    assert cluster.answer("n1", second).rc == 0

    wrong = cluster.write("n1", WRONG)
    cluster.run()
    assert cluster.outcome("n1", wrong) is None, "to say what is wrong takes long"
    assert cluster.work_apart("n1")
    assert cluster.answer("n1", wrong).rc == 78


def test_single_line_document_is_indented_when_stored(tmp_path: Path) -> None:
    cluster = Cluster("n1", large=True)
    cluster.form("n1")
    cluster.write("n1", resource("a"))
    cluster.run()
    cluster.form("n1")  # kept anew under the next stamp
    (persist,) = cluster["n1"].persists
    document = cluster["n1"].replica.document
    assert pretty_printed(persist.document) == document.to_disk_bytes()
    store = Store.open(tmp_path, validate)
    store.perform(persist)
    assert (tmp_path / "cib.xml").read_bytes() == document.to_disk_bytes()


def test_message_queue_is_bounded_during_parsing(cluster: Cluster) -> None:
    cluster["n1"].apart_is_slow = False
    cluster.form("n1")
    cluster.write("n1", resource("a"), force=True)
    cluster.run()
    cluster["n2"].apart_is_slow = True
    cluster.form("n1", "n2")
    cluster.run()
    for _ in range(1100):
        cluster.write("n1", count_up())
        cluster.run()
    cluster["n2"].apart_is_slow = False
    cluster.run(for_ms=5_000)
    assert cluster["n2"].replica.in_step
    assert len(cluster.digests()) == 1


# large requests and patches


@pytest.fixture
def trying() -> Cluster:
    """Two replicas in step for which all requests and patches are large; the member takes its time."""
    made = Cluster("n1", "n2", tries=True, validator=validate)
    made.form("n1", "n2")
    made.run()
    made["n2"].apart_is_slow = True
    return made


def test_messages_wait_for_a_large_patch_applied_in_the_background(trying: Cluster) -> None:
    write = trying.write("n2", resource("a"))
    trying.run()
    later = trying.write("n1", count_up())
    trying.run()
    assert isinstance(trying["n2"].apart[0], PatchCopy)
    assert trying.answer("n1", later).rc == 0
    assert not has(trying["n2"], "a")

    trying.work_apart("n2")
    trying.run()

    assert has(trying["n2"], "a")
    assert trying.answer("n2", write).kept_on == 2
    assert len(trying.digests()) == 1


def test_client_reads_its_own_write_on_the_local_node(trying: Cluster) -> None:
    trying["n2"].disk_works = False
    write = trying.write("n2", resource("a"), force=True)
    trying.run()
    status = trying.write("n2", count_up())
    trying.run()
    assert trying.outcome("n2", status) is None, "it comes after the patch, which is not here yet"
    trying.work_apart("n2")
    trying.run()
    assert has(trying["n2"], "a")
    assert trying.answer("n2", status).rc == 0
    assert trying.outcome("n2", write) is not None


def test_background_patch_survives_the_loss_of_the_dc(trying: Cluster) -> None:
    trying.write("n1", resource("a"))
    trying.run()
    trying.write("n1", resource("b"))
    trying.write("n1", count_up())
    trying.run(for_ms=200)
    assert not has(trying["n2"], "a")

    trying.give("n2", RoleChanged("none", view=9))

    assert trying["n2"].replica.document.to_bytes() == trying["n1"].replica.document.to_bytes()
    assert has(trying["n2"], "b")
    trying.work_apart("n2")  # what comes of it now is worth nothing
    assert len(trying.digests()) == 1


def test_queue_behind_a_large_patch_is_bounded(trying: Cluster) -> None:
    trying.write("n1", resource("a"))
    trying.run()
    for _ in range(1025):
        trying.write("n1", count_up())
        trying.run()
    assert has(trying["n2"], "a")
    assert not trying["n2"].kept_aside
    assert len(trying.digests()) == 1


def test_rollback_after_a_large_change_does_not_affect_the_next_change() -> None:
    cluster = Cluster("n1", "n2", validator=validate)
    for node in cluster.nodes.values():
        node.try_from = 1_000
        node.start()
    cluster.form("n1", "n2")
    for first in (0, 50):  # so many that elements are found by an index
        many = b"".join(resource(f"r{number}").xml for number in range(first, first + 50))
        cluster.write("n1", Request("create", section="resources", xml=b"<resources>" + many + b"</resources>"))
        cluster.run(for_ms=200)
        before = cluster["n1"].replica.document.to_bytes()
        wrong = cluster.write("n2", Request("modify", section="resources", xml=b'<primitive id="r7" clazz="x"/>'))
        cluster.run()
        assert cluster.answer("n2", wrong).rc == 78
        assert cluster["n1"].replica.document.to_bytes() == before

        right = Request("modify", section="resources", xml=f'<primitive id="r7" type="Type{first}"/>'.encode())
        cluster.write("n2", right)
        cluster.run()
        for node in cluster.nodes.values():
            document = node.replica.document
            changed = document.find("/cib/configuration/resources/primitive[@id='r7']")
            assert changed is not None
            assert changed.get("type") == f"Type{first}"
            assert node.replica.point.digest == document.configuration_digest()
    assert len(cluster.digests()) == 1


def test_acls_apply_to_large_requests() -> None:
    cluster = Cluster("n1", tries=True)
    cluster.form("n1")
    option = b'<cluster_property_set id="o"><nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>'
    cluster.write("n1", Request("create", section="crm_config", xml=option))
    cluster.run()
    before = cluster["n1"].replica.document.to_bytes()
    cluster.give("n1", ClientWrite(99, (resource("a"),), user="guest"))
    cluster.run()
    assert cluster.answer("n1", 99).rc == exit_codes.INSUFFICIENT_PRIVILEGES
    assert cluster["n1"].replica.document.to_bytes() == before


@pytest.mark.parametrize(("large", "tries"), [(False, False), (True, False), (True, True)])
def test_validation_errors_respect_acls(large: bool, tries: bool) -> None:
    cluster = Cluster("n1", large=large, tries=tries, validator=validate)
    cluster.form("n1")
    option = b'<cluster_property_set id="o"><nvpair id="acl" name="enable-acl" value="true"/></cluster_property_set>'
    lists = b"""<acls><acl_target id="guest"><role id="r"/></acl_target><acl_role id="r">
        <acl_permission id="p1" kind="write" xpath="/cib"/>
        <acl_permission id="p2" kind="deny" xpath="//primitive[@id='hidden']"/></acl_role></acls>"""
    cluster.write("n1", Request("create", section="crm_config", xml=option))
    cluster.write("n1", resource("hidden"))
    cluster.write("n1", Request("modify", section="acls", xml=lists, allow_create=True))
    cluster.run()
    taken = Request("create", "resources", xml=b'<group id="hidden"><primitive id="p" class="lsb" type="x"/></group>')
    cluster.give("n1", ClientWrite(99, (taken,), user="guest"))
    cluster.run()
    assert cluster.answer("n1", 99).details == ("the id 'hidden' is already in use",)


def test_cluster_state_updates_survive_the_trial_of_a_large_request() -> None:
    cluster = Cluster("n1", tries=True)
    cluster.form("n1")
    cluster["n1"].apart_is_slow = True
    of_the_cib = status.update_cib_attributes(have_quorum="1", dc_uuid="1")
    cluster.give("n1", ClientWrite(98, (of_the_cib,), at_once=True))
    cluster.run()
    cluster.write("n1", resource("a"))
    cluster.run()
    cluster.give("n1", ClientWrite(99, (status.update_cib_attributes(have_quorum="0", dc_uuid="1"),), at_once=True))
    cluster.run()
    cluster.work_apart("n1")
    cluster.run()
    assert has(cluster["n1"], "a")
    assert cluster["n1"].replica.document.root.get("have-quorum") == "0"
