"""`crm configure rsctest` tests a dependent stack on real nodes while the cluster is asked to start it."""

import pytest

from lab.namespaces.lab import Lab

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]

HA_CF = "node node1 node2\nbcast eth0\ndeadtime 15\ncrm yes\n"
AGENT = """\
#!/bin/sh
state=/run/$OCF_RESOURCE_INSTANCE.active
case $1 in
meta-data) echo '<resource-agent name="Layer"/>' ;;
monitor) [ -e "$state" ] || exit 7 ;;
start)
    [ "$OCF_RESOURCE_INSTANCE" = lower ] || [ -e /run/lower.active ] || exit 1
    touch "$state"
    while [ -e /run/hold ]; do sleep 0.1; done ;;
stop) rm -f "$state" ;;
esac
"""
SERVICE = """\
property stonith-enabled=false
op_defaults timeout=300s
primitive lower ocf:lab:Layer
primitive upper ocf:lab:Layer
group stack lower upper meta target-role=Stopped
location preferred stack inf: node2
"""


@pytest.mark.long(
    seconds=25, watches=("manage/resources/operations/resource_test.py", "crmsh/levels/configuration/agent_commands.py")
)
def test_nothing_else_starts_a_resource_during_its_test(tmp_path) -> None:
    with Lab.create(["node1", "node2"]) as lab:
        (tmp_path / "Layer").write_text(AGENT)
        lab.install_script(tmp_path / "Layer", "/usr/lib/ocf/resource.d/lab/Layer")
        lab.write_cluster_files(HA_CF, f"auth 1\n1 aes256-gcm {'0123456789abcdef' * 4}\n")
        lab.boot()
        lab.start()

        def run(node, line, **options):
            return lab[node].run(line.split(), **options)

        def active():
            return [node for node in lab.nodes if not run(node, "test -e /run/lower.active", check=False).returncode]

        lab.wait_for(
            "both nodes join", lambda: "Online: [ node1 node2 ]" in run("node1", "crm_mon -1", check=False).stdout
        )
        run("node1", "crm -w configure load update -", stdin=SERVICE)

        run("node2", "touch /run/lower.active")
        assert "stopped on node2" in run("node1", "crm configure rsctest stack", check=False).stderr
        run("node2", "rm /run/lower.active")

        run("node1", "touch /run/hold")
        test = lab["node1"].spawn(["crm", "configure", "rsctest", "stack", "node1", "node2"])
        lab.wait_for("the test starts the first resource", lambda: bool(active()) or test.poll() is not None)
        assert "another test" in run("node2", "crm configure rsctest stack", check=False).stderr
        assert run("node2", "crm -w resource start stack", check=False).returncode == 1
        assert active() == ["node1"]
        run("node1", "rm /run/hold")
        out, err = test.communicate()
        assert test.returncode == 0, out + err
        assert "node2: upper start: right" in out

        run("node1", "crm_resource --wait")
        assert active() == ["node2"]
        assert "would stop upper" in run("node1", "crm resource stop --safe lower", check=False).stderr
