"""Test fail counts, maintenance mode, orphaned resources and failed fencing on real nodes."""

import pytest

from lab.namespaces.journal import read, starts
from lab.probe import boottime_ms
from tests.lab.conftest import RESOURCES, ClusterMaker, TestCluster, logged

pytestmark = pytest.mark.lab


def start_count(cluster: TestCluster, resource: str) -> int:
    return len(starts(read(cluster.lab.journal), resource))


def is_active(cluster: TestCluster, node: str, resource: str) -> bool:
    return cluster.lab[node].run(["test", "-e", f"/run/Logged-{resource}"], check=False).returncode == 0


def crm(cluster: TestCluster, *words: str) -> str:
    return cluster.lab["node1"].run(["crm", *words]).stdout


def test_recovery_is_blocked_until_fencing_succeeds(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    device, unplugged = cluster.lab.directory / "power", cluster.lab.directory / "power.unplugged"
    device.rename(unplugged)
    cluster.lab.power_cut("node1")
    cluster.lab.wait_for(
        "the failed fencing is told",
        lambda: "node1 could not be fenced" in cluster.lab["node2"].file("/var/log/ha-log").read_text(),
    )
    assert start_count(cluster, "one") == 1
    assert "UNCLEAN" in cluster.lab["node2"].run(["crm_mon", "-1"]).stdout
    unplugged.rename(device)
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
    )
    assert [name for _, _, name in cluster.lab.fencings] == ["node1"]


def test_resource_moves_at_migration_threshold_and_failures_expire(
    make_cluster: ClusterMaker,
) -> None:
    cluster = make_cluster(2)
    crm(cluster, "configure", "rsc_defaults", "migration-threshold=2", "failure-timeout=8s")
    crm(cluster, "configure", "property", "cluster-recheck-interval=2s")
    here = cluster.wait_running(on="node1").placements["three"]
    other = "node2" if here == "node1" else "node1"
    cause = boottime_ms()
    cluster.lab[here].run(["rm", "/run/Logged-three"])
    cluster.lab.wait_for("three was started again", lambda: start_count(cluster, "three") == 2)
    cluster.wait_running(on="node1", since=boottime_ms())
    cluster.lab[here].run(["rm", "/run/Logged-three"])
    cluster.wait("three moved", lambda seen: seen.placements.get("three") == other, on="node1", since=cause)
    shown = ["crm_mon", "-1", "--failcounts"]
    assert "three: migration-threshold=2 fail-count=2" in cluster.lab["node1"].run(shown).stdout
    cluster.lab.wait_for(
        "the failures are forgotten",
        lambda: "three:" not in cluster.lab["node1"].run(shown).stdout,
    )


def test_slow_start_does_not_delay_recovery_of_another_resource(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    here = cluster.wait_running(on="node1").placements["three"]
    held = cluster.lab.directory / "faults/slow.start"
    held.parent.mkdir(exist_ok=True)
    held.write_text("held\n")
    slow = f"ocf:lab:Logged params lab={cluster.lab.directory} op start timeout=60s"
    crm(cluster, "configure", "primitive", "slow", *slow.split())

    def told_to_slow() -> list[str]:
        return [entry.what for entry in read(cluster.lab.journal) if entry.resource == "slow"]

    cluster.lab.wait_for("slow is being started", lambda: told_to_slow() == ["start-begin"])
    cluster.lab[here].run(["rm", "/run/Logged-three"])
    cluster.lab.wait_for("three was started again", lambda: start_count(cluster, "three") == 2)
    assert told_to_slow() == ["start-begin"]
    held.unlink()
    cluster.lab.wait_for("slow runs", lambda: start_count(cluster, "slow") == 1)
    cluster.wait("the DC is idle", lambda seen: seen.idle, on="node1", since=boottime_ms())
    assert told_to_slow() == ["start-begin", "start-end"]


def test_maintenance_mode_defers_recovery_and_stopping_orphans(
    make_cluster: ClusterMaker,
) -> None:
    cluster = make_cluster(2)
    here = cluster.wait_running(on="node1").placements["four"]
    before = {name: start_count(cluster, name) for name in RESOURCES}
    crm(cluster, "configure", "property", "maintenance-mode=true")
    cluster.lab["node1"].run(["rm", "/run/Logged-two"])
    crm(cluster, "configure", "delete", "--force", "four")
    cluster.wait("the DC is idle", lambda seen: seen.idle, on="node1", since=boottime_ms() - 50)
    assert is_active(cluster, here, "four")
    assert {name: start_count(cluster, name) for name in RESOURCES} == before
    crm(cluster, "configure", "property", "maintenance-mode=false")
    cluster.lab.wait_for("two was started again", lambda: start_count(cluster, "two") == before["two"] + 1)
    cluster.lab.wait_for("four is stopped", lambda: not is_active(cluster, here, "four"))
    assert "four" not in cluster.lab["node1"].run(["crm_mon", "-1r"]).stdout


@pytest.mark.long(
    seconds=15, watches=("crmd/dc/client_requests.py", "pengine/transition/removed_resource_orderings.py")
)
def test_a_renamed_resource_starts_only_after_a_cleanup_has_stopped_the_old_one(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(1, fencing=False)
    crm(cluster, "-w", "configure", "primitive", "old", "ocf:lab:Logged", f"lab={cluster.lab.directory}")
    fault = cluster.lab.directory / "faults/old.stop"
    fault.write_text("1\n")

    def active_after(*command: str) -> list[str]:
        crm(cluster, *command)
        cluster.lab["node1"].run(["crm_resource", "--wait"])
        return [name for name in ("old", "new") if is_active(cluster, "node1", name)]

    assert active_after("-F", "configure", "rename", "old", "new") == ["old"]
    assert active_after("resource", "cleanup") == ["old"]
    fault.unlink()
    assert active_after("resource", "cleanup") == ["new"]


def test_a_failed_start_is_explained_in_the_status_and_in_the_log_of_its_node(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2)
    (cluster.lab.directory / "faults").mkdir(exist_ok=True)
    (cluster.lab.directory / "faults/five.start").write_text("1\n")
    five = logged("five", cluster.lab)
    cluster.lab["node1"].run(["cibadmin", "-C", "-o", "resources", "-X", five])
    cluster.lab.wait_for(
        "the failure is shown", lambda: "told to fail by" in cluster.lab["node1"].run(["crm_mon", "-1"]).stdout
    )
    logs = [cluster.lab[name].file("/var/log/ha-log").read_text() for name in cluster.names]
    failure = "five: start failed (exit code 1). Output of ocf:lab:Logged: ocf-exit-reason:told to fail by"
    assert any(failure in log for log in logs)
    assert any("five_start_0 on node" in log and "returned 1 (error): told to fail by" in log for log in logs)
