"""With fence_kdump as the first fencing level, a node is reset unless it is writing a crash dump."""

import re
import shlex
from collections.abc import Iterator

import pytest

from tests.lab import debian_site
from tests.lab.plain_site import PlainSite, plain_machines
from tests.lab.wizard_pages import page

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.long(
        seconds=70, watches=("manage/wizards/data/kdump.toml", "manage/wizards/fencing_levels.py", "stonith/")
    ),
]
UNIT = "/etc/systemd/system/fence-kdump-send.service"
CRASH_KERNEL = "echo crashkernel=384M-:128M >/run/cmdline; mount --bind /run/cmdline /proc/cmdline"
"""The agent's monitor looks whether memory is set aside for one."""


@pytest.fixture
def site() -> Iterator[PlainSite]:
    """A service on n1, and a power switch that was there before the wizard."""
    with plain_machines(2, "fence-agents", "systemd") as site:
        for name in site.names:
            site.do(CRASH_KERNEL, name)
        site.form()
        site.follow(page("kdump", given={"wait": "20"}))
        site.do(f"crm configure primitive shop ocf:lab:Logged lab={site.lab.directory}")
        site.do("crm configure location shop-first shop 100: n1")
        site.wait_running_on("shop", "n1")
        site.says("crm_resource --locate -r kdump", "is running")
        yield site


def test_a_node_that_writes_its_dump_is_not_reset(site: PlainSite) -> None:
    assert "FAILED" not in site.transcript("crm cluster fence-test")
    (sending,) = re.findall(r"^ExecStart=(.*)", site.lab["n1"].file(UNIT).read_text(), re.MULTILINE)
    site.lab.power_cut("n1")
    site.lab["n1"].boot()  # as the crash kernel does: with the node's address, and nothing of the cluster
    with site.lab["n1"].spawn(shlex.split(sending)) as sender:
        try:
            site.wait_running_on("shop", "n2")
            assert (site.lab.fencing_requests, sender.poll()) == (0, None)
            assert "reboot of n1 successful" in site.ask("stonith_admin -H n1", "n2")
        finally:
            site.lab.power_cut("n1")  # the dump is written
    site.lab["n1"].boot()
    site.do(f"{CRASH_KERNEL}; heartbeat start", "n1")
    site.wait_running_on("shop", "n1")
    site.assert_nothing_failed()
    assert site.lab.fencing_requests == 0


def test_silent_node_is_reset_although_another_host_sends_kdump_messages(site: PlainSite) -> None:
    site.lab.client.boot()
    site.lab.power_cut("n1")
    site.lab["n1"].boot()  # For a node that is off, the cluster would skip kdump.
    with site.lab.client.spawn(["/usr/libexec/fence-agents/fence_kdump_send", "-i", "1", site.lab["n2"].address]):
        try:
            site.wait_running_on("shop", "n2")
        finally:
            site.lab.client.kill()
    assert [(action, name) for _, action, name in site.lab.fencings] == [("reboot", "n1")]
    site.assert_nothing_failed("n2")


def test_only_a_crash_kernel_sends_kdump_messages() -> None:
    """The unit comes with the one that writes the dump. If a node that runs sent, services would run twice."""
    dumping = {"kdump-tools-dump.service": "[Service]\nType=oneshot\nExecStart=true\n"}
    with debian_site.machines(1, packages=("fence-agents",), units=dumping) as machine:
        ((_, commands),) = page("kdump").steps
        machine.do(f"crm() {{ echo node1; }}\n{commands}\nsystemctl mask --runtime network-online.target")
        begin = (
            "systemctl daemon-reload; systemctl start kdump-tools-dump; sleep 1; systemctl is-active fence-kdump-send"
        )
        assert machine.ask(begin).strip() == "inactive"
        machine.do(f"sed -i s,/proc/vmcore,/proc/version, {UNIT}")
        assert machine.ask(begin).strip() == "active"
