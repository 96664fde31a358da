"""The lab's power switch and network switch can fail as real devices do."""

import subprocess
from concurrent.futures import ThreadPoolExecutor, wait

import pytest

from lab.namespaces.lab import Lab, available

pytestmark = pytest.mark.lab


@pytest.fixture
def lab():
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["a", "b"]) as lab:
        lab.boot()
        yield lab


def fence(lab, sender, target, *options, timeout=60):
    lines = [f"socket={lab.directory}/power", f"port={target}", *options, ""]
    return lab[sender].run(["fence_lab"], stdin="\n".join(lines), check=False, timeout=timeout).returncode


def reaches(sender, receiver):
    result = sender.run(["timeout", "1.5", "bash", "-c", f": </dev/tcp/{receiver.address}/1"], check=False)
    return "Connection refused" in result.stderr


def test_nodes_that_fence_each_other_both_stay_off(lab):
    with ThreadPoolExecutor() as pool, lab["b"].power_lock:
        pool.submit(fence, lab, "a", "b")
        lab.wait_for("the first request has arrived", lambda: lab.fencing_requests == 1)
        assert fence(lab, "b", "a", "action=off") == 0
    lab.wait_for("both requests were executed", lambda: len(lab.fencings) == 2)
    assert [entry[1:] for entry in lab.fencings] == [("off", "a"), ("off", "b")]
    assert not any(node.is_on for node in lab.nodes.values())


def test_agent_retries_until_the_switch_is_reachable(lab):
    with ThreadPoolExecutor() as pool, lab.switch_outage():
        agent = pool.submit(fence, lab, "a", "b")
        wait([agent], timeout=1)
        assert lab.fencing_requests == 0
    assert agent.result() == 0
    assert [entry[1:] for entry in lab.fencings] == [("reboot", "b")]


def test_delay_postpones_a_reboot_but_not_a_status_query(lab):
    assert fence(lab, "a", "b", "delay=600", "action=status") == 0
    assert fence(lab, "a", "b", "delay=soon") == 1
    with pytest.raises(subprocess.TimeoutExpired):
        fence(lab, "a", "b", "delay=600", timeout=1)
    assert lab.fencing_requests == 0


def test_switch_outage_can_spare_the_devices_and_outlasts_a_reboot(lab):
    lab.device_host.boot()
    with lab.switch_outage(hides_fence_devices=False):
        assert fence(lab, "a", "b") == 0
        lab.wait_for("the devices are reachable", lambda: reaches(lab["b"], lab.device_host))
        assert not reaches(lab["b"], lab["a"])
    with lab.switch_outage():
        assert not reaches(lab["b"], lab.device_host)
    lab.wait_for("the outage has ended", lambda: reaches(lab["b"], lab["a"]))
