"""Rolling restarts and reboots of packaged systemd nodes, as the manual describes them."""

import json
import shlex
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.drivers.soak.cluster import lacking
from tests.lab import debian_package
from tests.lab.debian_site import Site, cluster, machines
from tests.lab.pgsql_agent import set_up_pgsql
from tests.lab.plain_site import join_line
from tests.lab.services.test_replicated_databases import Rows, promoted
from tests.manual import block

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

WATCHED = (
    "docs/user/rolling-restart.md",
    "manage/nodes/rolling_restart/",
    "crmsh/levels/operation/cluster_rolling_restart.py",
)
ROLL = "crm cluster rolling-restart"
APT = "apt-get update && DEBIAN_FRONTEND=noninteractive apt-get -y upgrade"


def report(site: Site, options: str, on: str) -> dict:
    return json.loads(site.ask(f"crm --json cluster rolling-restart {options} 2>/dev/null", on))


def reboot_all(site: Site, command: str, coordinator: str) -> list[str]:
    """Run a rolling reboot to its end, and return the order of the reboots. A lab node powers off when it reboots."""
    rebooted: list[str] = []
    with ThreadPoolExecutor() as pool:
        # A shutdown suspends all processes for a moment. nsenter would stay suspended, and block the power-off.
        session = pool.submit(site.ask, f"setsid -f bash -c {shlex.quote(command)}", coordinator)

        def has_ended() -> bool:
            nonlocal session
            if off := [name for name in site.names if not site[name].is_on]:
                (name,) = off
                rebooted.append(name)
                site.power_cut(name)
                site.boot(name)
                if name == coordinator:
                    session = pool.submit(site.ask, f"{ROLL} --follow", coordinator)
            return session.done() and (coordinator in rebooted or "ERROR" in session.result())

        try:
            for count in range(len(site.names)):
                site.wait("the next node reboots", lambda count=count: has_ended() or len(rebooted) > count)
            site.wait("the rolling reboot ends", has_ended)
        except BaseException:
            site.power_cut(coordinator)  # Ends the session that the pool waits for.
            raise
    assert "has finished" in session.result(), session.result()
    assert "has finished" in site.do(block("rolling-restart.md", "wait for the result"), coordinator)
    assert "rolling" not in site.do("cibadmin -Q -o configuration; find /etc/systemd/system", coordinator)
    assert site.lab.fencings == []
    return rebooted


def set_up_postgresql(site: Site) -> str:
    """Set up replication with the pgsql agent, and return the primary's node."""
    set_up_pgsql(site)
    primary = promoted(site, "dbs")
    site.says("crm_mon -1A", "HS:sync")
    site.says(f"{ROLL} --dry-run", "all preconditions are met", f"3. {primary}: ")
    return primary


@pytest.mark.long(seconds=300, watches=WATCHED)
@pytest.mark.skipif(bool(lacking()), reason=lacking() or "-")
def test_a_rolling_reboot_of_postgresql_loses_no_row_and_needs_one_switchover() -> None:
    def timeline() -> int:
        query = "select left(pg_walfile_name(pg_current_wal_lsn()), 8)"
        return int(site.do(f"cd /; runuser -u postgres -- psql -Atc '{query}'", promoted(site, "dbs")), 16)

    with cluster(3, packages=["postgresql-common", "resource-agents"]) as site:
        primary, rows = set_up_postgresql(site), Rows(site)
        coordinator = next(name for name in site.names if name != primary)
        assert "failback" not in site.do(f"{ROLL} --dry-run")
        before = timeline()
        with rows.written():
            rows.go_on_and_are_all_there()
            order = reboot_all(site, block("rolling-restart.md", "which you can delete afterwards").text, coordinator)
            rows.go_on_and_are_all_there()
        assert (sorted(order), order[1:]) == (site.names, [coordinator, primary])
        assert timeline() == before + 1  # Each promotion begins a timeline.
        assert site.do("crm_mon -1A").count("STREAMING|") == 2


def rejects_unsafe_runs(site: Site) -> None:
    plan = site.do(block("rolling-restart.md", "Preview the order"))
    assert "2. node1: web moves to node2; web is interrupted again when node1 returns" in plan
    assert "confirm at the prompt" in site.ask(ROLL)
    assert "must be run as root" in site.ask(f"runuser -u hacluster -- {ROLL} -y --update id")
    site.do("crm -w node maintenance node2")
    assert "node2 is in maintenance" in site.ask(f"{ROLL} -F")
    site.do("crm -w node ready node2")


def admits_one_run_and_resumes_it(site: Site) -> None:
    command = f"{ROLL} -y --update 'uname -n >>/lab/updates; test -e /lab/repaired # hunter2'"
    with ThreadPoolExecutor() as pool:
        outputs = dict(zip(site.names, pool.map(lambda name: site.ask(command, name), site.names), strict=True))
    (winner,) = (name for name, text in outputs.items() if "update command on node2 failed with exit code 1" in text)
    (loser,) = (name for name, text in outputs.items() if "must finish or be aborted first" in text)
    site.says(block("rolling-restart.md", "Show the current step").text, "stopped at node2 (step: update)", on=loser)
    assert "nodes.rolling-restart-stopped" in site.ask("crm cluster health --json", loser)
    assert "must finish or be aborted first" in site.ask("crm cluster drill --move node1 -y", loser)
    assert f"Resume it on {winner}" in site.ask(f"{ROLL} --resume", loser)
    assert "hunter2" not in "".join(
        site.everywhere("cibadmin -Q; journalctl; grep -r hunter2 /var/log/pacekeeper || :")
    )

    process_ids = "systemctl show --value -p MainPID heartbeat"
    before = site.everywhere(process_ids)
    site.do("touch /lab/repaired")
    site.do(block("rolling-restart.md", "repeat the unfinished step"), winner)
    assert site.do("cat /lab/updates").split() == ["node2", "node2", "node1"]
    assert all(old != new for old, new in zip(before, site.everywhere(process_ids), strict=True))


def restores_a_service_that_cannot_fail_over(site: Site) -> None:
    site.do("echo 1 >/lab/faults/web.start.node2")
    assert "web did not fail over" in site.ask(block("rolling-restart.md", "the command asks first").text)
    site.says("crm_resource --locate -r web", "running on: node1")
    site.do(block("rolling-restart.md", "end the run from any member"), "node2")
    assert report(site, "--status", "node1")["state"] == "aborted"
    site.do("rm /lab/faults/web.start.node2; crm -w resource cleanup web")


def aborts_during_an_update(site: Site) -> None:
    site.do(f"{ROLL} -y --detach --update 'touch /lab/busy; while [ -e /lab/busy ]; do sleep 1; done'")
    site.wait("the update runs", (site.lab.directory / "busy").exists)
    assert "crm node online node2" in site.ask(f"{ROLL} --abort", "node2")
    assert report(site, "--follow", "node1")["state"] == "aborted"
    assert "an earlier job is still running" in site.ask(f"{ROLL} -y node2")
    site.do("rm /lab/busy")
    site.says(f"{ROLL} --dry-run node2", "node2: stays in standby")
    assert report(site, "-y node2", "node1")["done"] == ["node2"]
    assert "node2: standby" in site.do("crm_mon -1")


WEB = "primitive web ocf:lab:Logged params lab=/lab op monitor interval=10\nlocation home web inf: node1\n"


@pytest.mark.long(seconds=200, watches=WATCHED)
def test_a_run_on_two_nodes_stops_at_problems_and_can_be_resumed_or_aborted() -> None:
    with cluster() as site:
        site.configure(WEB)
        site.wait_running("web")
        rejects_unsafe_runs(site)
        admits_one_run_and_resumes_it(site)
        restores_a_service_that_cannot_fail_over(site)
        aborts_during_an_update(site)


@pytest.mark.long(seconds=240, watches=WATCHED)
def test_an_update_replaces_pacekeeper_on_corosync_members_and_a_remote_node() -> None:
    with machines(3, packages=["openssh-server", "corosync"]) as site:
        site.everywhere("systemctl disable --now corosync")
        site.install()
        site.allow_ssh()
        site.form(["node1", "node2"], engine="corosync")
        site.do(f"pacekeeper {join_line(site.do('crm cluster add --remote node3'))} -y", "node3")
        site.configure(
            "primitive db ocf:pacemaker:Stateful op monitor interval=10 op monitor interval=9 role=Promoted\n"
            "clone dbs db meta promotable=true\nlocation home dbs role=Promoted 1000: node1\n"
        )
        site.says("crm_resource --locate -r dbs", "node1 Promoted", "node2", "node3")
        assert "the replication state of db is unknown" in site.ask(f"{ROLL} -y")
        assert report(site, "-F --dry-run", "node1")["plan"][-1]["failback"] == ["dbs"]
        assert report(site, "-F node2 node3", "node1")["state"] == "finished"

        site.do("crm cluster disable --all")
        update = f"dpkg --force-unsafe-io --install {site.bring(debian_package.following())}"
        command = block("rolling-restart.md", "Install updates and reboot").replacing({APT: update}).text.strip()
        order = reboot_all(site, f"{command} --force node1 node2 node3", "node1")
        assert (sorted(order), order[-1], promoted(site, "dbs")) == (site.names, "node1", "node1")
        assert all(text.strip().endswith("next") for text in site.everywhere("readlink /usr/lib/pacekeeper/current"))
