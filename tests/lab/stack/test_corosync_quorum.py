"""Quorum settings and watchdog fencing on a real Corosync with its default timeouts."""

import re
import shutil
import sys
from contextlib import ExitStack, contextmanager
from pathlib import Path

import pytest

from heartbeat.config.corosync_conf import parse, with_value
from heartbeat.corosync.timeouts import read_timeouts
from lab.namespaces import corosync
from lab.namespaces.lab import Lab
from tests.lab.plain_site import PlainSite, join_line
from tests.unit.heartbeat.corosync.test_quorum_settings import DOES_NOT_START, VOTES_NEEDED, conf

pytestmark = [pytest.mark.lab, pytest.mark.skipif(bool(corosync.missing()), reason="Corosync is not installed")]
needs_devices = pytest.mark.skipif(
    not (Path("/dev/fuse").exists() and shutil.which("corosync-qnetd")), reason="needs FUSE and corosync-qnetd"
)
SETTINGS = ("heartbeat/corosync/quorum_settings.py", "heartbeat/corosync/timeouts.py")
WATCHDOG = (*SETTINGS, "heartbeat/corosync/watchdog_lease.py", "heartbeat/daemon/watchdog_feeder.py")
PROMISE = "resets this node when the node is cut off"


def shell(node, line):
    return node.run(["sh", "-ec", line]).stdout


@pytest.mark.long(seconds=25, watches=SETTINGS)
def test_corosync_interprets_its_file_as_pacekeeper_does():
    with Lab.create(["n1"], engine="corosync") as lab:
        node = lab["n1"]
        lab.boot()
        for size, options, *needed in (*DOES_NOT_START, *VOTES_NEEDED):
            text = conf(size, options)
            for path, value in corosync.OVERRIDES.items():
                text = with_value(text, path, value)
            corosync.write_conf(node, text)
            if not needed:
                assert node.run(["timeout", "60", "/usr/sbin/corosync", "-f"], check=False).returncode == 20, options
                continue
            node.run(["/usr/sbin/corosync"])
            PlainSite(lab).says("/usr/sbin/corosync-quorumtool -s", "Total votes", on="n1")
            said = shell(node, "/usr/sbin/corosync-quorumtool -s || :; /usr/sbin/corosync-cmapctl runtime.config.totem")
            timeouts = read_timeouts(parse(text))
            assert int(re.search(r"Quorum: +(\d+)", said)[1]) == needed[0], options
            assert f".token (u32) = {timeouts.token_ms}\n" in said
            assert f".consensus (u32) = {timeouts.consensus_ms}\n" in said
            node.reboot()


@contextmanager
def with_watchdogs(members, spare):
    """Start the members. Only watchdogs fence, and the service `app` runs on n3."""
    with Lab.create([*members, *spare], engine="corosync") as lab, ExitStack() as stack:
        ha_cf = f"node {' '.join(members)}\nlogfile /var/log/ha-log\ninitdead 60\nwatchdog /run/watchdog\n"
        for name in members:
            lab.write_node_files(lab[name], ha_cf, f"auth 1\n1 aes256-gcm {'5a' * 32}\n")
        lab.boot()
        command = [
            sys.executable,
            str(Path(__file__).parent.with_name("watchdog_device.py")),
            "/run/watchdog",
            str(lab.journal),
        ]
        for node in lab.nodes.values():
            node.run(["touch", "/run/watchdog"])
            device = stack.enter_context(node.spawn(command))
            stack.callback(device.kill)
            assert device.stdout.readline() == "ready\n"
        lab.start(members)
        PlainSite(lab).says("crm_mon -1", f"Online: [ {' '.join(members)} ]", on="n1")
        for line in (
            "property fencing-watchdog-timeout=-1",
            "primitive app ocf:pacekeeper:Dummy",
            "location first app 100: n3",
            "location second app 50: n1",
        ):
            shell(lab["n1"], f"crm configure {line}")
        PlainSite(lab).says("crm_resource --locate -r app", "on: n3", on="n1")
        yield lab


def wait_for_timeout(lab, names, seconds):
    for name in names:
        PlainSite(lab).says("grep watchdog.retimed /var/log/ha-log", f"is {seconds} s", on=name)
        PlainSite(lab).says("heartbeat status", PROMISE, on=name)


@needs_devices
@pytest.mark.long(seconds=200, watches=WATCHDOG)
def test_watchdog_fencing_survives_a_join_a_new_device_and_the_loss_of_half_the_nodes():
    with with_watchdogs(["n1", "n2", "n3"], ["n4", "third"]) as lab:
        shell(lab["n4"], f"{join_line(shell(lab['n1'], 'crm cluster add'))} -y")
        wait_for_timeout(lab, ["n1", "n2", "n3"], 10)
        lab["third"].run(["corosync-qnetd", "-s", "off"])
        shell(lab["n1"], f"crm cluster init qdevice --qnetd-hostname {lab['third'].address} --qdevice-tls off")
        wait_for_timeout(lab, ["n1", "n2", "n3", "n4"], 40)
        for name in ("n3", "n4"):
            lab[name].unplug()
        PlainSite(lab).says("crm_resource --locate -r app", "on: n1", on="n1")
        assert [lab[name].is_on for name in ("n1", "n2", "n3", "n4")] == [True, True, False, False]
