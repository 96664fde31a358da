"""Health findings and explanations follow dependencies to the first cause."""

from __future__ import annotations

import pytest
from lxml import etree

from manage.health.findings.health import findings
from manage.health.findings.health_finding import WRONG, Finding
from manage.state.command_outcomes.predicted_actions import inactive_reasons_of, placement_of
from manage.state.status.service_status import read_status_with_services
from manage.state.status.stopped_resources import names_to_explain
from tests.transcripts.pengine.clusters import read

OFF = "meta target-role=Stopped"
GIT = """
primitive repo ocf:heartbeat:Dummy
primitive gitea ocf:heartbeat:Dummy
primitive runner ocf:heartbeat:Dummy
group git repo gitea runner
"""
GIT_MEMBERS = ("repo", "gitea", "runner")
NFS = "primitive disk ocf:heartbeat:Dummy\nprimitive nfsd ocf:heartbeat:Dummy {}\ngroup nfs disk nfsd {}\n"
DB = "primitive db ocf:pacemaker:Stateful\nclone dbs db meta promotable=true {}\n"
REPLICAS = "history n1 db start 0\nhistory n2 db start 0\n"
AFTER_NFS, WITH_NFS = "order tie Mandatory nfs git\n", "colocation tie INFINITY git nfs\n"
AFTER_DB, WITH_DB = "order tie Mandatory dbs git promote start\n", "colocation tie INFINITY git dbs Started Promoted\n"


def cib(text: str) -> bytes:
    return etree.tostring(read(f"option stonith-enabled=false\ncib dc-uuid=id-n1\nnode n1\nnode n2\n{text}").root)


def problems(data: bytes) -> list[Finding]:
    status = read_status_with_services(data)
    found = findings(status, [], [], inactive_reasons_of(data, names_to_explain(status)))
    return [each for each in found if each.level == WRONG]


@pytest.mark.parametrize(
    ("needed", "name"),
    [
        (NFS.format("", OFF) + AFTER_NFS, "nfs"),
        (NFS.format("", OFF) + WITH_NFS, "nfs"),
        (NFS.format("", OFF) + WITH_NFS + "location not-here git -INFINITY n1\n", "nfs"),
        (NFS.format(OFF, "") + "history n1 disk start 0\n" + AFTER_NFS, "nfsd"),
        (NFS.format(OFF, "") + "history n1 disk start 0\n" + WITH_NFS, "nfsd"),
        (DB.format("target-role=Stopped") + AFTER_DB, "dbs"),
        (DB.format("target-role=Stopped") + WITH_DB, "dbs"),
        (DB.format("target-role=Stopped") + "colocation tie INFINITY git dbs\n", "dbs"),
    ],
)
def test_a_stop_by_an_administrator_is_the_one_cause(needed: str, name: str) -> None:
    data = cib(GIT + needed)
    (finding,) = problems(data)
    cause = f"on {name} (constraint tie), which an administrator stopped"
    assert finding.text == f"repo, gitea and runner are not running: they depend {cause}"
    assert (finding.code, finding.resources) == ("resources.not-running", GIT_MEMBERS)
    assert (finding.facts["depends_on"], finding.remedy.command) == (name, f"crm resource start {name}")
    for asked in ("git", *GIT_MEMBERS):
        lines = placement_of(data, asked).lines
        assert lines[0] == f"{asked} is stopped because it depends {cause}."
        assert [each for each in lines if "To change it" in each and "not-here" not in each] == [
            f"  To change it: Start {name}: run 'crm resource start {name}'"
        ]


def test_a_stopped_group_member_explains_the_later_members() -> None:
    data = cib(GIT.replace("gitea ocf:heartbeat:Dummy", f"gitea ocf:heartbeat:Dummy {OFF}") + "history n1 repo start 0")
    (finding,) = problems(data)
    assert finding.text == "runner is not running: it depends on gitea, which an administrator stopped"
    assert finding.remedy.command == "crm resource start gitea"
    assert placement_of(data, "runner", "n2").lines[:2] == [
        "runner is not on n2 because it depends on gitea, which an administrator stopped.",
        "  To change it: Start gitea: run 'crm resource start gitea'",
    ]


@pytest.mark.parametrize("tie", [AFTER_DB, WITH_DB])
def test_a_missing_promotion_explains_the_dependents(tie: str) -> None:
    data = cib(GIT + DB.format("target-role=Unpromoted") + REPLICAS + tie)
    (finding,) = problems(data)
    assert finding.resources == GIT_MEMBERS
    assert finding.cause == (
        "they depend on dbs (constraint tie), which is not promoted on any node: its target-role is Unpromoted"
    )
    assert finding.remedy.command == "crm resource promote dbs"


@pytest.mark.parametrize("tie", [AFTER_NFS, WITH_NFS])
def test_a_chain_of_dependencies_ends_at_the_ban(tie: str) -> None:
    bans = "location cli-ban-nfs-on-n1 nfs -INFINITY n1\nlocation cli-ban-nfs-on-n2 nfs -INFINITY n2\n"
    data = cib(GIT + NFS.format("", "") + bans + tie + "primitive ci ocf:heartbeat:Dummy\norder late Mandatory git ci")
    (finding,) = problems(data)
    assert finding.resources[0] == "disk"
    assert set(finding.resources) == {"disk", "nfsd", "ci", *GIT_MEMBERS}
    answer, advice = placement_of(data, "ci").lines[:2]
    assert answer.startswith("ci is stopped because it depends on nfs (constraints late, tie), which cannot run: ")
    assert "cli-ban-nfs-on-n2" in answer
    assert advice.endswith("run 'crm resource clear nfs'")


def test_a_rule_that_excludes_all_nodes_is_named_once() -> None:
    (finding,) = problems(cib(f"{GIT}location net git -INFINITY rule pindg not_defined"))
    assert finding.cause == "location constraint net forbids n1, n2"


def test_different_causes_stay_separate() -> None:
    other = f"primitive ldap ocf:heartbeat:Dummy {OFF}\nprimitive mail ocf:heartbeat:Dummy\norder o Mandatory ldap mail"
    found = problems(cib(GIT + NFS.format("", OFF) + AFTER_NFS + other))
    assert [(each.resources, each.facts["depends_on"]) for each in found] == [(GIT_MEMBERS, "nfs"), (("mail",), "ldap")]


def test_too_few_clone_instances_are_explained_without_internal_names() -> None:
    clone = "primitive db ocf:heartbeat:Dummy\nclone dbs db meta clone-min=3\n"
    data = cib(f"{clone}{REPLICAS}primitive app ocf:heartbeat:Dummy\norder tie Mandatory dbs app")
    (finding,) = problems(data)
    assert finding.cause == "too few of the resources that must start before it can run (constraint tie)"
    assert finding.remedy.command == "crm explain app"


def test_a_colocation_loop_ends() -> None:
    text = "primitive a ocf:heartbeat:Dummy\nprimitive b ocf:heartbeat:Dummy\n"
    text += "colocation ab INFINITY a b\ncolocation ba INFINITY b a\n"
    data = cib(text + "location l1 a -INFINITY n1\nlocation l2 a -INFINITY n2")
    assert {name for each in problems(data) for name in each.resources} == {"a", "b"}
    assert all(f"depends on {name}" not in placement_of(data, name).lines[0] for name in "ab")
