"""Tests for remote, guest and bundle nodes in commands, checks, status output and explanations."""

from pathlib import Path

import pytest

from cib.configuration import voters
from cib.document import Document
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from crmsh.tools import crm_attribute, crm_resource
from manage.cib_backend import FileBackend
from manage.configuration.checks.agents_check import check_agents
from manage.configuration.checks.verify import verify_cib
from manage.configuration.editing.working_copy import WorkingCopy
from manage.drill.fencing_reset import predict_reset
from manage.drill.forecast_inputs import Evidence
from tests.unit.console.browsing import Browser
from tests.unit.console.test_pages import words
from tests.unit.crmsh.remote_samples import ABSENT, CONNECTED, LOST, cluster
from tests.unit.crmsh.shell import run

VOTELESS = ("db7", "g", "box-0")
WHY = "its cluster software was stopped"


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(cluster())
    monkeypatch.setenv("CIB_file", str(path))
    return path


def has_entry_without_vote(cib: Path, name: str) -> bool:
    document = Document.from_bytes(cib.read_bytes())
    entries = document.root.xpath(f"//nodes/node[@id='{name}' and @uname='{name}' and @type='remote']")
    return len(entries) == 1 and voters(document) == ("n1", "n2")


@pytest.mark.parametrize("name", VOTELESS)
@pytest.mark.parametrize("command", ["standby {}", "maintenance {}", "attribute {} set a 1", "utilization {} set a 1"])
def test_remote_node_entry_created_by_the_shell_has_no_vote(cib: Path, command: str, name: str) -> None:
    ran = run(cib, *[f"node {command.format(name)}"] * 2)
    assert (ran.err, ran.failed) == ("", False)
    assert has_entry_without_vote(cib, name)


def test_remote_node_entry_created_by_a_tool_has_no_vote(cib: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert crm_attribute.main_standby(["-N", "db7", "-v", "on"]) == 0
    assert crm_attribute.main(["-N", "g", "-z", "-n", "cpu", "-v", "2"]) == 0
    assert has_entry_without_vote(cib, "db7")
    assert has_entry_without_vote(cib, "g")
    assert crm_attribute.main_standby(["-N", "db7", "-G", "-q"]) == 0
    assert capsys.readouterr().out == "on\n"


def test_querying_a_remote_node_creates_no_entry(cib: Path) -> None:
    cib.write_text(before := cluster(ABSENT))
    ran = run(cib, "node show", "node online g", "node attribute db7 delete rack")
    assert ran.out.splitlines()[2:5] == ["db7(db7): remote(offline)", "g(g): remote", "box-0(box-0): remote"]
    assert ran.cib == before


@pytest.mark.parametrize(
    ("command", "said"), [("add", "cannot be a voting member"), ("delete", "stop and delete that resource first")]
)
def test_remote_nodes_cannot_be_added_or_deleted_like_members(cib: Path, command: str, said: str) -> None:
    ran = run(cib, f"node {command} db7")
    assert ran.failed
    assert said in ran.err
    assert ran.cib == cluster()


def test_move_and_failcount_accept_remote_nodes(cib: Path) -> None:
    ran = run(cib, "resource move web g", "resource failcount web set db7 2", "resource failcount web show db7")
    assert not ran.failed, ran.err
    assert ran.out.endswith("value=2\n")
    assert crm_resource.main(["--ban", "-r", "web", "-N", "db7"]) == 0
    assert run(cib, "options check-frequency never", "configure verify").err == ""
    assert "did you mean 'db7'" in run(cib, "resource move web db77").err


@pytest.mark.parametrize("command", ["move box", "ban box", "move mail", "ban mail"])
def test_bundle_is_located_on_its_container_hosts(cib: Path, command: str) -> None:
    ran = run(cib, "resource locate box", f"resource {command}")
    assert ran.out == "resource box is running on: n2 \n"
    assert Document.from_bytes(cib.read_bytes()).root.xpath("//rsc_location[@rsc='box']/@node") == ["n2"], ran.err


def test_remote_node_and_bundle_part_names_are_completed(cib: Path) -> None:
    session = ShellSession(FileBackend(str(cib)), path=[LEVEL])

    def candidates(line: str) -> list[str]:
        return [candidate.text for candidate in complete_line(session, line)]

    assert set(VOTELESS) <= set(candidates("node standby "))
    assert candidates("configure location l web 5: d") == ["db7"]
    assert candidates("configure primitive r ocf:pacemaker:remote re") == ["reconnect_interval="]
    line = "configure bundle b podman image=i "
    assert candidates(f"{line}repl") == ["replicas=", "replicas-per-host="]
    assert candidates(f"{line}network add-host=") == ["add-host=false", "add-host=true"]
    assert "port=" in candidates(f"{line}network port-mapping port=80 port-mapping ")
    assert "target-role=" in candidates(f"{line}meta ")


def test_agent_that_may_exist_only_on_a_remote_node_is_accepted(cib: Path) -> None:
    copy = WorkingCopy.from_bytes(cib.read_bytes())
    copy.enter("primitive nova ocf:heartbeat:OnlyThere")
    assert [(report.code, report.severity) for report in check_agents(copy, None)] == [("agent.missing", "warning")]


def doubts(text: str) -> list[tuple[str, str]]:
    return [(report.code, report.id) for report in verify_cib(text.encode())]


def test_checks_report_unfenceable_remote_nodes_but_not_guests() -> None:
    assert doubts(cluster()) == []
    assert doubts(cluster().replace("n1,n2,db7", "n1,n2")) == [("fencing.node", "db7")]


def test_checks_accept_remote_node_names_and_report_unknown_names() -> None:
    assert doubts(cluster(f"{CONNECTED}location a web 1 box-0\nlocation b web 1 box-1")) == [("constraint.node", "b")]
    assert doubts(cluster("node db7 new")) == [("node.vote", "db7")]


def test_absent_remote_node_is_shown_offline_with_a_reason(cib: Path) -> None:
    cib.write_text(cluster(ABSENT))
    assert f"RemoteNode db7: OFFLINE ({WHY})\n" in run(cib, "status").out
    (told,) = [line for line in run(cib, "cluster health").out.splitlines() if "db7" in line]
    assert told.startswith(f"CRITICAL     remote node db7 is offline: {WHY}")
    assert run(cib, "explain db7").out.startswith(f"db7 is stopped because db7 is offline: {WHY}")
    assert f"Not usable: db7 is offline: {WHY}" in run(cib, "explain web").out


@pytest.mark.parametrize(("lines", "said"), [(LOST, "is lost and not fenced yet"), ("", "is not connected yet")])
def test_health_distinguishes_lost_and_new_remote_nodes(cib: Path, lines: str, said: str) -> None:
    cib.write_text(cluster(lines))
    assert f"remote node db7 {said}" in run(cib, "cluster health").out


def test_deliberately_stopped_remote_node_is_not_reported_missing(cib: Path) -> None:
    cib.write_text(cluster("state db7 in_ccm=0\nhistory n2 web start 0\nhistory n1 g stop 0\nhistory n1 vm stop 0"))
    ran = run(cib, "resource stop db7", "resource stop vm", "cluster health --all")
    assert "all nodes are online" in ran.out, ran.out


def test_remote_nodes_do_not_count_towards_quorum_in_forecasts() -> None:
    plan = predict_reset(Document.from_bytes(cluster().encode()), Evidence(), "db7", 1000)
    assert plan.objections == ()
    assert ("web", ("db7",)) in [(each.service, each.before) for each in plan.fates if each.after]
    three = cluster(f"{ABSENT}node n3\nhistory n1 g stop 0\nhistory n1 vm stop 0").replace("n2,db7", "n2,n3,db7")
    assert predict_reset(Document.from_bytes(three.encode()), Evidence(), "n2", 1000).objections == ()


def test_console_shows_each_node_type(tmp_path: Path) -> None:
    browser = Browser(tmp_path / "cib.xml", cluster(ABSENT))
    assert "2 of 2 nodes online" in words(browser.get("/").text)
    remote = words(browser.get("/nodes/db7").text)
    assert WHY in remote
    assert "This node can be fenced by power" in remote
    assert "runs on n2" in words(browser.get("/nodes/box-0").text)
    assert "db7" in words(browser.get("/fencing").text)
    assert "web" in words(Browser(tmp_path / "up.xml", cluster()).get("/what-if?lost=db7").text)
    for page in ("/nodes", "/nodes/g", "/resources", "/resources/box", "/resources/mail", "/resources/db7"):
        assert browser.get(page).status_code == 200, page
