"""The PCMK_ node options on real daemons. A panic ends only the lab node's PID namespace."""

import signal

import pytest

from tests.drivers.testbed.remote_nodes import add_machine
from tests.lab.operation.test_private_attributes import pair

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]
WATCHES = ("ipc/node_options.py", "ipc/system/reboot.py", "crmd/dc/start_states.py", "crmd/recorded/start_state.py")
STANDBY = "PCMK_node_start_state=standby"


def start_in_standby(nodes):
    """Start node2 while node1 runs a resource that prefers node2."""
    nodes.lab["node1"].start()
    nodes.start("node2", seen_by="node1")
    nodes.do("node2", "heartbeat stop")
    nodes.do("node1", "crm -F configure primitive a ocf:pacekeeper:Dummy; crm -F configure location l a 50: node2")
    nodes.do("node1", "crm_resource --wait")
    nodes.do("node2", f"{STANDBY} heartbeat start")
    wait_for_standby(nodes, "node2")
    log = nodes.do("node1", "cat /var/log/ha-log")
    assert ("a_start_0 on node1" in log, "a_stop_0" in log) == (True, False)


def wait_for_standby(nodes, name):
    query = f"crm_standby -l forever -N {name} -Gq"
    nodes.lab.wait_for(f"{name} is in standby", lambda: nodes.do("node1", query) == "on")
    nodes.do("node1", "crm_resource --wait")


@pytest.mark.long(seconds=45, watches=WATCHES)
@pytest.mark.both_engines
def test_start_state_applies_once_and_fail_fast_powers_the_node_off(tmp_path):
    with pair(tmp_path / "agent") as nodes:
        lab, node2 = nodes.lab, nodes.lab["node2"]
        nodes.do("node2", "echo PCMK_fail_fast=maybe >/etc/default/heartbeat")
        assert "heartbeat:1: invalid PCMK_fail_fast" in nodes.do("node2", "! heartbeat start 2>&1")
        nodes.do("node2", "rm /etc/default/heartbeat")
        start_in_standby(nodes)

        lab.wait_for("the start state is settled", lambda: not node2.directories().start_state_pending.exists())
        nodes.do("node1", "crm_standby -N node2 -v off; crm_resource --wait")
        node2.kill_daemon("crmd")
        lab.wait_for("node2 has joined again", lambda: not nodes.code("node2", "crm_resource --wait"))
        assert nodes.do("node1", "crm_standby -N node2 -Gq") == "off"

        remote = add_machine(lab, "r1")
        remote.boot()
        nodes.do("r1", f"{STANDBY} setsid -f pacekeeper-remoted >/dev/null 2>&1")
        lab.wait_for("r1 listens", lambda: " [started]" in remote.log())
        lab["node1"].run(["crm", "configure", "load", "update", "-"], stdin=f"{remote.lines()}location r a 99: r1\n")
        wait_for_standby(nodes, "r1")
        assert "a_stop_0 on node2" not in nodes.do("node1", "cat /var/log/ha-log")
        assert nodes.do("r1", "attrd_updater -z -n cpu -U 2; attrd_updater -n cpu -Qq") == "2"

        nodes.do("node2", f"heartbeat stop; {STANDBY} PCMK_fail_fast=yes PCMK_panic_action=sync-off heartbeat start")
        wait_for_standby(nodes, "node2")
        node2.kill_daemon("lrmd")
        lab.wait_for("node2 is off", lambda: not node2.is_on)
        # reboot(2) ends a PID namespace with SIGINT for a power-off, and with SIGHUP for a restart.
        assert node2._holder.returncode == -signal.SIGINT  # noqa: SLF001
