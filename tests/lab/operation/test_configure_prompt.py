"""Drives `crm configure` through a pseudo-terminal while the cluster changes and fails around it."""

import re

import pytest

from tests.terminal import CTRL_D, Terminal

WATCHED = ("crmsh/shell/", "crmsh/levels/configuration/", "crmsh/levels/framework/", "manage/configuration/")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.long(seconds=40, watches=WATCHED)]

CLEAN, PENDING, QUESTION = "configure#", "configure*#", "(y/n)"
CLEAR_SCREEN = "\x0c"


def prompt(node):
    terminal = Terminal.on_node(node, ["crm", "configure"], XDG_CACHE_HOME="/var/cache")
    terminal.wait(CLEAN)
    return terminal


def answer(terminal, keys, ending):
    """Type a line, and return the screen as one line once a new prompt or question ends it."""
    before = terminal.text()
    shown = terminal.type(f"{keys}\r", lambda text: text != before and text.replace("\n", "").endswith(ending))
    return " ".join(shown.split())


def enter(terminal, line, ending=PENDING):
    """Run a command on an empty screen."""
    terminal.type(CLEAR_SCREEN, lambda text: text.endswith("#") and "\n" not in text)
    terminal.type(line, lambda text: not text.endswith("#"))
    return answer(terminal, "", ending)


def crm(node, line):
    return node.run(["crm", *line.split()]).stdout


@pytest.mark.both_engines
def test_pending_changes_survive_a_failover_a_controller_restart_and_a_resize(make_cluster):
    cluster = make_cluster(3)
    lab, node = cluster.lab, cluster.lab["node3"]
    crm(node, "-w configure location second service 50: node2")
    with prompt(node) as terminal:
        enter(terminal, "location away service -inf: node2")
        assert "nothing would be done" in enter(terminal, "ptest")

        lab.power_cut("node1")
        lab.wait_for("the failover", lambda: "node2" in crm(node, "resource locate two"))
        cluster.wait_running(on="node3")
        terminal.resize(120, 50)
        assert re.search(r"two \S+ Started node2", enter(terminal, "crm status"))
        assert "node1" in enter(terminal, "health --quiet")
        assert "service move from node2 to node3 (one, two)" in enter(terminal, "commit", QUESTION)
        assert "still pending" in answer(terminal, "", PENDING)

        killed = node.kill_daemon("crmd")
        lab.wait_for("a new controller", lambda: set(node.daemon_pids("crmd")) - {killed})
        lab.wait_for("the join", lambda: "Online: [ node2 node3 ]" in node.run(["crm_mon", "-1"], check=False).stdout)
        crm(node, "-w configure property cluster-recheck-interval=5min")
        terminal.resize(60, 30)
        assert "+location away service -inf: node2" in enter(terminal, "commit -w", QUESTION)
        assert "committed the changes to away" in answer(terminal, "y", CLEAN)
        terminal.child.send(CTRL_D)
        assert terminal.exit_code() == 0
    assert "node3" in crm(node, "resource locate two")


def test_lost_connection_conflict_and_rollback(make_cluster):
    lab = make_cluster(2).lab
    node = lab["node1"]
    with prompt(node) as terminal:
        block = "set two.monitor.timeout 33s\rlocation never three -inf node2\rdelete then\rcommit"
        assert "this line was rejected: location never" in enter(terminal, f"\x1b[200~{block}\x1b[201~", QUESTION)
    crm(lab["node2"], "configure set two.monitor.timeout 44s")
    crm(node, "-w configure set one.monitor.timeout 55s")

    with prompt(node) as terminal:
        assert "another session has uncommitted changes" in terminal.text()
        (saved,) = re.findall(r"(\w{6}) \d{4}-", enter(terminal, "recover", CLEAN))
        assert "recovered the changes to two, then" in enter(terminal, f"recover {saved}")

    with prompt(node) as terminal:
        (saved,) = re.findall(r"(\w{6}) \d{4}-", enter(terminal, "recover", CLEAN))
        enter(terminal, f"recover {saved}")
        conflict = enter(terminal, "commit", "(mine/theirs)")
        assert re.search(r"primitive two .* Theirs \(by root on node2 .*=44s .* Mine: .*=33s", conflict)
        assert "this line was rejected" in answer(terminal, "mine", QUESTION)
        answer(terminal, "y", CLEAN)
        assert "no other session" in enter(terminal, "recover", CLEAN)
    assert re.findall(r"=(33|44|55)s", crm(node, "configure show one two")) == ["55", "33"]

    crm(node, "-w resource stop service")
    crm(node, "-w resource start service")
    for option, code, result in (("-n", 1, "nothing was changed"), ("-w", 0, "was undone")):
        assert "node1" in crm(node, "resource locate two")
        with Terminal.on_node(node, ["crm", option, "configure", "undo"]) as terminal:
            terminal.wait(result)
            assert "stop on node1 (one, two)" in terminal.output
            assert terminal.exit_code() == code
    assert "target-role=Stopped" in crm(node, "configure show service")


def test_only_the_prompt_asks_before_ending_maintenance(make_cluster):
    node = make_cluster(2).lab["node1"]
    crm(node, "maintenance on")
    crm(node, "resource stop service")
    with prompt(node) as terminal:
        assert "the cluster will stop" in enter(terminal, "crm maintenance off", QUESTION)
        assert "maintenance was not ended" in answer(terminal, "n", CLEAN)
    for option, code in (("-n", 1), ("--dry-run", 0), ("-w", 0)):
        assert "maintenance-mode=true" in crm(node, "configure show")
        with Terminal.on_node(node, ["crm", option, "maintenance", "off"]) as terminal:
            terminal.wait("the cluster will stop")
            assert terminal.exit_code() == code
    assert "maintenance-mode=true" not in crm(node, "configure show")
