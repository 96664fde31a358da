"""fence_scsi removes a node's reservation key, and unfencing restores it before any resource starts there."""

from __future__ import annotations

import os
import shutil
import stat
from pathlib import Path

import pytest

from lab.probe import boottime_ms
from tests.drivers.testbed.journal import read
from tests.lab.conftest import RESOURCES, ClusterMaker, TestCluster, cib

pytestmark = [pytest.mark.lab, pytest.mark.skipif(not shutil.which("fence_scsi"), reason="fence-agents is missing")]


def device(directory: Path, node: str, key: int) -> str:
    """fence_scsi for one node, as the agent's manual has it where there is no corosync."""
    given = {
        "devices": str(directory / "disk"),
        "key": str(key),
        "pcmk_host_list": node,
        "sg_persist_path": str(directory / "sg_persist"),
        "sg_turs_path": str(directory / "sg_turs"),
    }
    name = f"scsi-{node}"
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in given.items())
    return (
        f'<primitive id="{name}" class="stonith" type="fence_scsi"><instance_attributes id="{name}-p">{pairs}'
        f'</instance_attributes><meta_attributes id="{name}-m"><nvpair id="{name}-provides" name="provides" '
        'value="unfencing"/></meta_attributes></primitive>'
    )


def keys(cluster: TestCluster) -> list[tuple[float, str, str]]:
    """When which node got or lost its key."""
    lines = (cluster.lab.directory / "disk.log").read_text().splitlines()
    return [(float(at), node, what) for at, node, what in map(str.split, lines)]


@pytest.mark.long(seconds=18, watches=("stonith/",))
def test_node_is_unfenced_before_it_starts_resources_after_each_boot(make_cluster: ClusterMaker) -> None:
    cluster = make_cluster(2, start=False)
    lab = cluster.lab
    os.mknod(lab.directory / "disk", stat.S_IFBLK | 0o600, os.makedev(240, 0))
    for name in ("sg_persist", "sg_turs"):
        shutil.copy(Path(__file__).parent.with_name("scsi_keys.py"), lab.directory / name)
        (lab.directory / name).chmod(0o755)
    devices = "".join(device(lab.directory, name, key) for key, name in enumerate(lab.nodes, start=1))
    document = cib(lab, fencing=True, first="node1")
    begin, end = document.index('<primitive id="power"'), document.index('<group id="service"')
    lab.write_cib(document[:begin] + devices + document[end:])
    lab.start()
    cluster.wait_running(on="node1")
    assert {(node, what) for _, node, what in keys(cluster)} == {("node1", "has-key"), ("node2", "has-key")}
    assert len(keys(cluster)) == 2, "once for each"

    lab.power_cut("node1")
    cluster.wait(
        "node2 runs everything",
        lambda seen: all(seen.placements.get(name) == "node2" for name in RESOURCES),
        on="node2",
    )
    assert [(node, what) for _, node, what in keys(cluster)[2:]] == [("node1", "lost-key")]

    since = boottime_ms()
    lab["node1"].boot()
    lab["node1"].start()
    cluster.wait("its service is back", lambda seen: seen.placements.get("one") == "node1", on="node2", since=since)
    assert [(node, what) for _, node, what in keys(cluster)[3:]] == [("node1", "has-key")]

    journal = [entry for entry in read(lab.journal) if entry.what == "start-begin"]
    for at, node, what in keys(cluster):
        earlier = [entry for entry in journal if entry.node == node and since / 1000 < entry.at < at]
        assert not (earlier and what == "has-key"), "it was given something to run before it had its key"
