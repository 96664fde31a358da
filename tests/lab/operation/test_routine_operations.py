"""Concurrent joins, log rotation, reloads and restarts on clusters that `crm cluster init` created."""

from concurrent.futures import ThreadPoolExecutor

import pytest

from lab.namespaces.lab import Lab, available

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

KEYS, LOG = "/etc/ha.d/authkeys", "/var/log/pacekeeper/ha-log"
WATCHED = (
    "manage/nodes/joining/",
    "manage/nodes/restarting/",
    "manage/installation/log_rotation.py",
    "heartbeat/daemon/reload_safety_check.py",
)


def run(node, line, code=0):
    done = node.run(["sh", "-ec", line], check=False, timeout=600)
    assert done.returncode == code, f"{node.name}# {line}\n{done.stdout}{done.stderr}"
    return done.stdout + done.stderr


def wait_online(lab, node, names):
    lab.wait_for(f"{names} are online", lambda: f"Online: [ {names} ]" in run(node, "crm_mon -1 || true"))
    run(node, "crm cluster wait_for_startup 300")


def join_at_once(*pairs):
    lines = [inviting.run(["crm", "cluster", "add"], timeout=600).stdout.strip() + " -y" for inviting, _ in pairs]
    with ThreadPoolExecutor() as pool:
        list(pool.map(run, [new for _, new in pairs], lines))


def edited_key_is_not_applied(node):
    run(node, f"cp -p {KEYS} {KEYS}.good; sed -i '2s/$/0/' {KEYS}")
    run(node, f"mv {LOG} {LOG}.1; pacekeeper reopen-logs; test -e {LOG}")
    for line, code in (("heartbeat reload", 6), ("heartbeat restart", 1), ("crm cluster restart", 1)):
        assert "would disconnect it from n1" in run(node, line, code)
    health = run(node, "crm cluster health || true")
    assert "would disconnect it from n1" in health
    assert "heartbeat re" not in health
    run(node, f"cp {KEYS}.good {KEYS}; echo 2 aes256-gcm {'5a' * 32} >>{KEYS}; heartbeat reload")
    assert "would disconnect" in run(node, f"sed -i 's/^auth 1/auth 2/' {KEYS}; heartbeat reload", 6)
    run(node, f"mv {KEYS}.good {KEYS}; heartbeat reload")


@pytest.mark.long(seconds=70, watches=WATCHED)
@pytest.mark.parametrize("engine", ["heartbeat", "corosync"])
def test_routine_operations_cause_no_outage(engine):
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["n1", "n2", "n3", "n4"]) as lab:
        first, second, third, fourth = lab.nodes.values()
        lab.boot()
        # The default timeout is too short for four nodes that share a busy machine.
        run(first, f"crm cluster init -y --fast-failover --engine {engine}")
        run(first, "crm cluster add --withdraw; crm cluster timing set 15s")
        join_at_once((first, second))
        edited_key_is_not_applied(second)

        run(second, "crm cluster stop")
        lab.wait_for("n2 has left", lambda: "n2" not in run(first, "crm_node -p"))
        assert "no quorum after the restart (wait_for_all)" in run(first, "crm cluster restart", 1)
        run(second, "crm cluster start")
        wait_online(lab, second, "n1 n2")

        join_at_once((first, third), (second, fourth))
        run(third, "crm cluster rotate-key")
        conf = "/etc/corosync/corosync.conf" if engine == "corosync" else ""
        (files,) = {run(node, f"cat /etc/ha.d/ha.cf {KEYS} {conf}") for node in lab.nodes.values()}
        assert all(f" {name}\n" in files for name in lab.nodes)
        assert "n1, n2 would lose quorum" in run(first, "crm cluster restart n3 n4", 1)
        run(fourth, "crm cluster restart")
        wait_online(lab, fourth, "n1 n2 n3 n4")
        run(fourth, "crm cluster leave -y")
