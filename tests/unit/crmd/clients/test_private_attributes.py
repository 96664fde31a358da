"""Private attributes are replicated to all members, stay out of the CIB, and expire when their node leaves."""

import itertools

import pytest

from cib.configuration import node_id
from cib.document import Document
from cib.requests import Request
from cib.typed_views.transient_node_attributes import may_affect_scheduling, transient_values
from crmd.events import ClientAsked
from crmd.member.private_attributes import ATTRIBUTES_MAX, BYTES_MAX, DELETED_MAX, PrivateAttributes, limit_error
from crmd.messages import ApplyCib, Done, Failed, PrivateValues, QueryPrivate, UpdateAttribute
from ipc import exit_codes
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import attributes_of, cib, dummy, option, running_cluster, three

NUMBERS = itertools.count(1)


def answer(cluster: Stage, node: str, request, user: str = ""):
    cluster.give(node, ClientAsked(1, request, user))
    cluster.run_until(lambda: any(reply.id == request.id for _, _, reply in cluster.answers))
    return next(reply for _, _, reply in cluster.answers if reply.id == request.id)


def change(value: str | None, name: str = "lsn", of: str = "", *, private: bool = True, **more) -> UpdateAttribute:
    return UpdateAttribute(next(NUMBERS), of, name, value, "reboot", private=private, **more)


def put(cluster: Stage, node: str, *what, **more) -> None:
    assert isinstance(reply := answer(cluster, node, change(*what, **more)), Done), reply


def seen(cluster: Stage, node: str, name: str = "lsn", user: str = "") -> dict[str, str]:
    reply = answer(cluster, node, QueryPrivate(next(NUMBERS), "", name), user)
    assert isinstance(reply, PrivateValues)
    return {of: value for of, _, value in reply.values}


def everywhere(cluster: Stage) -> dict[str, str]:
    cluster.run(100)
    cluster.settle()
    first, *others = (seen(cluster, each.name) for each in cluster.live())
    assert all(other == first for other in others), (first, others)
    return first


def in_cibs(cluster: Stage) -> list[bool]:
    return [b'"lsn"' in cluster.controller(each.name).document.to_bytes() for each in cluster.live()]


def comes(cluster: Stage, node: str) -> None:
    cluster.boot(node)
    cluster.run(20)
    cluster.install(*(each.name for each in cluster.live()))


def test_attribute_is_replicated_without_a_cib_write_or_scheduler_run() -> None:
    cluster = three()
    graphs, version = len(cluster.graphs), cluster.state("n1").cib_version
    put(cluster, "n2", "5")
    assert seen(cluster, "n2") == {"n2": "5"}, "who wrote it reads it at once"
    put(cluster, "n1", "6", dampen_ms=5000)
    put(cluster, "n1", "7", of="n3")
    assert everywhere(cluster) == {"n1": "6", "n2": "5", "n3": "7"}
    assert (len(cluster.graphs), cluster.state("n1").cib_version) == (graphs, version)


def test_an_attribute_keeps_its_kind_until_it_is_deleted() -> None:
    """The agent of MariaDB deletes without --private."""
    cluster = three()
    put(cluster, "n2", "5")
    put(cluster, "n2", "6", private=False)
    assert (everywhere(cluster), attributes_of(cluster, "n2")) == ({"n2": "6"}, {})
    put(cluster, "n3", None, of="n2", private=False)
    assert everywhere(cluster) == {}
    put(cluster, "n2", "7", private=False)
    put(cluster, "n2", "8")
    assert (everywhere(cluster), attributes_of(cluster, "n2")) == ({}, {"lsn": "8"})


def test_new_dc_adopts_the_newest_values() -> None:
    cluster = three()
    put(cluster, "n3", "old")
    put(cluster, "n3", "x", "deleted")
    put(cluster, "n1", "of the DC")
    cluster.run(50)
    cluster.cut_messages = lambda _sender, to: to == "n2"
    put(cluster, "n3", "new")
    put(cluster, "n3", None, "deleted")
    cluster.crash_and_view("n1", detect_ms=10)
    cluster.cut_messages = lambda _sender, _to: False
    assert everywhere(cluster) == {"n3": "new"}
    assert (cluster.acting_dc(), seen(cluster, "n2", "deleted")) == ("n2", {})


@pytest.mark.parametrize("node", ["n1", "n2"])
def test_restarted_controller_answers_only_after_resynchronising(node: str) -> None:
    cluster = three()
    put(cluster, node, "5")
    cluster.run(50)
    cluster.kill_controller(node)
    cluster.run_until(lambda: cluster.machines[node].controller is not None and cluster.state(node).view > 0)
    assert seen(cluster, node) == {node: "5"}


@pytest.mark.parametrize("noticed", [True, False])
def test_attributes_expire_on_leave_and_are_synchronised_on_join(noticed: bool) -> None:
    cluster = three()
    put(cluster, "n2", "2")
    put(cluster, "n3", "3")
    cluster.power_cut("n3")
    if noticed:
        cluster.install("n1", "n2", lost=("n3",))
        assert everywhere(cluster) == {"n2": "2"}
    comes(cluster, "n3")
    assert everywhere(cluster) == {"n2": "2"}


def test_each_node_keeps_its_own_attributes_after_a_merge() -> None:
    cluster = running_cluster("n1", "n2", "n3", cib=cib())
    put(cluster, "n3", "before")
    cluster.install("n1", "n2", lost=("n3",))
    cluster.install("n3", lost=("n1", "n2"))
    cluster.run(2000)
    put(cluster, "n3", "apart")
    put(cluster, "n1", "together")
    cluster.run(50)
    assert (seen(cluster, "n2"), seen(cluster, "n3")) == ({"n1": "together"}, {"n3": "apart"})
    cluster.install("n1", "n2", "n3")
    assert everywhere(cluster) == {"n1": "together", "n3": "apart"}


def test_attributes_of_an_offline_node_are_cleared_when_it_joins() -> None:
    cluster = three()
    cluster.crash_and_view("n3", detect_ms=10)
    cluster.run(100)
    put(cluster, "n2", "evacuate", of="n3")
    assert everywhere(cluster) == {"n3": "evacuate"}
    comes(cluster, "n3")
    assert everywhere(cluster) == {}
    assert answer(cluster, "n2", change("1", of="n9")).rc == exit_codes.NO_SUCH


def test_increment_is_applied_once_if_its_reply_is_lost_with_the_dc() -> None:
    cluster = three()
    put(cluster, "n3", "value+=2")
    cluster.cut_messages = lambda _sender, to: to == "n3"
    cluster.ask("n3", request := change("value++"))
    cluster.run(50)
    cluster.crash_and_view("n1", detect_ms=10)
    cluster.cut_messages = lambda _sender, _to: False
    assert everywhere(cluster) == {"n3": "3"}
    assert [type(reply) for _, _, reply in cluster.answers if reply.id == request.id] == [Done]


def test_member_without_a_controller_causes_no_delay_or_cib_fallback() -> None:
    cluster = three()
    cluster.kill_controller("n3", restart_ms=None)
    cluster.run(100)
    before = cluster.now
    put(cluster, "n2", "5")
    assert cluster.now - before < 100
    cluster.install("n1", "n2", "n3")
    cluster.run(100_000)
    put(cluster, "n2", "6")
    assert (seen(cluster, "n1"), attributes_of(cluster, "n2")) == ({"n2": "6"}, {})


def test_without_a_dc_writes_time_out_and_reads_succeed() -> None:
    cluster = Stage("n1", "n2", cib=cib())
    cluster.boot("n1")
    cluster.run(100)
    assert seen(cluster, "n1") == {}
    assert answer(cluster, "n1", change("5")).rc == exit_codes.TIMEOUT


def test_change_over_the_limit_is_rejected_without_effect() -> None:
    cluster = three()
    put(cluster, "n2", "x" * (BYTES_MAX - 3))
    refused = answer(cluster, "n2", change("1", "more"))
    assert (refused.rc, str(BYTES_MAX) in refused.text) == (exit_codes.DATA_ERROR, True)
    assert seen(cluster, "n1", "more") == {}
    full = {str(number): "" for number in range(ATTRIBUTES_MAX)}
    assert [bool(limit_error("n2", full, *each)) for each in (("a", "1"), ("0", "1"), ("a", None))] == [
        True,
        False,
        False,
    ]


def test_status_section_acls_apply() -> None:
    lists = """<acls><acl_role id="r"><acl_permission id="p1" kind="read" xpath="/cib"/>
    <acl_permission id="p2" kind="deny" xpath="//nvpair[@name='hidden']"/>
    <acl_permission id="p3" kind="write" xpath="//node_state[@uname='n2']/transient_attributes"/></acl_role>
    <acl_target id="alice"><role id="r"/></acl_target></acls></configuration>"""
    cluster = running_cluster(
        "n1", "n2", cib=cib(options=option("enable-acl", "true")).replace("</configuration>", lists)
    )
    put(cluster, "n1", "1")
    put(cluster, "n1", "1", "hidden")
    assert (seen(cluster, "n1", "lsn", "alice"), seen(cluster, "n1", "hidden", "alice")) == ({"n1": "1"}, {})
    assert seen(cluster, "n1", "lsn", "bob") == {}
    tried = ((change("2", of="n2"), "alice"), (change("2"), "alice"), (change(None, private=False), "bob"))
    assert [type(answer(cluster, "n1", *each)) for each in tried] == [Done, Failed, Failed]
    assert everywhere(cluster) == {"n1": "1", "n2": "2"}


def test_frequently_changing_value_does_not_abort_transitions() -> None:
    cluster = three()
    for node in cluster.names:
        cluster.results[node, "slow", "start"] = (-1, 400)
    group = f'<group id="more">{dummy("slow")}{dummy("next")}</group>'
    cluster.ask("n1", ApplyCib(0, (Request("create", section="resources", xml=group.encode()),)))
    cluster.run_until(lambda: bool(cluster.where("slow")))
    aborted = cluster.told("transition.aborted")
    for value in range(1000):
        put(cluster, "n2", str(value))
        if cluster.where("next"):
            break
    assert cluster.where("next")
    assert cluster.told("transition.aborted") == aborted


@pytest.mark.parametrize(
    ("constraint", "name", "decides"),
    [
        ("", "lsn", False),
        ("", "standby", True),
        ("", "master-db", True),
        ("", ".health-disk", True),
        ('<rsc_location><rule><expression attribute="a:b"/></rule></rsc_location>', "a.b", True),
        ('<rsc_location><rule score-attribute="speed"/></rsc_location>', "speed", True),
        ('<rsc_location><rule score-attribute="speed"/></rsc_location>', "lsn", False),
        ('<rsc_location><rule score-attribute="of-%1"/></rsc_location>', "of-db", True),
        ('<rsc_colocation node-attribute="rack"/>', "rack", True),
    ],
)
def test_attributes_that_can_affect_scheduling(constraint: str, name: str, decides: bool) -> None:
    xml = f"<cib><configuration><constraints>{constraint}</constraints></configuration></cib>"
    assert may_affect_scheduling(Document.from_bytes(xml.encode()), name) is decides


def test_dampened_value_is_readable_locally_before_the_cib_write() -> None:
    cluster = three()
    for value, told in (("1", "1"), (None, ""), ("2", "2")):
        put(cluster, "n2", value, "pingd", private=False, dampen_ms=5000)
        assert answer(cluster, "n2", QueryPrivate(next(NUMBERS), "n2", "pingd")).waiting == (("n2", "pingd", told),)
    assert answer(cluster, "n2", QueryPrivate(next(NUMBERS), "n1")).waiting == ()
    assert attributes_of(cluster, "n2") == {}
    cluster.run(5100)
    assert answer(cluster, "n2", QueryPrivate(next(NUMBERS))).waiting == ()
    assert attributes_of(cluster, "n2") == {"pingd": "2"}


def waiting_at(cluster: Stage, node: str) -> tuple[tuple[str, str, str], ...]:
    return answer(cluster, node, QueryPrivate(next(NUMBERS))).waiting


def test_all_members_return_the_dampened_value_instead_of_the_old_one() -> None:
    cluster = three()
    put(cluster, "n2", "1", "pingd", private=False)
    put(cluster, "n2", "2", "pingd", private=False, dampen_ms=500)
    cluster.run(50)
    for _ in range(600):
        cluster.run(1)
        for node in ("n1", "n3"):
            waiting, document = waiting_at(cluster, node), cluster.controller(node).document
            written = transient_values(document, node_id(document, "n2")) == {"pingd": "2"}
            assert written or waiting == (("n2", "pingd", "2"),)
    assert [waiting_at(cluster, node) for node in cluster.names] == [(), (), ()]


def test_dampened_value_stays_readable_after_dc_loss_while_its_write_is_pending() -> None:
    cluster = three()
    for node in ("n1", "n2"):
        put(cluster, node, "1", "pingd", private=False, dampen_ms=60_000)
    cluster.run(50)
    assert waiting_at(cluster, "n3") == (("n1", "pingd", "1"), ("n2", "pingd", "1"))
    cluster.crash_and_view("n1")
    cluster.run(8000)
    assert waiting_at(cluster, "n3") == (("n2", "pingd", "1"),)


@pytest.mark.parametrize("dampen_ms", [0, 500])
def test_deletion_of_a_transient_attribute_reaches_all_members(dampen_ms: int) -> None:
    cluster = three()
    put(cluster, "n2", "1", "plain", private=False)
    put(cluster, "n2", None, "plain", private=False, dampen_ms=dampen_ms)
    cluster.run(1000)
    for node in cluster.names:
        assert answer(cluster, node, QueryPrivate(next(NUMBERS))).deleted == (("n2", "plain"),)


def test_deleted_attribute_names_are_remembered() -> None:
    cluster = three()
    put(cluster, "n2", "5")
    put(cluster, "n1", None, of="n2")
    put(cluster, "n3", None, "plain", private=False)
    cluster.run(100)
    assert set(answer(cluster, "n3", QueryPrivate(next(NUMBERS))).deleted) == {("n2", "lsn"), ("n3", "plain")}


def test_number_of_remembered_deletions_is_limited() -> None:
    kept = PrivateAttributes()
    for name in (*map(str, range(DELETED_MAX + 1)), "x" * 1000):
        kept.note_deleted("n1", name)
    assert (len(kept.deleted), kept.deleted[0], kept.deleted[-1][1]) == (DELETED_MAX, ("n1", "1"), str(DELETED_MAX))
