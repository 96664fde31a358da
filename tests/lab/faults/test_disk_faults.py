"""The lab's disk faults take effect, and end with their context or with a power cut."""

import pytest

from lab.namespaces.node import LabError
from tests.drivers.testbed.disk_faults import CONDITIONS, LOG, NodeDisk

pytestmark = pytest.mark.lab

WRITE = ["sh", "-c", f"head -c 9000 /dev/zero >>{LOG}/file"]


@pytest.mark.parametrize("condition", CONDITIONS)
def test_fault_prevents_writes_until_it_ends(make_cluster, condition):
    lab = make_cluster(1, start=False).lab
    node = lab["node1"]
    disk = NodeDisk(lab, node, LOG)
    with pytest.raises(LabError), disk.fault(condition):
        pass  # The disk is not mounted.
    disk.mount()
    with (disk.path / "file").open("a"), disk.fault(condition):
        writer = node.spawn(WRITE)
        if condition != "stalled":
            assert writer.wait() != 0
        assert (disk.path / "file").stat().st_size == 0
    writer.communicate()
    node.run(WRITE)
    with disk.fault(condition):
        node.run(["sh", "-c", f"(touch {LOG}/other &) >/dev/null 2>&1"])
        node.reboot()
    disk.mount()
    node.run(WRITE)
