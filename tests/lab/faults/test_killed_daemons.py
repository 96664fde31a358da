"""Without fencing, systemd's part in stopping the resources of a node whose daemons are killed or hang."""

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import Node
from tests.drivers.testbed.journal import read
from tests.drivers.testbed.remote_nodes import add_machine
from tests.drivers.testbed.systemd_node import PATH, SystemdNode, unavailable
from tests.lab.conftest import KEYS, ha_cf
from tests.run import ROOT

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-")]

WAIT_S = 180
REMOTED = "pacekeeper-remoted.service"


def shell(node, line, *, check=True):
    return node.run(["sh", "-c", line], check=check, timeout=WAIT_S).stdout


def prepare(lab):
    """The deadtime leaves a busy machine time to start ExecStopPost."""
    lab.write_cluster_files(ha_cf(list(lab.nodes), initdead=30).replace("deadtime 1\n", "deadtime 10\n"), KEYS)


def history(lab):
    return [f"{line.node} {line.what.removesuffix('-end')}" for line in read(lab.journal) if line.what.endswith("-end")]


def wait_for_start(lab, node):
    lab.wait_for(f"db starts on {node}", lambda: history(lab)[-1:] == [f"{node} start"], WAIT_S)


def configure(lab, preferred, nodes=""):
    shell(lab["node1"], f"crm cluster wait_for_startup {WAIT_S}")
    db = f"primitive db ocf:lab:Logged params lab={lab.directory}\nlocation home db 100: {preferred}\n"
    for lines in (f"property stonith-enabled=false\n{nodes}", db):
        lab["node1"].run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)
        shell(lab["node1"], "crm_resource --wait")
    wait_for_start(lab, preferred)


@pytest.mark.long(
    seconds=60, watches=("heartbeat/heartbeat.service", "heartbeat/last_words.py", "heartbeat/daemon/crash_cleanup.py")
)
def test_a_killed_unit_stops_its_resources_and_reports_a_failed_stop():
    with Lab.create(["node1"], Node) as lab:
        survivor, victim = lab["node1"], lab.add_node("node2", SystemdNode)
        prepare(lab)
        victim.install_units({})
        lab.boot()
        survivor.start()
        configure(lab, "node2")

        shell(survivor, "crm maintenance on && crm_resource --wait")
        shell(victim, "systemctl stop heartbeat && mv /etc/ha.d/authkeys /run && ! systemctl start heartbeat")
        shell(
            victim, f"mv /run/authkeys /etc/ha.d && systemctl start heartbeat && crm cluster wait_for_startup {WAIT_S}"
        )
        shell(survivor, "crm maintenance off && crm_resource --wait")
        assert history(lab) == ["node2 start"]

        shell(victim, "systemctl kill -s KILL heartbeat")
        wait_for_start(lab, "node1")
        assert history(lab) == ["node2 start", "node2 stop", "node1 start"]
        assert "peer.empty" in survivor.file("/var/log/ha-log").read_text()

        victim.start()
        wait_for_start(lab, "node2")
        shell(victim, f"mkdir -p {lab.directory}/faults && echo 1 >{lab.directory}/faults/db.stop.node2")
        shell(victim, "systemctl kill -s KILL heartbeat")
        warning = "Failover is blocked"
        lab.wait_for("health reports it", lambda: warning in shell(survivor, "crm cluster health", check=False), WAIT_S)
        assert history(lab)[-1].startswith("node2")
        on_terminal = "script -qec 'crm status' /dev/null"
        assert warning in shell(survivor, on_terminal)
        shell(survivor, "stonith_admin --confirm=node2")
        wait_for_start(lab, "node1")
        lab.wait_for("the warning ends", lambda: warning not in shell(survivor, on_terminal), WAIT_S)


@pytest.mark.long(seconds=90, watches=("remoted/",))
def test_a_remote_node_whose_processes_all_hang_is_restarted_when_its_lease_ends():
    with Lab.create(["node1"]) as lab:
        prepare(lab)
        machine = add_machine(lab, "db8", SystemdNode)
        machine.node.install_units(
            {
                "heartbeat.service": None,
                "multi-user.target": f"[Unit]\nRequires=basic.target\nAfter=basic.target\nWants={REMOTED}\n",
                REMOTED: (ROOT / "remoted" / REMOTED).read_text(),
                f"{REMOTED}.d/path.conf": f"[Service]\nEnvironment=PATH={PATH}\n",
            }
        )
        lab.boot()
        lab.start(["node1"])
        lab.wait_for("the daemon listens", lambda: "waiting for the cluster" in machine.log(), WAIT_S)
        watchdog = f"systemctl show --value -p WatchdogUSec {REMOTED}"
        lab.wait_for(
            "the watchdog is off without a lease", lambda: shell(machine.node, watchdog).strip() == "0", WAIT_S
        )
        configure(lab, "db8", machine.lines())

        machine.node.unplug()
        shell(machine.node, f"systemctl kill -s STOP {REMOTED}")

        wait_for_start(lab, "node1")
        assert history(lab) == ["db8 start", "db8 stop", "node1 start"], machine.log()
