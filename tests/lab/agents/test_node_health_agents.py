"""Run the agents that set node attributes, and link monitoring, in a cluster with a remote node."""

import pytest

from tests.lab.remote_nodes.test_remote_nodes import WAIT_S, make_site  # noqa: F401
from tests.manual import block

pytestmark = pytest.mark.lab

# ruff: noqa: F811
INSTALLED = "/usr/lib/ocf/resource.d/pacemaker"
OTHERS = """
primitive cpu HealthCPU yellow_limit=0 red_limit=0 op monitor interval=60s timeout=100s
primitive wait HealthIOWait yellow_limit=100 red_limit=100 op monitor interval=60s timeout=100s
primitive smart HealthSMART op monitor interval=60s timeout=100s
primitive speed ifspeed iface=eth0 op monitor interval=60s timeout=100s
primitive flag attribute op monitor interval=60s timeout=100s
primitive page ocf:pacemaker:ClusterMon htmlfile=/run/page.html pidfile=/run/page.pid \\
    extra_options="-E /usr/sbin/note" op monitor interval=5s timeout=100s
group others cpu wait smart speed flag page
location others-here others inf: node1
"""
PROGRAMS = r"""
cd /usr/sbin; echo '#!/bin/sh' | tee smartctl >note; chmod +x smartctl note
echo 'echo SMART support is: Enabled; echo SMART overall-health self-assessment test result: PASSED' >>smartctl
echo 'echo $CRM_notify_rsc $CRM_notify_task >>/run/notes' >>note
mkdir /run/disk; mount -t tmpfs -o size=16m disk /run/disk
"""


@pytest.mark.long(seconds=50, watches=("ocf/SysInfo.py", "ocf/ClusterMon.py", "ocf/lib/node_attributes.py"))
@pytest.mark.parametrize("agents", ["built-in", "installed"])
def test_service_leaves_a_node_with_a_full_disk_and_returns(make_site, agents):
    site = make_site()
    if agents == "installed" and not site.here(f"ls {INSTALLED}/SysInfo || true"):
        pytest.skip("Pacemaker's agents are not installed")
    hide = f"[ ! -d {INSTALLED} ] || mount -t tmpfs none {INSTALLED}" if agents == "built-in" else ""
    for node in site.lab.nodes.values():
        node.run(["sh", "-ec", PROGRAMS + hide])

    def await_output(command: str, text: str) -> None:
        site.lab.wait_for(f"{command}: {text}", lambda: text in site.here(f"{command} || true"), WAIT_S)

    site.configure("op_defaults timeout=100s" + OTHERS)
    site.placed(page="node1")
    values = dict.fromkeys(("#health-cpu", "#health-iowait", "#health-smart"), "green")
    for name, value in (values | {"ifspeed": "10000", "opa-flag": "1"}).items():
        await_output(f"attrd_updater -Q -n '{name}'", f'value="{value}"')
    example = block("agents.md", "disk is nearly full")
    for command in example.replacing({"/var": "/run/disk", "1G": "5M disk_unit=M", "60s": "10s"}).commands:
        site.here(command)
    await_output("attrd_updater -Q -N db7 -n '#health_disk'", "green")
    assert site.story() == ["db7 start"]

    site.there("fallocate -l 14M /run/disk/big")
    site.placed(web=tuple(site.members))
    site.there("rm /run/disk/big")
    site.placed(web="db7")
    await_output("cat /run/notes", "web start")
    await_output("cat /run/page.html", "space-clone")

    site.here("crm resource stop others")
    site.placed(cpu=None)
    assert site.here("attrd_updater -Q -q -n opa-flag; pgrep -f '[p]age.html'; ls /run/page.pid; true") == "0"
    assert "Failed" not in site.here("crm_mon -1")


@pytest.mark.long(seconds=30, watches=("ocf/IPaddr2.py",))
def test_address_follows_the_link_and_recovers_after_all_nodes_have_lost_it(make_site):
    site = make_site()
    nodes = [site.lab[name] for name in site.members]
    for node in nodes:
        node.run(["sh", "-ec", "ip link add lan up type veth peer name port; ip link set port up"])
    site.configure(
        "primitive vip ocf:pacekeeper:IPaddr2 ip=192.0.2.9 nic=lan op monitor interval=1s\n"
        "location first vip 10: node1\nlocation never vip -inf: db7"
    )
    site.here("crm resource meta vip set start-retry-delay 5s")
    site.here("crm resource param vip set check_link_status true")
    site.placed(vip="node1")
    for node, state, holder in ((nodes[0], "down", "node2"), (nodes[1], "down", None), (nodes[0], "up", "node1")):
        node.run(["ip", "link", "set", "port", state])
        site.placed(vip=holder)
    assert ["192.0.2.9" in node.run(["ip", "address"]).stdout for node in nodes] == [True, False]
    assert site.fenced() == []
