"""Runs from-heartbeat.md: migrating from classic Heartbeat, and rolling back, while a client uses the service."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.lab.adopted_site import ADDRESS, agree_to, outlives_a_power_cut_and_a_reboot, page_is_never_away
from tests.lab.debian_site import Site, machines
from tests.manual import block

NEEDED = ("libexec/heartbeat/heartbeat", "sbin/nginx", "bin/pg_lsclusters")
MISSING = [name for name in NEEDED if not Path("/usr", name).exists()]
WATCHES = (
    "manage/importers/pacemaker_and_heartbeat/",
    "crmsh/levels/stack/cluster_adopt.py",
    "docs/user/from-heartbeat.md",
)
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.skipif(bool(MISSING), reason=f"not installed: {', '.join(MISSING)}"),
]

HA_CF = """\
logfile /var/log/ha-log
keepalive 1
warntime 5
deadtime 10
initdead 20
ucast eth0 {0}
ucast eth0 {1}
auto_failback off
node node1 node2
"""
FILES = {"authkeys": "auth 1\n1 sha1 a-secret-of-the-lab\n", "haresources": f"node1 {ADDRESS}/16 postgresql nginx\n"}
PROCESSES = "cat /run/nginx.pid /run/postgresql/*.pid"
DATABASE = "runuser -u postgres -- psql -Atc 'select 6 * 7000'"


@pytest.fixture
def site() -> Iterator[Site]:
    """Two nodes with Debian's Heartbeat, and our package beside it; node1 runs the services."""
    with machines() as site:
        text = HA_CF.format(*(site[name].address for name in site.names))
        for name, content in {"ha.cf": text, **FILES}.items():
            for node in site.names:
                site.do(f"cat >/etc/ha.d/{name}; chmod 600 /etc/ha.d/{name}", node, stdin=content)
        site.everywhere("systemctl enable --now heartbeat")
        site.install()
        holds(site, "node1", "local")
        site.says(DATABASE, "42000")
        site.says("systemctl show nginx -p SubState", "running")
        yield site


def holds(site: Site, name: str, what: str) -> None:
    """Wait until Heartbeat on a node says which services it runs."""
    site.wait(f"{name} has {what}", lambda: site.ask("/usr/bin/cl_status rscstatus", name).strip() == what)


def come_over(site: Site) -> None:
    for name in ("node2", "node1"):
        agree_to(site, block("from-heartbeat.md", "first on the passive node").commands, name)
    site.wait_online()
    site.do(block("from-heartbeat.md", "end maintenance mode on either node:"))
    site.settle()
    assert site.do("crm_mon -1").count("Started node1") == 3


@pytest.mark.long(seconds=200, watches=WATCHES)
def test_heartbeat_cluster_migrates_and_rolls_back_without_downtime(site: Site) -> None:
    with page_is_never_away(site):
        before = site.do(PROCESSES)
        trial = block("from-heartbeat.md", "## Migrating without downtime")
        assert "postgresql" in site.do(trial, "node2")
        # The node with the services can't go first: the other one would take them over.
        refusal = "node2 would take them over during the migration: run 'pacekeeper crm cluster adopt' on node2 first"
        assert refusal in site.ask(trial.commands[0], "node1")
        come_over(site)

        back = block("from-heartbeat.md", "### Rolling back to Heartbeat").commands
        assert "roll back node1 first" in site.ask(f"{back[0]} -y", "node2")
        assert "would be rolled back" in site.do(f"{back[0]} --dry-run", "node1")
        for name in ("node1", "node2"):
            agree_to(site, back, name)
        holds(site, "node2", "none")
        assert site.do("systemctl is-enabled heartbeat") == "enabled\n"
        assert "heartbeat.service" not in site.do("systemctl show nginx postgresql 'postgresql@*' -p Before")

        holds(site, "node1", "all")
        come_over(site)
        assert site.do(PROCESSES) == before
    outlives_a_power_cut_and_a_reboot(site, "nginx")


@pytest.mark.long(seconds=110, watches=WATCHES)
def test_heartbeat_cluster_migrates_with_downtime(site: Site) -> None:
    site.everywhere(block("from-heartbeat.md", "## Migrating with downtime"))
    site.everywhere(block("from-heartbeat.md", "Stop Heartbeat on all nodes"))
    site.everywhere(block("from-heartbeat.md", "After Heartbeat has stopped"))
    site.wait_online()
    serving = site.wait_running("nginx")
    site.settle()
    site.do("systemctl kill --signal=KILL 'postgresql@*'", serving)
    site.says("crm_mon -1", "has failed")
    site.says(DATABASE, "42000", on=serving)
    site.do("crm resource cleanup")
    site.settle()
    outlives_a_power_cut_and_a_reboot(site, "nginx")
