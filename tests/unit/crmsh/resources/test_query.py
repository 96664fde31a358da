"""`crm query` distinguishes true, false, unknown and errors by its exit code."""

import io
import json

import pytest
from lxml import etree

from crmsh.shell.crm import main
from tests.transcripts.pengine.clusters import read
from tests.unit.crmsh import remote_samples as remote

TRUE, ERROR, FALSE, UNKNOWN = 0, 1, 3, 4
CLUSTER = """\
option cluster-infrastructure=pacekeeper
cib dc-uuid=id-n1
node n1
node n2
primitive power stonith:fence_x
primitive vip ocf:heartbeat:Dummy
primitive web ocf:heartbeat:Dummy
primitive new ocf:heartbeat:Dummy
primitive db ocf:heartbeat:Stateful
group site vip web
clone dbs db meta promotable=true
history n1 vip start 0
history n1 web stop 0
history n2 vip stop 0
history n2 web stop 0
history n1 new stop 0
history n1 db start 0
history n2 db promote 0
"""
LOST = "state n2 in_ccm=false crmd=offline join=down"
UNFENCED = f"{LOST}\noption stonith-enabled=false"


@pytest.fixture
def cib(tmp_path, monkeypatch):
    monkeypatch.setenv("CIB_file", str(tmp_path / "cib.xml"))
    (tmp_path / "cib.xml").write_bytes(etree.tostring(read(CLUSTER).root))
    return tmp_path / "cib.xml"


@pytest.mark.parametrize(
    ("change", "query", "code"),
    [
        ("", "resource db promoted n2", TRUE),
        ("", "resource dbs promoted", TRUE),
        ("", "resource vip exists", TRUE),
        ("", "resource nothing exists", FALSE),
        ("", "resource nothing enabled", ERROR),
        ("", "resource vip exists n1", ERROR),
        ("", "resource vip in", ERROR),
        ("", "resource vip in site", TRUE),
        ("", "resource db in dbs", TRUE),
        ("", "resource db in site", FALSE),
        ("", "resource site group", TRUE),
        ("", "resource site clone", FALSE),
        ("", "resource dbs promotable", TRUE),
        ("", "resource power stonith", TRUE),
        ("", "resource site enabled", TRUE),
        ("", "resource site managed", TRUE),
        ("group off new meta target-role=Stopped", "resource new disabled", TRUE),
        ("option maintenance-mode=true", "resource site maintenance", TRUE),
        ("option maintenance-mode=true", "resource site unmanaged", TRUE),
        ("", "resource vip failed", FALSE),
        ("history n2 new start 1", "resource new failed", TRUE),
        (LOST, "resource vip failed", UNKNOWN),
        ("", "resource db promoted n1", FALSE),
        ("", "resource dbs unpromoted N1", TRUE),
        ("", "resource db started n2", TRUE),
        ("", "resource web stopped", TRUE),
        ("", "resource site started", FALSE),
        ("", "resource site stopped", FALSE),
        ("history n1 web start 0", "resource site started n1", TRUE),
        ("", "resource new stopped", UNKNOWN),
        ("", "resource new started", UNKNOWN),
        ("", "resource new stopped n1", TRUE),
        ("location no new -INFINITY n2 resource-discovery=never", "resource new stopped", TRUE),
        ("history n2 new monitor 193 status=-1", "resource new stopped", UNKNOWN),
        ("history n1 web start 193 status=-1", "resource web started", UNKNOWN),
        ("history n2 db demote 193 status=-1", "resource db promoted n2", UNKNOWN),
        ("history n1 vip stop 1", "resource vip stopped", UNKNOWN),
        (LOST, "resource db promoted", UNKNOWN),
        (LOST, "resource db promoted n1", FALSE),
        (LOST, "resource vip started", TRUE),
        (LOST, "node n2 online", UNKNOWN),
        (UNFENCED, "resource db stopped n2", UNKNOWN),
        ("node n3 offline", "resource web stopped", TRUE),
        ("node n3 offline", "node n3 online", FALSE),
        ("node n3 offline left-running=web", "resource web stopped", UNKNOWN),
        ("node n3 new", "resource web stopped", UNKNOWN),
        ("quorum no", "resource vip started", UNKNOWN),
        ("cib dc-uuid=0", "node n1 online", UNKNOWN),
        ("option maintenance-mode=true", "resource vip started", UNKNOWN),
        ("defaults rsc maintenance=true", "resource web stopped", UNKNOWN),
        ("attribute n2 maintenance=true", "resource db promoted n2", UNKNOWN),
        ("attribute n2 maintenance=true", "resource db started", TRUE),
        ("attribute n2 standby=on", "node n2 standby", TRUE),
        ("", "node n2 maintenance", FALSE),
        ("", "node n1 dc", TRUE),
        ("", "node n2 dc", FALSE),
        ("", "resource wbe stopped", ERROR),
        ("", "resource web stopped n9", ERROR),
        ("", "resource web stopped ", ERROR),
        ("", "resource web promoted", ERROR),
        ("", "resource web up", ERROR),
        ("", "resource web", ERROR),
    ],
)
def test_exit_code(cib, change, query, code):
    cib.write_bytes(etree.tostring(read(CLUSTER + change).root))
    assert main(["query", *query.split(" ")]) == code


@pytest.mark.parametrize(
    ("state", "query", "code"),
    [
        (remote.CONNECTED, "resource web started db7", TRUE),
        (remote.CONNECTED, "resource box started n2", TRUE),
        (remote.CONNECTED, "resource mail started n2", TRUE),
        (remote.CONNECTED, "resource mail started box-0", TRUE),
        (remote.CONNECTED, "resource mail stopped n1", UNKNOWN),
        ("history n1 box-podman-0 stop 0", "resource mail stopped n1", TRUE),
        ("", "resource web stopped db7", UNKNOWN),
        (remote.CONNECTED, "resource mail stopped n2", FALSE),
        (remote.CONNECTED, "resource box stopped", FALSE),
        (remote.CONNECTED, "node g online", TRUE),
        (remote.LOST, "resource web stopped db7", UNKNOWN),
        (remote.LOST, "resource web started db7", UNKNOWN),
        (remote.ABSENT, "node db7 online", FALSE),
    ],
)
def test_remote_nodes_and_bundles(cib, state, query, code):
    cib.write_text(remote.cluster(state))
    assert main(["query", *query.split()]) == code


def test_a_false_answer_is_not_an_error(cib, capsys):
    assert main(["--json", "query", "node", "n2", "dc"]) == FALSE
    assert json.loads(capsys.readouterr().out) == {"answer": False, "reason": "", "ok": True, "messages": []}


def test_a_script_succeeds_only_if_all_its_queries_are_true(cib, monkeypatch):
    monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(b"query node n2 dc\nquery node n1 dc\n")))
    assert main([]) == FALSE
