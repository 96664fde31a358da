"""`crm sbd` never initialises a disk in use, and reports nodes that do not watch a fencing disk."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import pytest

from crmsh.levels.fencing import sbd as level
from crmsh.levels.framework.command_framework import ShellSession
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend
from manage.fencing.sbd.inspection import disks_and_daemons
from manage.fencing.sbd.inspection.sbd_profile import initial_timeouts
from manage.fencing.sbd.setup import changes, timing
from stonith.sbd import read_settings
from stonith.timeline import Layout
from tests.unit.crmsh.machines import other_machines
from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import run

pytestmark = pytest.mark.slow

SBD = """\
#!/bin/sh
w=5 a=2 l=1 m=10
while getopts 1:2:3:4:d: option; do
  case $option in 1) w=$OPTARG;; 2) a=$OPTARG;; 3) l=$OPTARG;; 4) m=$OPTARG;; d) disk=$OPTARG;; esac
done
shift $((OPTIND - 1))
case $1 in
create)
  echo "Timeout (watchdog) : $w" >"$disk"
  echo "Timeout (allocate) : $a\nTimeout (loop)     : $l\nTimeout (msgwait)  : $m" >>"$disk" ;;
dump) [ -s "$disk" ] && cat "$disk" && echo "UUID : 1$(cat "$MACHINES/$NODE/uuid" 2>/dev/null)" ;;
list) printf '0\\talpha\\tclear\\t\\n1\\tbeta\\treset\\talpha\\n' ;;
esac
"""
PGREP = """\
#!/bin/sh
for disk in $(cat "$MACHINES/$NODE/watched"); do echo "7 sbd: watcher: $disk - slot: 0 - uuid: 1"; done
"""
SYSTEMCTL = '#!/bin/sh\necho "$NODE: $*" >>"$MACHINES/log"\n'
FENCING = """\
<primitive id="kill" class="stonith" type="fence_sbd"><instance_attributes id="k">
<nvpair id="k-devices" name="devices" value="{}"/></instance_attributes></primitive></resources>"""


@pytest.fixture
def root(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Two nodes that share the disks one and two, with sbd installed as Debian has it."""
    monkeypatch.setenv("MACHINES", str(tmp_path))
    for module in (disks_and_daemons, level, changes, timing):
        monkeypatch.setattr(module, "SETTINGS", str(tmp_path / "default/sbd"))
    monkeypatch.setattr(changes.sbd_unit, "DROP_IN", tmp_path / "default/heartbeat.conf")
    monkeypatch.setattr(changes.sbd_unit, "START_DELAY_DROP_IN", tmp_path / "default/delay.conf")
    programs = {"sbd": SBD, "pgrep": PGREP, "systemctl": SYSTEMCTL, "test": '#!/bin/sh\n[ -e "$2" ]\n'}
    programs["wipefs"] = '#!/bin/sh\nPATH=/usr/sbin:/sbin:/usr/bin exec wipefs "$@"\n'
    programs["fence_sbd"] = '#!/bin/sh\ncat "$MACHINES/metadata"\n'
    other_machines(tmp_path, tmp_path / "default", monkeypatch, programs=programs)
    for name in ("alpha", "beta"):
        (tmp_path / name / "default").mkdir(parents=True)
        (tmp_path / name / "default/sbd").write_text(
            f'#SBD_DEVICE=""\nSBD_PACEMAKER=yes\nSBD_WATCHDOG_DEV={tmp_path}/watchdog\n'
        )
    watch(tmp_path)
    for disk in ("one", "two", "watchdog", "metadata"):
        (tmp_path / disk).touch()
    (tmp_path / "cib.xml").write_text(TWO_NODES)
    return tmp_path


def watch(root: Path, *disks: str, nodes: tuple[str, ...] = ("alpha", "beta")) -> None:
    """Let sbd run on nodes."""
    for name in nodes:
        (root / name / "watched").write_text("\n".join(str(root / disk) for disk in disks))


def fence_through(root: Path, *disks: str) -> None:
    """Have a fencing resource that writes to disks."""
    devices = ",".join(str(root / disk) for disk in disks)
    (root / "cib.xml").write_text(TWO_NODES.replace("</resources>", FENCING.format(devices)))


def test_first_disk_is_initialised_and_watched_after_the_next_start(root: Path) -> None:
    ran = run(root / "cib.xml", f"sbd device add {root}/one -y")
    assert not ran.failed, ran.err
    assert "SBD has only one disk: all nodes reset themselves" in ran.err
    assert "Timeout (msgwait)  : 10" in (root / "one").read_text()
    for name in ("alpha", "beta"):
        settings = read_settings((root / name / "default/sbd").read_text())
        assert settings == {
            "SBD_DEVICE": f"{root}/one",
            "SBD_PACEMAKER": "no",
            "SBD_SYNC_RESOURCE_STARTUP": "no",
            "SBD_WATCHDOG_DEV": f"{root}/watchdog",
        }
        assert "PartOf=heartbeat.service" in (root / name / "default/heartbeat.conf").read_text()
        assert f"{name}: add-requires heartbeat.service sbd.service\n" in (root / "log").read_text()


def test_overwriting_a_disk_requires_confirmation(root: Path) -> None:
    (root / "one").write_text("somebody's data")
    ran = run(root / "cib.xml", f"sbd device add {root}/one")
    assert f"all data on {root}/one would be lost" in ran.err
    assert (root / "one").read_text() == "somebody's data"
    assert "SBD_PACEMAKER=yes" in (root / "alpha/default/sbd").read_text()


def test_a_single_command_on_a_terminal_asks_before_it_overwrites(root: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    questions = []
    for stream in (sys.stdin, sys.stdout):
        monkeypatch.setattr(stream, "isatty", lambda: True)
    monkeypatch.setattr("builtins.input", lambda question: questions.append(question) or "y")
    level.device(ShellSession(FileBackend(str(root / "cib.xml"))), ["add", f"{root}/one"])
    assert questions == [f"All data on {root}/one will be lost. Continue? (y/n) "]
    assert f'SBD_DEVICE="{root}/one"' in (root / "alpha/default/sbd").read_text()


def test_watched_disk_is_not_reinitialised(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    watch(root, "one", nodes=("beta",))
    before = (root / "one").read_text()
    ran = run(root / "cib.xml", "sbd configure watchdog-timeout=20 -y")
    assert f"sbd watches {root}/one on beta, and may reset a node" in ran.err
    assert (root / "one").read_text() == before
    watch(root)
    ran = run(root / "cib.xml", "sbd configure watchdog-timeout=20 -y")
    assert not ran.failed, ran.err
    assert "(watchdog) : 20" in (root / "one").read_text()
    assert "(msgwait)  : 40" in (root / "one").read_text()


def test_node_that_does_not_watch_a_fencing_disk_is_reported(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    watch(root, "one", nodes=("alpha",))
    ran = run(root / "cib.xml", "sbd status")
    assert ran.failed
    assert f"beta does not watch {root}/one, so fence device 'kill' would report the node as fenced" in ran.err
    run(root / "cib.xml", "resource stop kill")
    assert not run(root / "cib.xml", "sbd status").failed
    watch(root, "one")
    assert "'kill' is stopped but ready for use" in run(root / "cib.xml", "sbd status").err
    run(root / "cib.xml", "resource start kill")
    ran = run(root / "cib.xml", "sbd status")
    assert not ran.failed, ran.err
    assert "  beta: reset from alpha\n" in ran.out


def test_added_disk_is_used_for_fencing_once_all_nodes_watch_it(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    watch(root, "one")
    ran = run(root / "cib.xml", f"sbd device add {root}/two -y")
    assert f'value="{root}/one"' in ran.cib
    assert "for fencing, run" not in run(root / "cib.xml", "sbd status").err
    ran = run(root / "cib.xml", f"sbd device remove {root}/one")
    assert "'kill' would have no disk left" in ran.err
    watch(root, "one", "two")
    assert f"'crm resource param kill set devices {root}/one,{root}/two'" in run(root / "cib.xml", "sbd status").err


def test_removed_disk_is_no_longer_used_for_fencing(root: Path) -> None:
    run(root / "cib.xml", f"sbd configure device={root}/one device={root}/two -y")
    fence_through(root, "one", "two")
    watch(root, "one", "two")
    ran = run(root / "cib.xml", f"sbd device remove {root}/one")
    assert not ran.failed, ran.err
    assert f'value="{root}/two"' in ran.cib
    assert f'SBD_DEVICE="{root}/two"' in (root / "beta/default/sbd").read_text()
    assert "cannot remove the last disk" in run(root / "cib.xml", f"sbd device remove {root}/two").err


def test_purge_deletes_the_sbd_fence_device(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    ran = run(root / "cib.xml", "sbd purge -y")
    assert not ran.failed, ran.err
    assert "fence_sbd" not in ran.cib
    assert 'SBD_DEVICE=""' in (root / "beta/default/sbd").read_text()


@pytest.mark.parametrize(
    ("line", "expected"),
    [
        ("sbd device add /dev/none", "/dev/none is not a disk on alpha, beta"),
        ("sbd device add relative", "'relative' is not an absolute device path"),
        ("sbd device drop /dev/none", "expected add or remove"),
        ("sbd device remove /dev/none", "/dev/none is not used; sbd uses no disk"),
        ("sbd configure watchdog-timeout=20", "sbd requires 1 to 3 disks: run 'crm sbd device add DISK' to add one"),
        ("sbd configure watchdog-timeout=-1", "'-1' is not a number of seconds above 0"),
        ("sbd configure watchdog=5", "configure: 'watchdog=5': expected show, or watchdog-timeout=…"),
        ("sbd configure show disks", "unknown part 'disks'"),
        ("sbd configure device={}/one watchdog-timeout=9 msgwait-timeout=9", "may take 18 s, twice its"),
    ],
)
def test_invalid_request_is_rejected_with_advice(root: Path, line: str, expected: str) -> None:
    ran = run(root / "cib.xml", line.format(root))
    assert expected in ran.err
    assert "SBD_PACEMAKER=yes" in (root / "alpha/default/sbd").read_text()


def test_configuration_without_nodes_is_handled(root: Path) -> None:
    (root / "cib.xml").write_text(EMPTY)
    assert "the configuration has no nodes yet" in run(root / "cib.xml", "sbd status").err


def test_missing_watchdog_does_not_disable_the_cluster_on_a_node(root: Path) -> None:
    """Heartbeat waits for sbd, which does not start without."""
    (root / "watchdog").unlink()
    ran = run(root / "cib.xml", f"sbd device add {root}/one -y")
    assert f"there is no watchdog {root}/watchdog on alpha" in ran.err
    assert "run 'modprobe softdog'" in ran.err
    assert (root / "one").read_text() == ""


def test_a_node_without_sbd_is_named_and_nothing_is_changed(root: Path) -> None:
    (root / "beta/default/sbd").unlink()
    ran = run(root / "cib.xml", f"sbd device add {root}/one -y")
    assert "  beta: cat: " in ran.err
    assert "every node must be reachable and have sbd installed" in ran.err
    assert (root / "one").read_text() == ""


def test_agent_timeout_covers_msgwait(root: Path) -> None:
    """It gives up after 30 s by itself, and the shell's own example has messages that take as long."""
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    ran = run(root / "cib.xml", "sbd configure watchdog-timeout=15 msgwait-timeout=30 -y")
    assert not ran.failed, ran.err
    watch(root, "one")
    assert not run(root / "cib.xml", "sbd status").failed
    assert "power_timeout=36" in run(root / "cib.xml", "configure show kill").out
    for given, failed in (("30", True), ("33", False)):
        run(root / "cib.xml", f"resource param kill set power_timeout {given}")
        ran = run(root / "cib.xml", "sbd status")
        assert (ran.failed, "'crm resource param kill set power_timeout 36'" in ran.err) == (failed, True)
    run(root / "cib.xml", "resource param kill delete power_timeout")
    ran = run(root / "cib.xml", "sbd status")
    assert (ran.failed, "times out" in ran.err) == (False, False)


def test_wizard_reads_msgwait_from_the_disk(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    run(root / "cib.xml", "sbd configure watchdog-timeout=20 -y")
    ran = run(root / "cib.xml", f"script run sbd devices={root}/one -y")
    assert not ran.failed, ran.err
    assert "power_timeout=48" in run(root / "cib.xml", "configure show sbd-fencing").out


@pytest.mark.parametrize(
    "content", [bytes(70_000) + b"raw database", bytes(4086) + b"SWAP-SPACE" + bytes(1 << 20)], ids=["raw", "swap"]
)
def test_disk_with_data_is_used_only_after_the_user_erases_it(root: Path, content: bytes) -> None:
    (root / "one").write_bytes(content)
    refusal = run(root / "cib.xml", f"sbd device add {root}/one -F").err
    assert "the disk is not empty" in refusal
    assert (root / "one").read_bytes() == content
    subprocess.run(["sh", "-c", refusal.partition("run: ")[2]], check=True)
    assert not run(root / "cib.xml", f"sbd device add {root}/one -F").failed


def test_one_disk_under_two_names_is_rejected(root: Path) -> None:
    (root / "alias").symlink_to("one")
    assert "is listed twice" in run(root / "cib.xml", f"sbd device add {root}/one {root}/alias -y").err


def test_disk_that_is_not_shared_is_not_configured(root: Path) -> None:
    (root / "beta/uuid").write_text("other")
    assert "is not the same disk on all nodes" in run(root / "cib.xml", f"sbd device add {root}/one -y").err
    assert "SBD_PACEMAKER=yes" in (root / "alpha/default/sbd").read_text()


def test_crash_dump_extends_msgwait_and_keeps_other_options(root: Path) -> None:
    cib, settings = root / "cib.xml", root / "beta/default/sbd"
    settings.write_text(f"{settings.read_text()}SBD_OPTS=-n beta\n")
    run(cib, f"sbd device add {root}/one -y")
    fence_through(root, "one")
    assert "has no crashdump parameter" in run(cib, "sbd configure crashdump-watchdog-timeout=60").err
    (root / "metadata").write_text('<parameter name="crashdump"/>')
    ran = run(cib, "sbd configure crashdump-watchdog-timeout=60")
    assert 'name="crashdump"' in ran.cib
    assert "stonith-timeout was raised to 84 s" in ran.err
    assert 'SBD_OPTS="-n beta -C 60"' in settings.read_text()
    assert 'name="crashdump"' not in run(cib, "sbd purge crashdump").cib
    assert 'SBD_OPTS="-n beta"' in settings.read_text()
    assert "(msgwait)  : 10" in (root / "one").read_text()


def test_health_reports_short_msgwait_and_differing_settings(root: Path) -> None:
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    watch(root, "one")
    (root / "one").write_text("Timeout (watchdog) : 15\nTimeout (msgwait) : 16\n")
    with (root / "beta/default/sbd").open("a") as settings:
        settings.write("SBD_PACEMAKER=yes\n")
    ran = run(root / "cib.xml", "cluster health sbd")
    assert ran.failed
    assert "is 16 s, but a node may take 30 s to reset" in ran.err
    assert "SBD_PACEMAKER differs between the nodes ('no' on alpha, 'yes' on beta)" in ran.err
    shown = run(root / "cib.xml", "sbd configure show")
    assert not shown.failed
    assert "is 16 s, but a node may take 30 s to reset" in shown.err


@pytest.fixture
def automatic(root: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The CIB file of two nodes with automatic SBD timing that detect a failure in 4 seconds."""
    monkeypatch.setattr(timing, "read_layout", lambda _: Layout(4000, has_fence_race=True))
    run(root / "cib.xml", f"sbd device add {root}/one -y")
    fence_through(root, "one")
    for name in ("alpha", "beta"):
        with (root / name / "default/sbd").open("a") as settings:
            settings.write("PACEKEEPER_SBD_TIMING=auto\n")
    return root / "cib.xml"


def configured_after(cib: Path, line: str) -> set[str]:
    """Run a command, and return the words of the resulting configuration."""
    ran = run(cib, line)
    assert not ran.failed, ran.err
    return set(run(cib, "configure show").out.replace("stonith-", "fencing-").split())


RACE_DELAYS = {"pcmk_delay_max=30s", "priority-fencing-delay=60s", "priority=1"}


def set_delays_of_version_1(root: Path) -> None:
    run(root / "cib.xml", "resource param kill set pcmk_delay_max 30s")
    run(root / "cib.xml", "configure property priority-fencing-delay=60s fencing-timeout=64s fencing-enabled=true")
    assert configured_after(root / "cib.xml", "configure rsc_defaults priority=1") >= RACE_DELAYS
    for name in ("alpha", "beta"):
        with (root / name / "default/sbd").open("a") as settings:
            settings.write("SBD_DELAY_START=44\n")


def test_delays_of_version_1_cause_only_warnings_and_survive_other_changes(root: Path, automatic: Path) -> None:
    set_delays_of_version_1(root)
    watch(root, "one")
    ran = run(automatic, "cluster health sbd")
    assert not ran.failed, ran.err
    assert "prolong a failover from alpha, beta by up to 74 s" in ran.err
    assert "it is 44 s, so a crashed node that boots within 55 s can be reset a second time" in ran.err
    watch(root)
    assert configured_after(automatic, "sbd configure watchdog-timeout=10") >= RACE_DELAYS
    assert 'SBD_DELAY_START="119"' in (root / "beta/default/sbd").read_text()


def test_manual_setup_is_told_which_settings_to_change(root: Path, automatic: Path) -> None:
    set_delays_of_version_1(root)
    for settings in root.glob("*/default/sbd"):
        settings.write_text(settings.read_text().replace("PACEKEEPER_SBD_TIMING=auto", ""))
    warnings = run(automatic, "cluster health sbd").err
    assert "Set SBD_DELAY_START=109 in" in warnings
    assert "TimeoutStartSec=130" in warnings
    for advice in ("configure property priority-fencing-delay=10s", "resource param kill delete pcmk_delay_max"):
        assert f"'crm {advice}'" in run(automatic, "cluster health sbd").err
        run(automatic, advice)
    assert "delay" not in run(automatic, "cluster health sbd").err


@pytest.mark.parametrize(("has_priority", "delay"), [(False, "0s"), (True, "10s")])
def test_shortened_delays_still_favour_priorities(root: Path, automatic: Path, has_priority: bool, delay: str) -> None:
    set_delays_of_version_1(root)
    if has_priority:
        run(automatic, "resource meta kill set priority 5")
    timing.shorten_delays(
        ShellSession(FileBackend(str(automatic))), disks_and_daemons.query_sbd_daemons(["alpha", "beta"])
    )
    words = configured_after(automatic, "configure show")
    assert f"priority-fencing-delay={delay}" in words
    assert words & RACE_DELAYS == ({"priority=1"} if has_priority else set())


def test_delays_follow_msgwait_and_node_count(root: Path, automatic: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "SBD_DELAY_START on alpha, beta should be set to 35" in run(automatic, "cluster health sbd").err
    assert "fencing-timeout=124s" in configured_after(automatic, "sbd configure watchdog-timeout=50")
    assert "delay" not in automatic.read_text().replace(str(root), "")
    assert 'SBD_DELAY_START="125"' in (root / "beta/default/sbd").read_text()
    assert "TimeoutStartSec=150\n" in (root / "beta/default/delay.conf").read_text()
    assert "fencing-timeout=64s" in configured_after(automatic, "sbd configure watchdog-timeout=5")
    set_delays_of_version_1(root)
    monkeypatch.setattr(timing, "read_layout", lambda _: Layout(4000, has_fence_race=False))
    words = configured_after(automatic, "sbd configure watchdog-timeout=10")
    assert "fencing-timeout=64s" in words
    assert not words & RACE_DELAYS
    assert 'SBD_DELAY_START="29"' in (root / "beta/default/sbd").read_text()


def test_automatic_timing_keeps_the_administrators_values(automatic: Path) -> None:
    run(automatic, "resource param kill set pcmk_delay_base alpha:9s")
    run(automatic, "configure property fencing-timeout=300s")
    words = configured_after(automatic, "sbd configure watchdog-timeout=10")
    assert "fencing-timeout=300s" in words
    assert not words & RACE_DELAYS


@pytest.mark.parametrize("is_shared", [False, True], ids=["only SBD", "another device"])
def test_long_timeout_is_reported_and_purged_unless_another_device_uses_it(automatic: Path, is_shared: bool) -> None:
    if is_shared:
        device = '<primitive id="pdu" class="stonith" type="fence_apc"/>'
        automatic.write_text(automatic.read_text().replace("</resources>", f"{device}</resources>"))
    run(automatic, "configure property stonith-timeout=300s")
    assert ("longer than the recommended 64s" in run(automatic, "cluster health sbd").err) != is_shared
    assert ("fencing-timeout=300s" in configured_after(automatic, "sbd purge -y")) == is_shared


def test_purge_removes_the_automatic_delays(root: Path, automatic: Path) -> None:
    set_delays_of_version_1(root)
    run(automatic, "sbd configure watchdog-timeout=10")
    assert not configured_after(automatic, "sbd purge -y") & RACE_DELAYS
    assert 'SBD_DELAY_START="no"' in (root / "beta/default/sbd").read_text()
    assert not (root / "beta/default/delay.conf").exists()


def test_manual_setup_gets_no_delays(root: Path) -> None:
    fence_through(root, "one")
    assert not configured_after(root / "cib.xml", f"sbd device add {root}/one -y") & RACE_DELAYS
    assert "SBD_DELAY_START" not in (root / "beta/default/sbd").read_text()


def test_initial_timeouts_come_from_the_platforms_profile(tmp_path: Path) -> None:
    assert initial_timeouts(tmp_path).items() >= {("watchdog", 15), ("msgwait", 30)}
    profiles, vendor = tmp_path / "etc/crm/profiles.yml", tmp_path / "sys/class/dmi/id/sys_vendor"
    for path in (profiles, vendor):
        path.parent.mkdir(parents=True)
    profiles.write_text("amazon-web-services:\n  sbd.msgwait: 70\ndefault:\n# SAN\n  sbd.watchdog_timeout: 20 # s\n")
    assert initial_timeouts(tmp_path).items() >= {("watchdog", 20), ("msgwait", 40)}
    vendor.write_text("Amazon EC2")
    assert initial_timeouts(tmp_path).items() >= {("watchdog", 20), ("msgwait", 70)}
    profiles.write_text("default:\n  sbd.msgwait: soon\n")
    with pytest.raises(Failure, match=r"profiles\.yml:2: sbd\.msgwait must be"):
        initial_timeouts(tmp_path)
