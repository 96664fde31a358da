"""Debian's crmsh and pcs find the Corosync tools, reports and Pacemaker files that they depend on."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from tests.lab.debian_site import Site, cluster

WATCHED = ("crmsh/tools/corosync_", "crmd/pacemaker_cib_mirror.py", "manage/support_report/", "crmsh/shell/report_")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]
THEIRS = "crm.distrib -D plain"


@pytest.fixture(params=["heartbeat", "corosync"])
def site(request: pytest.FixtureRequest) -> Iterator[Site]:
    """With a resource that has moved to node2."""
    with cluster(packages=("crmsh", "pcs", "openssh-server"), engine=request.param) as site:
        site.allow_ssh()
        site.do("crm -w configure primitive a ocf:pacemaker:Dummy params fake=1")
        site.do("crm -w configure location there a inf: node2")
        yield site


def corosyncs_tools_answer(site: Site) -> None:
    other = site["node2"].address
    assert f"->{other}) enabled connected" in site.do("corosync-cfgtool -n")
    for line in ("quorumtool -i", "cpgtool", "cmapctl -g runtime.members.2.ip", "cfgtool -a 2"):
        assert other in site.do(f"corosync-{line}")
    assert site.do("corosync-cmapctl -q -g runtime.votequorum.this_node_id", "node2") == "2\n"
    assert int(site.do("corosync-cmapctl -q -g runtime.config.totem.token")) >= 3000
    assert site.do("crm corosync get totem.token") == site.do(f"{THEIRS} corosync get totem.token")
    assert site.do("corosync-cfgtool -R").endswith("Done\n")
    site.do(f"pcs quorum expected-votes 2; pcs cluster reload corosync; {THEIRS} corosync reload; crm corosync reload")
    for shell in ("crm", THEIRS):
        assert "Local node ID 1" in site.do(f"{shell} corosync status")
        assert "Quorate:          Yes" in site.do(f"{shell} corosync status quorum")
    assert "Local node ID 1" in site.do(f"{THEIRS} cluster status")
    assert "not waiting for nodes" in site.ask("pcs quorum unblock --force")


def crmsh_tells_the_history(site: Site) -> None:
    def history(words: str) -> str:
        return site.do(f"{THEIRS} history {words}")

    assert "Nodes: node1 node2\n" in history("info")
    assert "pe-input-" in history("transitions")
    assert history("peinputs").endswith(".bz2\n")
    assert "a_start_0 on node2" in history("resource a")
    assert "members=node1,node2" in history("node node2")
    assert " node2 heartbeat[" in history("log")
    assert "a_start_0" in history("events")
    assert "Transition node" in history("latest")
    site.do(f"{THEIRS} report /root/theirs")
    listed = site.do("tar tf theirs.tar.bz2").split()
    assert {f"theirs/{node}/{name}" for node in site.names for name in ("ha-log.txt", "RUNNING")} <= set(listed)
    assert "a_start_0 on node2" in site.do(f"{THEIRS} -H /root/theirs.tar.bz2 history resource a")
    assert "a on node2" in site.do("crm -H /root/theirs.tar.bz2 history transitions").replace("to node2", "on node2")


def pcs_goes_back(site: Site) -> None:
    def fake() -> str:
        return site.do("crm_resource -r a -g fake").strip()

    site.do("pcs config backup /lab/saved")
    site.do("pcs resource update a fake=2")
    site.says("cat /var/lib/pacemaker/cib/cib.xml", 'name="fake" value="2"')
    number = site.do("pcs config checkpoint").splitlines()[-1].split()[1].rstrip(":")
    assert "fake=1" in site.do(f"pcs config checkpoint view {number}")
    site.do(f"pcs config checkpoint diff {number} live; pcs config checkpoint restore {number}")
    assert fake() == "1"
    site.do("pcs resource update a fake=3")
    assert "Cluster is currently running" in site.ask("pcs config restore --local /lab/saved.tar.bz2")
    site.everywhere("pcs cluster stop --force")
    site.everywhere("pcs config restore --local /lab/saved.tar.bz2")
    site.everywhere("pcs cluster start")
    site.wait_online(*site.names)
    assert fake() == "1"
    site.wait("a runs again", lambda: "node2" in site.ask("crm_resource -W -r a"))


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_corosync_tools_crmsh_history_and_pcs_restore_work(site: Site) -> None:
    corosyncs_tools_answer(site)
    crmsh_tells_the_history(site)
    pcs_goes_back(site)


@pytest.mark.long(seconds=60, watches=WATCHED[:1])
def test_pcs_quorum_unblock_ends_the_wait_for_an_offline_node() -> None:
    with cluster(packages=("pcs",)) as site:
        site.everywhere("sed -i '/^wait_for_all/d' /etc/ha.d/ha.cf; echo 'wait_for_all on' >>/etc/ha.d/ha.cf")
        site.everywhere("systemctl stop heartbeat")
        site.do("sed -i 's/^initdead .*/initdead 24/' /etc/ha.d/ha.cf; systemctl start heartbeat")
        site.wait("node1 is DC", lambda: "node1" in site.ask("crmadmin -D"))
        assert "Activity blocked" in site.ask("corosync-quorumtool")
        assert site.do("corosync-cfgtool -R").endswith("Done\n")
        assert "Quorum unblocked" in site.ask("pcs quorum unblock --force")
        assert "Quorate:          Yes" in site.do("corosync-quorumtool")
        assert "startup-fencing" not in site.do("cibadmin -Q")
