"""Operates the pgsql and redis agents as in the manual, and checks that failover loses no acknowledged write."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from tests.drivers.soak.client import read_acknowledged
from tests.drivers.soak.cluster import lacking
from tests.lab.debian_site import Site, cluster
from tests.lab.pgsql_agent import PACKAGES, set_up_pgsql
from tests.manual import block

WATCHED = (
    "docs/user/databases.md",
    "manage/health/node_checks/database_replication.py",
    "manage/resources/replication",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

OTHER = {"node1": "node2", "node2": "node1"}


def promoted(site: Site, clone: str, *, but_on: str = "") -> str:
    """Wait until one instance is, and not on that node."""
    found: list[str] = []

    def is_one() -> bool:
        lines = site.ask(f"crm_resource --locate -r {clone}", OTHER.get(but_on, "")).splitlines()
        found[:] = [line.split()[-2] for line in lines if line.endswith(" Promoted")]
        return len(found) == 1 and found != [but_on]

    site.wait(f"{clone} is promoted", is_one)
    return found[0]


class Rows:
    """A client that writes rows all the time."""

    def __init__(self, site: Site) -> None:
        self._site = site
        self._acknowledged = site.lab.directory / "acknowledged"
        self._acknowledged.touch()

    def _command(self, what: str) -> list[str]:
        isolated = ["-I"] if sys.flags.isolated else []
        return [
            sys.executable,
            *isolated,
            "-m",
            "tests.drivers.soak.client",
            what,
            "172.16.20.110",
            str(self._acknowledged),
        ]

    @contextmanager
    def written(self) -> Iterator[None]:
        self._site.lab.client.boot()
        client = self._site.lab.client.spawn(self._command("insert"))
        try:
            yield
        finally:
            self._site.lab.client.kill()
            client.communicate()

    def go_on_and_are_all_there(self) -> None:
        before = len(read_acknowledged(self._acknowledged))
        self._site.wait("rows are written", lambda: len(read_acknowledged(self._acknowledged)) > before)
        assert self._site.lab.client.run(self._command("missing")).stdout.split() == []


@pytest.mark.long(seconds=170, watches=WATCHED)
@pytest.mark.skipif(bool(lacking()), reason=lacking() or "-")
def test_postgresql_keeps_all_rows_after_power_loss_and_reboot() -> None:
    def replicates(leader: str) -> None:
        site.says(f"crm_attribute -l reboot -n db-status -G -q -N {OTHER[leader]}", "HS:sync", on=leader)
        site.settle(leader)
        assert "is not replicated" not in site.ask("crm cluster health", leader)
        site.assert_ready_to_fail_over(leader)

    def copy_anew(name: str) -> None:
        site.says("crm_mon -1", "My data may be inconsistent", on=OTHER[name])
        site.settle(OTHER[name])  # the agent writes to the directory until it is stopped
        health = site.ask("crm cluster health", OTHER[name])
        assert "CRITICAL     db has no working replica" in health
        assert f"Once a primary runs, rebuild {name}" in health
        rebuild = block("databases.md", "### Rebuilding a former primary").text
        assert site.ask(f"{rebuild}echo $?", OTHER[name]) == "1\n"  # It is harmless on the primary.
        site.do(block("databases.md", "### Rebuilding a former primary").replacing({"node1": name}), name)
        replicates(OTHER[name])

    with cluster(packages=PACKAGES) as site:
        set_up_pgsql(site)
        rows = Rows(site)
        with rows.written():
            first = promoted(site, "dbs")
            replicates(first)
            rows.go_on_and_are_all_there()

            original = first
            assert "  in sync" in site.ask(f"crm cluster drill {original}")
            site.do(block("databases.md", "## Planned switchover").replacing({"node1": original}))
            first = promoted(site, "dbs", but_on=original)
            rows.go_on_and_are_all_there()
            site.do(block("databases.md", "### Rebuilding a former primary").replacing({"node1": original}), original)
            site.do(block("databases.md", "bring the node back online").replacing({"node1": original}))
            replicates(first)
            assert "attempt to start" not in site.do("crm history incidents")

            site.power_cut(first)
            second = promoted(site, "dbs", but_on=first)
            rows.go_on_and_are_all_there()
            copy_anew(first)

            site.reboot(second)
            assert promoted(site, "dbs", but_on=second) == first
            rows.go_on_and_are_all_there()
            copy_anew(second)

            site.do("kill -9 $(ps -C postgres -o pid=) || :", first)  # one that serves a client may end before its turn
            assert promoted(site, "dbs", but_on=first) == second
            rows.go_on_and_are_all_there()

            site.do("kill -9 $(ps -C postgres -o pid=) || :", second)
            site.wait("no instance runs", lambda: not site.where("dbs"))
            site.do("crm resource cleanup db")
            site.says("crm cluster health", f"Remove PGSQL.lock only on {second}", f"rebuild {first}")
            site.settle()
            site.do("rm /var/lib/postgresql/ha/PGSQL.lock; crm resource cleanup db", second)
            rows.go_on_and_are_all_there()
        assert [name for _, _, name in site.lab.fencings] == [first]
        assert "ready to accept" in site.do("cat /var/log/postgresql/ha.log", second)


@contextmanager
def redis_pair() -> Iterator[Site]:
    with cluster(packages=["redis-server", "resource-agents"]) as site:
        site.says("systemctl is-active redis-server", "active\n")
        site.everywhere(block("databases.md", "and enable persistence"))
        yield site


def give_to_the_cluster(site: Site) -> str:
    assert "WARNING" not in site.configure(block("databases.md", "Define the Redis resources"))
    return promoted(site, "caches")


def fail_over(site: Site, primary: str) -> str:
    """Cut the primary's power, and return the new primary.

    A lab node reboots within seconds. If it rejoined before the promotion, the agent would prefer it again.
    """
    site.do("systemctl disable heartbeat", primary)
    site.power_cut(primary)
    successor = promoted(site, "caches", but_on=primary)
    site.boot(primary)
    site.do("systemctl enable --now heartbeat", primary)
    return successor


def is_ready(health: str) -> bool:
    return "OK           cache is replicated from" in health and "cannot be promoted yet" not in health


def write(site: Site, client: str, value: str) -> None:
    """When both nodes say that it is replicated, and until the other instance has it."""
    for name in site.names:
        site.wait(
            f"{name} says that it is replicated", lambda name=name: is_ready(site.ask("crm cluster health --all", name))
        )
    site.assert_ready_to_fail_over()
    assert site.do(client, stdin=f"SET orders {value}\nWAIT 1 0\n").split() == ["OK", "1"]


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_redis_with_a_password_keeps_its_data_after_power_loss_reboot_and_full_shutdown() -> None:
    client = "REDISCLI_AUTH=a-long-secret redis-cli -h 172.16.20.111"
    with redis_pair() as site:
        site.everywhere(block("databases.md", "Set the same password"))
        first = give_to_the_cluster(site)
        write(site, client, "before-the-cut")

        second = fail_over(site, first)
        site.says(f"{client} GET orders", "before-the-cut", on=second)
        write(site, client, "before-the-reboot")

        site.reboot(second)
        site.says(f"{client} GET orders", "before-the-reboot", on=first)
        write(site, client, "for-both")

        # The node that would be chosen among equals has the older data.
        site.power_off("node1")
        promoted(site, "caches", but_on="node1")
        site.says(f"{client} SET orders newest", "OK")
        site.power_off("node2")
        site.boot()
        assert promoted(site, "caches") == "node2"
        site.says(f"{client} GET orders", "newest")
        assert [name for _, _, name in site.lab.fencings] == [first]


@pytest.mark.long(seconds=130, watches=WATCHED)
def test_health_reports_broken_redis_replication_until_protected_mode_is_disabled() -> None:
    client = "redis-cli -h 172.16.20.111"
    with redis_pair() as site:
        give_to_the_cluster(site)
        for name in site.names:
            site.says(
                "crm cluster health; echo ends with $?", "CRITICAL     cache is not replicated", "ends with 1", on=name
            )

        site.everywhere(block("databases.md", "disable protected mode"))
        site.do("crm -w resource stop caches; crm resource cleanup caches; crm resource start caches")
        first = promoted(site, "caches")
        write(site, client, "before-the-cut")
        second = fail_over(site, first)
        site.says(f"{client} GET orders", "before-the-cut", on=second)
        write(site, client, "before-the-stop")

        # The node that was promoted last does not come back.
        site.do("crm -w resource stop caches")
        site.power_off(second)
        assert "caches is not promoted on any node" in site.do("! crm -w resource start caches 2>&1")
        assert "Promoted" not in site.ask("crm_resource --locate -r caches").split()
        site.do(block("databases.md", "choose another primary").replacing({"node2": first}))
        site.says(f"{client} GET orders", "before-the-stop")
