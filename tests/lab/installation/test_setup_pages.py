"""Follows the manual to set up alerts, users, the console, a new key and an arbiter, then reboots the nodes."""

import pytest

from tests.lab.debian_site import machines
from tests.lab.manual_service import give_service, survives_a_power_cut_and_a_reboot
from tests.manual import block

PAGES = ("alerts", "console", "keys", "quorum", "remote-administration", "security")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

NODES, THIRD = ("node1", "node2"), "node3"
OUR_TOOLS = "PATH=/usr/lib/pacekeeper/bin:$PATH\n"
"""Outside the cluster, the usual command names belong to the Heartbeat and Pacemaker packages of the test machine."""


@pytest.mark.long(seconds=200, watches=tuple(f"docs/user/{page}.md" for page in PAGES))
def test_alerts_users_console_key_and_arbiter_survive_reboots() -> None:
    with machines(3, packages=["openssh-server"]) as site:
        site.allow_ssh()
        site.install()
        site.form(NODES)
        give_service(site)

        site.everywhere(block("alerts.md", "Create the log directory"), NODES)
        site.do(block("alerts.md", "configure and test the alert"))

        site.do(block("remote-administration.md", "enable the listener"), stdin="a-long-password\n")
        site.do(block("remote-administration.md", "This command creates the file"))
        site.everywhere("useradd carol", NODES)
        site.everywhere(block("security.md", "Add the user to").replacing({"alice": "carol"}), NODES)
        site.do(block("security.md", "define a role"))
        assert "primitive vip" in site.do("runuser -u carol -- /usr/sbin/crm configure show")

        site.do("scp node1:/etc/ha.d/remote/ca.pem .", THIRD)
        login = block("remote-administration.md", "## Connecting from a workstation").text
        assert "Online: [ node1 node2 ]" in site.do(f"{OUR_TOOLS}export CIB_passwd=a-long-password\n{login}", THIRD)

        site.do(block("console.md", "### Reverse proxy"))
        assert "--behind 10.0.0.5" in site.do("cat /etc/default/pacekeeper-console").replace("=", " ")
        site.do("crm console disable")
        site.do(block("console.md", "## Enabling the console"))
        site.do("crm console enable --all")
        tunnel = block("console.md", "forward its port over SSH")
        assert site.do(tunnel, THIRD, stdin="ssh node3 ss -Hltn\n").count("127.0.0.1:40123") == 1

        key = site.do("cat /etc/ha.d/authkeys")
        site.do(block("keys.md", "## Rotating the cluster key"))
        assert key not in site.everywhere("cat /etc/ha.d/authkeys", NODES)

        site.do(block("quorum.md", "copy the cluster key to the arbiter").replacing({"third": THIRD}))
        site.do(OUR_TOOLS + block("quorum.md", "start the arbiter and enable it").text, THIRD)
        line = block("quorum.md", "Add the arbiter to ha.cf")
        site.do("cat >>/etc/ha.d/ha.cf", stdin=line.replacing({"third": THIRD, "192.0.2.7": site[THIRD].address}).text)
        site.do("crm cluster copy /etc/ha.d/ha.cf")
        site.reboot(THIRD)

        survives_a_power_cut_and_a_reboot(site, *NODES)
        assert any("fenc" in text for text in site.everywhere("cat /var/log/cluster/events || :", NODES))
        site.says("systemctl is-active heartbeat-arbiter", "active\n", on=THIRD)
        for name in NODES:
            site.says("heartbeat status", THIRD, on=name)
            site.says("crm console status", ":7630", on=name)
            site.says("ss -Hltn", ":9898", on=name)
