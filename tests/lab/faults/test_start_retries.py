"""A service returns without a command after its disk and its interface appear late on every node."""

import pytest

pytestmark = [pytest.mark.lab, pytest.mark.both_engines]

SERVICE = """\
primitive data ocf:pacekeeper:Filesystem device=/run/late directory=/run/data fstype=ext4 op monitor interval=10s
primitive never ocf:pacekeeper:Filesystem device="-L pk-absent" directory=/run/never fstype=ext4 \
    meta start-retry-delay=1h
primitive late-ip ocf:pacekeeper:IPaddr2 ip=10.77.0.9 nic=late0 op monitor interval=10s
group late data late-ip meta start-retry-delay=2s
rsc_defaults resource-stickiness=1
"""


@pytest.mark.long(seconds=40, watches=("pengine/transition/start_retries.py", "pengine/status/retryable_failures.py"))
def test_late_disk_and_interface(make_cluster):
    lab = make_cluster(2).lab
    device = lab.shared_disk()

    def output(line):
        return lab["node1"].run(["sh", "-c", line], check=False).stdout

    def wait_for_attempt(resource, *commands):
        for command in commands:
            lab.wait_for(command, lambda line=command: f"next attempt to start {resource} on" in output(line))

    lab["node1"].run(["crm", "-F", "configure", "load", "update", "-"], stdin=SERVICE)
    wait_for_attempt("data", "crm status")

    lab["node2"].run(["ln", "-s", device, "/run/late"])
    wait_for_attempt("late-ip", "crm status")
    lab["node2"].run(["sh", "-ec", "ip link add late0 type veth peer name late1; ip link set late1 up"])

    lab.wait_for("the service runs", lambda: "late runs on node2" in output("crm status services"))
    wait_for_attempt("never", "crm cluster health", "crm explain never")
    assert lab.fencings == []
