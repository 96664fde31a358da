"""Health findings and switchover warnings about PostgreSQL's archive, slots, settings and conflicts."""

from manage.health.node_checks.database_replication import replication_findings
from manage.resources.replication.postgresql import OtherSlot, PostgresDetails
from manage.resources.replication.promotable_instances import Instance
from manage.resources.replication.replica_sync_state import Replica, Sync
from manage.resources.replication.switchover_risks import switchover_risks


def replica(node, report="state=streaming", is_promoted=False, **details):
    attributes = {"db-state": report}
    instance = Instance(
        resource="db", agent="postgresql", node=node, host=node, is_promoted=is_promoted, attributes=attributes
    )
    return Replica(instance, Sync.PRIMARY if is_promoted else Sync.IN_SYNC, "", details=PostgresDetails(**details))


def causes(*replicas):
    return {each.code.removeprefix("replication."): each.cause for each in replication_findings(replicas)}


def test_a_healthy_database_has_no_warning():
    pair = (
        replica("a", is_promoted=True, unarchived=2, slots=(OtherSlot("cdc"),), settings={"primary_conninfo": "#1"}),
        replica("b", slots=(OtherSlot("cdc", is_synced=True),)),
    )
    assert (list(causes(*pair)), list(switchover_risks(pair))) == (["ok"], [])


def test_each_problem_is_reported_and_precedes_a_switchover():
    primary = replica(
        "a", "state=primary misconfigured=1", True, unarchived=1, failed_file="0001", slots=(OtherSlot("cdc"),),
        settings={"work_mem": "9MB", "archive_command": "#5"}, unsynchronised=("role batch",),
    )  # fmt: skip
    pair = primary, replica("b", slots=(OtherSlot("old"),))
    assert causes(*pair) == {
        "ok": "",
        "archive-failing": "archiving 0001 has failed, and 1 WAL file(s) are waiting",
        "slot-not-replicated": "cdc",
        "slot-unused": "old",
        "commits-not-synchronous": "synchronous_commit is lowered for role batch",
        "settings-differ": "archive_command, work_mem (9MB on a, the default on b)",
    }
    expected = ("invalid configuration", "not archived yet", "slots of a: cdc")
    assert all(text in risk for text, risk in zip(expected, switchover_risks(pair), strict=True))


def test_only_a_conflict_offers_a_choice():
    behind = replica("a", "state=standby position=2:0/50")
    assert not causes(behind, replica("b", "state=standby position=3:0/40 unsupervised=1"))
    (finding,) = replication_findings(
        [behind, replica("b", "state=standby position=3:0/40 unsupervised=1 conflicts=a")]
    )
    assert finding.cause == "a has the replicated data, up to 2:0/50; b was changed outside the cluster, up to 3:0/40"
    assert "'crm resource force-promote db a' or 'crm resource force-promote db b'" in str(finding.remedy)
