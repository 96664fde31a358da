"""What the smaller pages of docs/user set up on a cluster's machines, typed as it stands; it outlasts their reboots."""

import pytest

from tests.lab.debian_site import machines
from tests.lab.manual_service import give_service, survives_a_power_cut_and_a_reboot
from tests.manual import block
from tests.run import ROOT

PAGES = ("agents", "alerts", "classic-files", "console", "remote", "security", "two-nodes")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

NODES, THIRD = ("node1", "node2"), "node3"


@pytest.mark.long(seconds=200, watches=tuple(f"docs/user/{page}.md" for page in PAGES))
def test_agents_alerts_users_a_console_another_key_and_an_arbiter() -> None:
    with machines(3, packages=["openssh-server", "nginx-common"]) as site:
        site.allow_ssh()
        site.install()
        site.form(NODES)
        give_service(site)

        agent = "/usr/lib/ocf/resource.d/site/CronJobs"
        site.do(f"install -D /usr/lib/ocf/resource.d/lab/Logged {agent}")
        site.do(block("agents.md", "Take a provider of your own"))
        site.do(f"test -x {agent}", "node2")
        on_each, once = block("agents.md", "can be a resource without an agent").commands
        site.everywhere(on_each, NODES)
        assert "WARNING" not in site.do(f"{once} 2>&1")
        site.wait_running("web")

        alerts = block("alerts.md", "Agents written for Pacemaker's alerts run unchanged")
        site.do(alerts.commands[1], "node2")
        site.do(alerts.replacing({"examples/": f"{ROOT}/examples/"}))

        site.do(block("remote.md", "## On a node, once"), stdin="a-long-password\n")
        site.everywhere("useradd alice", NODES)
        site.do(block("security.md", "## Giving a user rights"))
        assert "primitive vip" in site.do("runuser -u alice -- /usr/sbin/crm configure show")

        site.do(block("console.md", "## On a node"))
        site.do(block("console.md", "crm console disable").commands[0])

        key = site.do("cat /etc/ha.d/authkeys")
        site.do(block("security.md", "## The cluster's key"))
        assert key not in site.everywhere("cat /etc/ha.d/authkeys", NODES)

        copy, enable = block("two-nodes.md", "## An arbiter").replacing({"third": THIRD}).commands
        site.do(copy)
        site.do(f"pacekeeper {enable}", THIRD)  # Debian's heartbeat has the name there
        line = block("two-nodes.md", "and in `ha.cf` of both nodes")
        site.do("cat >>/etc/ha.d/ha.cf", stdin=line.replacing({"third": THIRD, "192.0.2.7": site[THIRD].address}).text)
        site.do(block("classic-files.md", "haresources is a short way to a first configuration"))
        site.reboot(THIRD)

        survives_a_power_cut_and_a_reboot(site, *NODES)
        site.wait_running("web")
        assert any("fenc" in text for text in site.everywhere("cat /var/log/cluster/events || :", NODES))
        site.says("systemctl is-active heartbeat-arbiter", "active\n", on=THIRD)
        for name in NODES:
            site.says("heartbeat status", THIRD, on=name)
            site.says("crm console status", ":7630", on=name)
            site.says("ss -Hltn", ":9898", on=name)
