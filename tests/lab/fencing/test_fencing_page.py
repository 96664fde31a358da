"""Runs fencing.md with Debian's fence agents against simulated BMCs, PDUs and a hypervisor."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.drivers.testbed.bmcs import Bmc, simulated_bmcs
from tests.lab import power_devices
from tests.lab.debian_site import Site, machines
from tests.lab.health.test_health_diagnosis_on_debian import tells
from tests.lab.manual_service import give_service, serves, survives_a_power_cut_and_a_reboot
from tests.manual import Block, block

WATCHED = ("docs/user/fencing.md", "crmsh/levels/fencing/", "manage/fencing/devices/")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

NODES, RACK = power_devices.NODES, "node3"
BOARDS = {"node1": "172.16.20.101", "node2": "172.16.20.102"}
STRIPS = ("172.16.20.201", "172.16.20.202")
EXAMPLES = {
    "n1": "node1", "n2": "node2", "host1": RACK,
    "192.0.2.101": BOARDS["node1"], "192.0.2.102": BOARDS["node2"], "192.0.2.201": STRIPS[0],
}  # fmt: skip
DEVICES = """\
printf '#!/bin/sh\\nexec python3 -IS /lab/power_devices.py "$@"\\n' | install /dev/stdin /usr/local/bin/power_devices
printf '#!/bin/sh\\nexec power_devices virsh "$@"\\n' | install /dev/stdin /usr/local/bin/virsh
"""


def here(lines: Block | str) -> Block:
    """With the lab's names and addresses, for those of the examples that it has."""
    lines = Block("fencing.md", 0, lines) if isinstance(lines, str) else lines
    return lines.replacing({example: ours for example, ours in EXAMPLES.items() if example in lines.text})


@pytest.fixture
def site() -> Iterator[Site]:
    """Two nodes whose roots reach each other by ssh, and a third machine with the PDUs and the hypervisor."""
    with machines(3, packages=["openssh-server", "fence-agents", "ipmitool", "snmp", "openipmi"]) as site:
        site.bring(Path(power_devices.__file__))
        site.allow_ssh()
        site.do(DEVICES, RACK)
        for address in STRIPS:
            site.do(f"ip address add {address}/16 dev eth0", RACK)
        site.do(f"systemd-run -u strips /usr/local/bin/power_devices strips {' '.join(STRIPS)}", RACK)
        site.install(NODES)
        site.form(NODES, fencing=False)
        yield site


@pytest.fixture(autouse=True)
def bmcs(site: Site) -> Iterator[dict[str, Bmc]]:
    with simulated_bmcs(site.lab, NODES) as bmcs:
        yield bmcs


@pytest.mark.long(seconds=330, watches=WATCHED)
def test_non_interactive_fence_setup(site: Site) -> None:
    assert "lanplus" in site.do(block("fencing.md", "## Choosing a fence device"))
    by_boards = here(block("fencing.md", "## Guided setup"))
    by_hypervisor = here(block("fencing.md", "two libvirt guests"))
    site.do(by_hypervisor)
    give_service(site)
    (ask_all,) = block("fencing.md", "## Testing fencing").commands
    (reset,) = here(block("fencing.md", "test a real reset of every node")).commands
    site.do(ask_all)
    site.typed(reset, "node1", ["node2"])
    assert [(action, name) for _, action, name in site.lab.fencings] == [("off", "node2"), ("on", "node2")]
    site.wait_online(*NODES)

    site.do("crm -w resource stop service fencing; crm -F configure delete fencing")
    site.do(f"{by_boards.text.strip()} password=secret")
    site.do(f"crm resource start service; {ask_all}")
    assert '"secret"' not in site.do("cibadmin -Q --xpath \"//primitive[@id='fence-node1']\"")
    assert site.everywhere("cat /var/lib/pacekeeper/secrets/fence-node1/password", NODES) == ["secret", "secret"]
    survives_a_power_cut_and_a_reboot(site, *NODES, device_is_slow=True)
    assert "node2" in site.do(here(block("fencing.md", "## Fencing history")))


@pytest.mark.long(seconds=220, watches=WATCHED)
def test_manual_setup_with_levels_and_manual_confirmation(site: Site, bmcs: dict[str, Bmc]) -> None:
    board, strip, password = here(block("fencing.md", "## Manual setup")).commands
    # The page shows one of each kind.
    site.do(board)
    site.do(board.replace("node1", "node2").replace(BOARDS["node1"], BOARDS["node2"]))
    site.do(strip)
    site.do(strip.replace("pdu-a", "pdu-b").replace(*STRIPS))
    for node in NODES:
        site.do(password.replace("node1", node), stdin="secret\n")
    site.do(block("fencing.md", "Then enable fencing"))
    site.do(here(block("fencing.md", "## Fencing levels")))
    give_service(site)
    site.do(here(block("fencing.md", "To check a single device")))
    assert "CRITICAL" not in site.do("crm cluster health")

    # Its board goes dark with a node.
    lost = serves(site)
    (other,) = set(NODES) - {lost}
    bmcs[lost].stop()
    site.power_cut(lost)
    assert serves(site, but_on=lost, on=other) == other
    assert ("off", lost) in [(action, name) for _, action, name in site.lab.fencings], "both its outlets were off"
    site.wait_online(*NODES, on=other)
    site.settle(other)

    site.reboot(other)
    assert serves(site, on=lost) == lost
    site.wait_online(*NODES, on=other)
    site.settle(other)

    site.do("systemctl stop strips", RACK)
    site.power_cut(lost)
    site.says("crm cluster health", f"fencing of {lost} has failed", on=other)
    assert not site[other].has_address("172.16.20.50")
    site.do(block("fencing.md", "### Confirming fencing manually").replacing({"n1": lost}), other)
    assert serves(site, but_on=lost, on=other) == other


@pytest.mark.long(seconds=200, watches=(*WATCHED, "ipc/text/fence_agent_errors.py"))
def test_health_reports_changed_bmc_password_and_its_advice_works(site: Site, bmcs: dict[str, Bmc]) -> None:
    board = f"ip={BOARDS['node2']} username=admin password=secret pcmk_host_list=node2"
    site.configure(f"primitive board stonith:fence_ipmilan {board} op monitor interval=5s timeout=40s\n")
    site.wait_running("board")
    bmcs["node2"].stop()
    bmcs["node2"].start(password="other")
    failed = (
        r"^CRITICAL     board is not running \(the next attempt .*\): its start failed on node1, node2: "
        r"(.*), most recently .*: run '(crm .*)'$"
    )
    told = tells(site, failed)
    assert told[1].startswith("Failed: Unable to obtain")
    assert told[1].endswith("(wrong user, password, address or plug?)")
    site.do("crm resource param board set password other")
    if "crm resource cleanup board" in site.do(told[2]):  # The advice was to show the agent's error output first.
        site.do("crm resource cleanup board")
    site.wait_running("board")
    tells(site, r"^board +node1 +node2 +on ", "crm cluster fence-test")
