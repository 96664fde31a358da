"""Edit cib.xml on running nodes, and apply the edits on a terminal after commits, restarts and a failover."""

import pytest

from lab.probe import boottime_ms
from tests.lab.faults.test_daemons import CIB_XML, said
from tests.terminal import Terminal

pytestmark = pytest.mark.lab
WATCHES = (
    "cib/store.py",
    "cib/disk/",
    "crmd/daemon/live_edit_monitor.py",
    "manage/configuration/versions/live_edits.py",
)


@pytest.mark.long(seconds=45, watches=WATCHES)
@pytest.mark.both_engines
def test_edits_wait_for_the_command_through_restarts_and_a_failover(make_cluster):
    cluster = make_cluster(3)
    lab = cluster.lab
    dc = said(cluster, "node1", "crmadmin -Dq").strip()
    first, second = (name for name in cluster.names if name != dc)

    def wait(node, command, text, *, present=True):
        lab.wait_for(f"{text} in {command}", lambda: (text in said(cluster, node, command)) == present)

    def commit(setting, value):
        lab[first].run(["crm", "configure", "property", f"{setting}={value}"])
        for node in (first, second):
            wait(node, f"cat {CIB_XML}", f'"{setting}" value="{value}"')

    # The editor's buffer predates a commit.
    commit("migration-limit", 5)
    buffer = said(cluster, first, f"cat {CIB_XML}")
    commit("batch-limit", 3)
    with Terminal.on_node(lab[second], ["crm_mon"], 160, 50) as monitor:
        monitor.wait("three")
        text = buffer.replace('node="node1" score="100"', f'node="{first}" score="4711"')
        lab[first].run(["sh", "-c", f"mv {CIB_XML} {CIB_XML}~; cat >{CIB_XML}"], stdin=text)
        monitor.wait(f"cib.xml was edited on {first}")
    assert f"run 'crm cib apply-edit' on {first}" in said(cluster, second, "crm cluster health")
    assert f"run this command on {first}" in said(cluster, second, "crm cib apply-edit")

    # The controller dies before it can notice the second edit.
    lab[second].pause("crmd")
    lab[second].run(["sed", "-i", '/migration-limit/s/"5"/"4712"/', CIB_XML])
    lab[second].kill_daemon("crmd")
    wait(first, "crm_mon -1 --include=advice", f"cib.xml was edited on {second}")
    cause = boottime_ms()
    lab[first].kill_daemon("crmd")
    wait(first, f"cat {CIB_XML}", '"4711"', present=False)
    cluster.wait_running(on=first, since=cause)
    lab.power_cut(dc)
    cluster.wait("the failover", lambda seen: seen.idle and dc not in seen.placements.values(), on=first, since=cause)
    commit("migration-limit", 6)
    for node in (first, second):
        wait(first, "crm_mon -1 --include=advice", f"cib.xml was edited on {node}")
    assert "4711:" in said(cluster, first, "crm --dry-run cib apply-edit")

    for answer, code in (("n\r", 1), ("y\r", 0)):
        assert "4711:" not in said(cluster, second, "crm configure show")
        with Terminal.on_node(lab[first], ["crm", "cib", "apply-edit"]) as terminal:
            assert f"+location prefer service 4711: {first}" in terminal.wait("cib.xml?")
            terminal.resize(100, 30)
            terminal.child.send(answer)
            assert terminal.exit_code() == code, terminal.text()
    with Terminal.on_node(lab[second], ["crm", "cib", "apply-edit"], rows=50) as terminal:
        assert "migration-limit=6" in terminal.wait("do you keep?")
        terminal.type("mine\r", "cib.xml?")
        terminal.type("y\r", "committed the changes")
        assert terminal.exit_code() == 0
    shown = said(cluster, second, "crm configure show")
    assert all(each in shown for each in ("4711:", "migration-limit=4712", "batch-limit=3"))

    wait(second, f"cat {CIB_XML}", '"4712"')
    assert f"{CIB_XML}:3:" in said(cluster, second, f"sed -i '3s/</<</' {CIB_XML}; crm cib apply-edit")
    lab[second].run(["crm", "cib", "discard-edit"])
    lab[second].run(["crm_verify", "--xml-file", CIB_XML])
    wait(second, "crm_mon -1 --include=advice", "cib.xml", present=False)
    assert "cib.xml" not in said(cluster, second, "crm cluster health")
