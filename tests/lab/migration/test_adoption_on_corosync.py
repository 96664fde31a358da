"""Runs "Keeping Corosync" in from-pacemaker.md, where both cluster managers share one ring and fencing is enabled."""

import os
import shutil
import time
from pathlib import Path

import pytest

from tests.drivers.testbed.journal import read
from tests.lab.adopted_site import ADDRESS, agree_to, page_is_never_away
from tests.lab.debian_site import Site, machines
from tests.lab.migration.test_adoption import COROSYNC_CONF, primitive, start_pacemaker
from tests.manual import block

MISSING = [name for name in ("corosync", "pacemakerd", "nginx") if not Path("/usr/sbin", name).exists()]
WATCHES = (
    "manage/importers/pacemaker_and_heartbeat/",
    "crmsh/levels/stack/cluster_adopt.py",
    "crmd/recorded/other_cluster_manager.py",
)
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(2400),
    pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}"),
]

THIRD = "  node {\n    ring0_addr: node3\n    name: node3\n    nodeid: 3\n  }\n"
OF_THREE = COROSYNC_CONF.replace("}\nquorum", f"{THIRD}}}\nquorum").replace("  two_node: 1\n", "")
STOPPED = '<meta_attributes id="off"><nvpair id="off1" name="target-role" value="Stopped"/></meta_attributes>'
DLM = f'<clone id="locks">{primitive("dlm", "ocf:pacemaker:controld")}{STOPPED}</clone>'
"""Stopped, as this kernel may have no DLM."""
TEMPTED_S = 10
"""Enough for either manager to decide and to begin."""
OPTION = "crm_attribute --type crm_config --name {} --update {}"
MAINTENANCE = OPTION.format("maintenance-mode", "{0}") + " || crm -F configure property maintenance-mode={0}"
"""Ours has to be forced where it is no majority."""


def begin(site: Site, more: str = "", conf: str = COROSYNC_CONF) -> None:
    """Pacemaker with a service for each node, and a device that resets them."""
    resources = primitive("power", "stonith:fence_lab", socket="/lab/power", pcmk_host_list=" ".join(site.names))
    resources += "".join(primitive(f"of-{name}", "ocf:lab:Logged", lab="/lab") for name in site.names)
    places = "".join(f'<rsc_location id="at-{name}" rsc="of-{name}" node="{name}" score="9"/>' for name in site.names)
    start_pacemaker(site, resources + more, places, conf)
    site.do(f"{OPTION.format('stonith-enabled', 'true')}; crm_resource --wait")
    assert [site.where(f"of-{name}") for name in site.names] == [[name] for name in site.names]


def come_over(site: Site, name: str) -> None:
    agree_to(site, block("from-pacemaker.md", "## Keeping Corosync").commands, name)


def go_back(site: Site, name: str) -> None:
    agree_to(site, block("from-pacemaker.md", "## Rolling back to Pacemaker").commands, name)


def tempt(site: Site, *names: str) -> None:
    """Somebody ends the maintenance mode of these nodes' managers too early: nothing may come of it."""
    before = read(site.lab.journal)
    for name in names:
        site.do(MAINTENANCE.format("false"), name)
    time.sleep(TEMPTED_S)
    assert done_since(site, before) == []
    for name in names:
        site.do(MAINTENANCE.format("true"), name)


def done_since(site: Site, before: list) -> list[tuple[str, str, str]]:
    """Starts, stops and resets."""
    acts = ("start-begin", "stop-begin", "power-off")
    return [
        (each.node, each.resource, each.what) for each in read(site.lab.journal)[len(before) :] if each.what in acts
    ]


def ring(site: Site) -> list[str]:
    return site.everywhere("systemctl show corosync -p MainPID -p InvocationID")


def ours_works(site: Site) -> None:
    site.wait_online()
    site.do(block("from-pacemaker.md", "Then end maintenance mode:"))
    site.wait("the marks are gone", lambda: "runs-other-manager" not in site.ask("cibadmin --query"))
    site.settle()
    assert "pacekeeper-holds" not in site.do("cibadmin --query")


def theirs_works(site: Site) -> None:
    site.wait_online()
    assert "pacekeeper" not in site.do("cibadmin --query --scope configuration")
    site.do(block("from-pacemaker.md", "end Pacemaker's maintenance mode:"))
    site.do("crm_resource --wait")


@pytest.mark.long(seconds=240, watches=WATCHES)
def test_migration_and_rollback_keep_corosync_and_resources_running() -> None:
    served = primitive("address", "ocf:heartbeat:IPaddr2", ip=ADDRESS, cidr_netmask="16")
    served += primitive("web", "systemd:nginx")
    with machines() as site:
        begin(site, f'<group id="all">{served}</group>{DLM}')
        assert "--keep-corosync' to replace only Pacemaker" in site.ask("pacekeeper crm cluster adopt --dry-run")
        assert "requires Corosync" not in site.do("pacekeeper crm cluster adopt --keep-corosync --dry-run 2>&1")
        before, corosync = read(site.lab.journal), ring(site)
        with page_is_never_away(site):
            come_over(site, "node1")
            assert "Quorate:          Yes" in site.do("corosync-quorumtool", "node1")
            assert "with --keep-corosync" in site.ask("pacekeeper crm cluster adopt -y", "node2")
            tempt(site, "node1", "node2")
            come_over(site, "node2")
            ours_works(site)
            assert site.do("crm cluster engine") == "corosync\n"
            assert "Failed" not in site.do("crm_mon -1")
            assert "requires Corosync" not in site.do("crm configure verify 2>&1")
            assert "resource dlm is" in site.ask("crm cluster engine heartbeat --dry-run")
            site.do("crm configure property batch-limit=7")

            assert "would be rolled back to Pacemaker" in site.do("crm cluster adopt --back --dry-run")
            go_back(site, "node1")
            tempt(site, "node1", "node2")
            go_back(site, "node2")
            theirs_works(site)
            site.says("crm_attribute -t crm_config -n batch-limit --query", "value=7")
        assert done_since(site, before) == []
        assert ring(site) == corosync
        assert site.everywhere("systemctl is-enabled corosync pacemaker") == ["enabled\nenabled\n"] * 2


@pytest.mark.long(seconds=600, watches=WATCHES)
def test_node_failures_during_migration_and_rollback_move_no_resources() -> None:
    def dies_and_boots(name: str, *others: str) -> None:
        before = read(site.lab.journal)
        site.power_cut(name)
        site.says("corosync-quorumtool", "Total votes:      2", on=others[0])
        tempt(site, *others)
        site.boot(name)
        site.says("corosync-quorumtool", "Total votes:      3", on=others[0])
        site.says("crm_mon -1", "with quorum", on=name)
        assert done_since(site, before) == [(name, "-", "power-off")]

    with machines(3) as site:
        begin(site, conf=OF_THREE.replace("12000", "8000"))
        site.do("systemctl stop pacemaker", "node3")
        assert "is not running on node3" in site.ask("pacekeeper crm cluster adopt --keep-corosync -y")
        site.do("systemctl start pacemaker", "node3")
        site.wait_running("of-node3", but_on="node1")
        site.wait("it is back", lambda: site.where("of-node3") == ["node3"])
        site.do("crm_resource --wait")

        come_over(site, "node1")
        dies_and_boots("node1", "node2")
        dies_and_boots("node3", "node1")
        tempt(site, "node1", "node3")
        come_over(site, "node2")
        come_over(site, "node3")
        ours_works(site)
        assert [site.where(f"of-{name}") for name in site.names] == [[name] for name in site.names]

        go_back(site, "node1")
        dies_and_boots("node3", "node2")
        dies_and_boots("node1", "node2")
        tempt(site, "node1", "node3")
        go_back(site, "node2")
        go_back(site, "node3")
        theirs_works(site)
        assert [site.where(f"of-{name}") for name in site.names] == [[name] for name in site.names]


SBD = """\
mknod {disk} b {major} {minor}
[ ! -e /proc/sys/kernel/sysrq ] || mount --bind /dev/null /proc/sys/kernel/sysrq
printf '%s\\n' SBD_DEVICE={disk} SBD_WATCHDOG_DEV=/dev/null SBD_MOVE_TO_ROOT_CGROUP=no SBD_OPTS=-R >>/etc/default/sbd
systemctl enable sbd
"""
"""No watchdog, no realtime priority, and the kernel's doors are covered: its reset ends this node's process 1."""


@pytest.mark.long(seconds=200, watches=WATCHES)
@pytest.mark.skipif(shutil.which("sbd") is None, reason="needs Debian's sbd")
def test_migration_requires_disk_only_sbd_and_keeps_it_running() -> None:
    with machines() as site:
        disk = site.lab.shared_disk(8)
        number = os.stat(disk).st_rdev
        site.everywhere(SBD.format(disk=disk, major=os.major(number), minor=os.minor(number)))
        site.do(f"sbd -d {disk} -1 30 -4 60 create")
        begin(site)
        assert "watcher: Pacemaker" in site.do("pgrep -ax sbd")
        said = site.ask("pacekeeper crm cluster adopt --keep-corosync -y")
        assert "SBD_PACEMAKER=no and SBD_SYNC_RESOURCE_STARTUP=no" in said
        site.everywhere("printf '%s\\n' SBD_PACEMAKER=no SBD_SYNC_RESOURCE_STARTUP=no >>/etc/default/sbd")
        assert "sbd monitors the cluster" in site.ask("pacekeeper crm cluster adopt --keep-corosync -y")
        for name in site.names:
            site.do("systemctl restart corosync", name)
            site.wait_online(on=name)
        site.do("crm_resource --wait")

        before, daemons = read(site.lab.journal), site.everywhere("pgrep -x 'sbd|corosync'")
        for name in site.names:
            come_over(site, name)
        ours_works(site)
        assert site.everywhere("pgrep -x 'sbd|corosync'") == daemons
        assert done_since(site, before) == []

        site.do(f"sbd -d {disk} message node2 reset >/dev/null 2>&1 &", "node1")
        site.wait("sbd resets its machine", lambda: not site["node2"].is_on)
        site.power_cut("node2")
