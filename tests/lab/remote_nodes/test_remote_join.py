"""Follows the manual to add a remote node, then reboots, rejoins and removes it."""

from __future__ import annotations

import pytest

from tests.lab.debian_site import Site, machines
from tests.lab.plain_site import join_line
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(900)]

MACHINE = "node3"
UNIT = "pacekeeper-remoted"
WEB = "[Service]\nExecStart=/bin/sleep infinity\n"
SERVICE = "primitive web systemd:web op monitor interval=10s\nlocation there web 100: db7\n"
FIREWALL = """
add table inet firewall
add chain inet firewall in { type filter hook input priority 0; }
add rule inet firewall in tcp dport 3121 drop
"""


def invited(site: Site, on: str) -> str:
    """Create an invitation, and return the manual's join command with the real address and token."""
    *_, address, token = join_line(site.do(block("remote-nodes.md", "create an invitation"), on)).split()
    typed = block("remote-nodes.md", "run the join command that was printed").replacing(
        {"192.0.2.1": address, "n4ysjrxg-example-token": token}
    )
    return f"pacekeeper {typed.commands[0]}"


def wait_web(site: Site, node: str) -> None:
    site.wait(f"web runs on {node}", lambda: site.where("web") == [node])


@pytest.mark.long(
    seconds=120,
    watches=("docs/user/remote-nodes.md", "manage/nodes/joining/", "remoted/", "crmd/remote_access/", "packages/"),
)
def test_remote_node_can_join_reboot_rejoin_and_leave() -> None:
    with machines(3, units={"web.service": WEB}) as site:
        site.install()
        site.form(("node1", "node2"), fencing=False)
        site.configure("property stonith-enabled=false\nrsc_defaults resource-stickiness=0")
        site.do("crm cluster stop", "node2")
        line = invited(site, "node1")
        assert "this machine is a member of a cluster" in site.ask(line, "node2")

        site.do("nft -f -", MACHINE, stdin=FIREWALL)
        assert "open TCP port 3121 for all members in the firewall of db7" in site.ask(line, MACHINE)
        assert "db7" not in site.do("crm configure show")
        assert site.ask(f"systemctl is-active {UNIT}; ls /etc/ha.d/machines", MACHINE).startswith("inactive\nls: ")
        site.do("nft delete table inet firewall", MACHINE)

        assert "this machine is the remote node db7" in site.do(f"{line} 2>&1", MACHINE)
        site.do("crm cluster start", "node2")
        site.wait_online("node1", "node2")
        assert site.do("ls /etc/ha.d/machines", MACHINE).split() == ["ca.pem", "machine.pem"]
        assert not site.do("find /etc/ha.d /var/lib/pacekeeper -name ha.cf -o -name authkeys -o -name cib.xml", MACHINE)
        site.configure(SERVICE)
        wait_web(site, "db7")
        site.assert_ready_to_fail_over()
        assert site.do("crm_node -n", MACHINE).strip() == "db7"
        assert f"{UNIT}.service" in site.do("systemctl show --value -p Before web", MACHINE)

        # The member that was off gets its certificate by itself, and can take the connection.
        site.says("crm cluster check", "all members have the certificate for remote nodes")
        site.do("crm -w resource move db7 node2")
        assert site.where("db7") == ["node2"]
        assert "db7" not in site.do("crm cluster run true")
        assert "Traceback" not in site.ask("crm cluster health") + site.ask("crm cluster health", MACHINE)

        site.power_off(MACHINE, "systemctl reboot")
        site.wait_running("web", but_on="db7")
        site.boot(MACHINE)
        wait_web(site, "db7")
        site.do("crm cluster stop", MACHINE)
        site.wait_running("web", but_on="db7")
        site.do("crm cluster start", MACHINE)
        wait_web(site, "db7")

        site.do(f"systemctl reload {UNIT}", MACHINE)
        before = site.do("crm node attribute db7 show certificate")
        site.do(block("keys.md", "replace the CA"))
        assert "this machine is the remote node db7" in site.do(f"{invited(site, 'node2')} -y 2>&1", MACHINE)
        assert site.do("crm node attribute db7 show certificate") != before
        wait_web(site, "db7")
        assert "Failed" not in site.do("crm_mon -1")

        if site.ask("dpkg-query --show pcs").startswith("pcs"):
            assert "Run 'crm cluster remove db7'" in site.ask("pcs cluster node remove-remote db7")
            assert "db7" in site.do("pcs status nodes")
        site.do("crm cluster remove -y db7")
        assert not site[MACHINE].runs("web")
        site.wait_running("web", but_on="db7")
        assert 'uname="db7"' not in site.do("cibadmin -Q")
        site.do("crm cluster leave -y", MACHINE)
        assert site.ask(f"systemctl is-active {UNIT}; systemctl is-enabled {UNIT}", MACHINE).split() == [
            "inactive",
            "disabled",
        ]
