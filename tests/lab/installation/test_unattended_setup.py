"""Runs the procedures of unattended-setup.md on both cluster stacks."""

import json

import pytest
import yaml

from tests.drivers.testbed.journal import read, starts
from tests.lab.debian_site import Site, machines
from tests.manual import Block, block

WATCHED = (
    "docs/user/unattended-setup.md",
    "manage/nodes/joining/",
    "crmsh/levels/setup/cluster_init",
    "crmsh/levels/setup/cluster_join.py",
    "manage/nodes/setup/",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800), pytest.mark.parametrize("engine", ["heartbeat", "corosync"])]
SERVICE = """\
primitive power stonith:fence_lab socket=/lab/power pcmk_host_list="node1 node2 node3"
primitive service ocf:lab:Logged lab=/lab
location first service rule 1000: #uname ne node2
"""
JOIN = "pacekeeper crm --json cluster join --if-needed --standby --token-file -"


def result(site: Site, command: Block, on: str) -> str:
    return json.loads(site.do(command.text.replace("crm ", "crm --json ", 1), on))["result"]


def join(site: Site, name: str, invitation: str, options: str = "") -> dict:
    return json.loads(site.do(f"{JOIN} {options} || true", name, stdin=invitation))


def assert_service_never_moved(site: Site, standby: str) -> None:
    site.says("crm_mon -1", f"{standby}: standby", on="node2")
    site.settle("node2")
    assert starts(read(site.lab.journal), "service") == ["node2"]


@pytest.mark.long(seconds=120, watches=WATCHED)
def test_commands_can_be_repeated_and_nodes_join_in_standby(engine: str) -> None:
    """The new node's name sorts first, so that it wins a tied DC election."""
    with machines(3, packages=("corosync",) if engine == "corosync" else ()) as site:
        site.install()
        assert "state: new" in site.do(block("unattended-setup.md", "`new` on every machine"))
        init = block("unattended-setup.md", "save an invitation").replacing({"shop": f"shop --engine {engine}"})
        assert result(site, init, "node2") == "changed"
        site.do("crm -w configure load update -; cp invitation /lab", "node2", stdin=SERVICE)
        site.do("cp /lab/invitation .")
        joining = block("unattended-setup.md", "Copy the file to that machine")
        assert [result(site, joining, "node1") for _ in range(2)] == ["changed", "unchanged"]
        assert_service_never_moved(site, "node1")
        assert result(site, init, "node2") == "unchanged"
        assert join(site, "node1", site.do("cat invitation", "node2"))["result"] == "unchanged"

        # A remote node, with the same token and with a new one.
        site.ask("systemctl disable --now corosync", "node3")
        invitation = site.do("crm cluster add --remote node3", "node2")
        assert [join(site, "node3", invitation)["result"] for _ in range(2)] == ["changed", "unchanged"]
        assert join(site, "node3", site.do("crm cluster add --remote node3", "node2"))["result"] == "unchanged"
        assert_service_never_moved(site, "node3")
        removal = block("unattended-setup.md", "To remove a node")
        of_remote = removal.replacing({"node1": "node3"})
        assert [result(site, of_remote, "node2") for _ in range(2)] == ["changed", "unchanged"]

        # A second cluster with the same name is not mistaken for the first.
        site.do("crm cluster stop", "node1")
        site.do("crm node online node1", "node2")
        site.do("crm cluster leave -y", "node3")
        site.do(init, "node3")
        assert "belongs to another cluster" in str(join(site, "node1", site.do("cat invitation", "node3")))

        # A replacement machine, whose predecessor was not in standby.
        site.do("rm -r /etc/ha.d/ha.cf /var/lib/pacekeeper/cib", "node1")
        assert join(site, "node1", site.do("crm cluster add", "node2"), "-y")["result"] == "changed"
        assert_service_never_moved(site, "node1")
        site.do(block("unattended-setup.md", "end the standby"))
        assert site.wait_running("service", but_on="node2") == "node1"

        # A removal that was interrupted after the node had lost its vote.
        site.do("""crm -w node standby node1; cibadmin --delete --xpath "//nodes/node[@uname='node1']" """, "node2")
        assert [result(site, removal, "node2") for _ in range(2)] == ["changed", "unchanged"]
        assert "node1" not in site.do("cat /etc/ha.d/ha.cf /etc/corosync/corosync.conf", "node2")
        site.says("pacekeeper crm cluster info", "state: removed", on="node1")
        assert "no cluster was created" in site.ask(init.text, "node1")
        assert site.lab.fencings == []


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_machines_boot_in_any_order_from_the_same_user_data(engine: str) -> None:
    with machines(3, packages=("corosync",) if engine == "corosync" else ()) as site:
        key = site.do(block("unattended-setup.md", "Generate a key")).strip()
        addresses = {f"10.0.0.{name[-1]}": site[name].address for name in site.names}
        example = block("unattended-setup.md", "that have Pacekeeper installed")
        data = yaml.safe_load(example.replacing({"KEY": key, "heartbeat": engine, **addresses}).text)
        (file,), (command,) = data["write_files"], data["runcmd"]
        command += " --fast-failover --deadtime 10"  # The test waits for initdead.

        def first_boot(name: str) -> None:
            site.install([name])
            site.do(f"cat >{file['path']}; {command}", name, stdin=file["content"])

        first_boot("node3")
        first_boot("node1")
        site.says("crm cluster status", "members: node1, node3", "coordinator: node")
        assert "quorum: no" in site.do("crm cluster info")
        first_boot("node2")
        site.wait_online()
        site.says("crm cluster info", "cluster: shop", "quorum: yes")
        site.configure(SERVICE.replace(" ne ", " eq "))
        site.wait_running("service")
        assert "already belongs to shop" in site.do(f"{command} 2>&1")

        site.do("crm cluster stop", "node1")
        site.replace("node1")
        site.boot("node1")
        first_boot("node1")
        site.wait_online()
        assert site.wait_running("service", on="node1") == "node2"
        assert not any("cib divergences" in said for said in site.everywhere("crm_mon -1; crm cluster health || true"))

        new = site.add()
        site.install([new])
        assert join(site, new, site.do("crm cluster add"))["result"] == "changed"
        assert_service_never_moved(site, new)
        assert site.lab.fencings == []
