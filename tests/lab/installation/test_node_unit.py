"""Test how a node's systemd units respond to administrators, other packages and a shutdown."""

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.drivers.testbed.journal import read
from tests.lab.debian_site import Site, machines

pytestmark = [pytest.mark.lab, pytest.mark.timeout(1200)]

WATCHED = (
    "manage/installation/system/",
    "packages/",
    "heartbeat/heartbeat.service",
    "heartbeat/systemd_unit.py",
    "heartbeat/command.py",
)
INFO = Path("/var/lib/dpkg/info")
OTHERS = ("heartbeat", "pacemaker", "corosync", "pcs")
SBD = {
    # Debian's unit and links, and what `crm sbd` adds, around a process that resets nothing.
    "sbd.service.d/harmless.conf": (
        "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=simple\nPIDFile=\nExecStart=\nExecStart=/bin/sleep infinity\n"
    ),
    "sbd.service.d/heartbeat.conf": "[Unit]\nBefore=heartbeat.service\nPartOf=heartbeat.service\n",
}
WITH_SBD = "for unit in heartbeat pacemaker corosync; do systemctl add-requires $unit.service sbd.service; done"
ONE = "property stonith-enabled=false\nprimitive one ocf:lab:Logged params lab=/lab op stop timeout=600s\n"


def make_node(site: Site) -> None:
    site.install()
    site.form(fencing=False)
    site.configure(ONE)
    site.wait_running("one")


@pytest.fixture
def site() -> Iterator[Site]:
    for_the_real_one = "[Service]\nRestart=always\nExecStart=\nExecStart=/bin/false\n"
    with machines(1, units={**SBD, "pacemaker.service.d/override.conf": for_the_real_one}) as site:
        yield site


def shown(site: Site, what: str, unit: str = "heartbeat") -> str:
    return site.do(f"systemctl show {unit} --value -p {what}").strip()


def at_rest(site: Site) -> list[str]:
    """What the three names say when systemd has nothing left to do."""
    site.wait("systemd has no job", lambda: not site.do("systemctl list-jobs --no-legend"))
    return site.ask("systemctl is-active heartbeat pacemaker corosync").split()


def noted(site: Site) -> list[str]:
    return [entry.what for entry in read(site.lab.journal)]


def hold_stop(site: Site) -> Path:
    """The service's stop lasts while this file is there."""
    file = site.lab.directory / "faults/one.stop"
    file.parent.mkdir(exist_ok=True)
    file.write_text("held\n")
    return file


@pytest.mark.long(seconds=100, watches=WATCHED)
def test_last_request_wins_under_any_unit_name(site: Site) -> None:
    make_node(site)
    assert site.do("stat -c %a /var/lib/pacekeeper") == "750\n"
    assert site.do("runuser -u hacluster /run/pacekeeper/commands/crm_node -- -n") == "node1\n", "alerts' HA_SBIN_DIR"
    for name in ("heartbeat", "pacemaker", "corosync"):
        assert shown(site, "StartLimitIntervalUSec", name) == "0", "a quick machine does all this within the limit"
    for has_sbd in (False, True):
        if has_sbd:
            site.do(f"systemctl stop heartbeat; {WITH_SBD}; systemctl start heartbeat")
        for line in (
            "heartbeat restart; heartbeat restart; heartbeat restart",
            "heartbeat stop; heartbeat start",
            "heartbeat stop; systemctl start pacemaker",
            "systemctl stop heartbeat; systemctl start heartbeat",
            "systemctl stop pacemaker; systemctl start pacemaker",
            "systemctl restart heartbeat",
            "systemctl restart pacemaker",
            "systemctl restart corosync; systemctl start pacemaker",
        ):
            before = shown(site, "MainPID")
            started = site.do(f"{line}; systemctl show heartbeat --value -p MainPID").split()[-1]
            assert at_rest(site) == ["active"] * 3, line
            assert before != started == shown(site, "MainPID"), line
        for line in ("heartbeat stop", *(f"systemctl stop {name}" for name in ("heartbeat", "pacemaker", "corosync"))):
            assert site.do(f"{line}; systemctl show heartbeat --value -p MainPID").split()[-1] == "0", line
            assert at_rest(site) == ["inactive"] * 3, line
            site.do("systemctl start heartbeat")

    # A restart goes on without who typed it, and a later stop calls it off.
    for last, state in (("true", "active"), ("systemctl --no-block stop pacemaker", "inactive")):
        site.wait_running("one")
        held = hold_stop(site)
        site.do("systemd-run --unit=login heartbeat restart")
        site.wait("the service stops", lambda: noted(site)[-1] == "stop-begin")
        site.says("systemctl show pacemaker --value -p SubState", "stop-post")  # the restart has reached it by sbd
        site.do(f"systemctl stop login; {last}")
        if state == "inactive":
            site.says("systemctl list-jobs --no-legend heartbeat.service", " stop ")
        held.unlink()
        assert at_rest(site) == [state] * 3

    # Also in the last moment, when the node's processes are gone.
    site.do("systemctl start heartbeat; d=/run/systemd/system/heartbeat.service.d; mkdir -p $d; cat >$d/held.conf",
            stdin="[Service]\nExecStopPost=/bin/sh -c 'while [ -e /run/held ]; do sleep 0.1; done'\n")  # fmt: skip
    at_rest(site)
    site.do("touch /run/held; systemctl daemon-reload; systemctl --no-block restart heartbeat")
    site.says("ps -o args= -p $(systemctl show heartbeat --value -p ControlPID)", "/run/held")
    site.do("systemctl --no-block stop pacemaker")
    site.says("systemctl list-jobs --no-legend heartbeat.service", " stop ")
    site.do("rm /run/held")
    assert at_rest(site)[:2] == ["inactive"] * 2

    # sbd has to read the message for a node that has died.
    site.do("systemctl start heartbeat")
    at_rest(site)
    watcher = shown(site, "MainPID", "sbd")
    site.do("systemctl kill --signal=KILL --kill-who=main heartbeat")
    site.says("systemctl is-active heartbeat", "failed")
    assert at_rest(site)[1] == "inactive"
    assert shown(site, "MainPID", "sbd") == watcher != "0"


def repacked(name: str, directory: Path) -> Path:
    """A package of this machine with its scripts, as dpkg has installed it."""
    root = directory / name
    (root / "DEBIAN").mkdir(parents=True)
    for path in map(Path, (INFO / f"{name}.list").read_text().splitlines()[1:]):
        target = root / path.relative_to("/")
        if path.is_dir() and (not path.is_symlink() or path.parent == Path("/")):
            target.mkdir(exist_ok=True)
        elif path.is_symlink() or path.exists():
            shutil.copy2(path, target, follow_symlinks=False)
    for part in ("preinst", "postinst", "prerm", "postrm", "conffiles"):
        if (INFO / f"{name}.{part}").exists():
            shutil.copy2(INFO / f"{name}.{part}", root / "DEBIAN" / part)
    fields = "".join(f"{field}: ${{{field}}}\n" for field in ("Package", "Version", "Architecture", "Maintainer"))
    control = subprocess.run(
        ["dpkg-query", "-W", f"-f={fields}Description: -\n", name], capture_output=True, check=True
    )
    (root / "DEBIAN/control").write_bytes(control.stdout)
    subprocess.run(["dpkg-deb", "-Znone", "--build", root, directory / f"{name}.deb"], check=True, capture_output=True)
    return directory / f"{name}.deb"


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_other_packages_neither_stop_nor_disable_nor_start_a_node(tmp_path: Path) -> None:
    with machines(1, packages=[*OTHERS, "sbd"], units={**SBD, "pcsd.service": "", "pcsd-ruby.service": ""}) as site:
        site.do("systemctl disable --now pacemaker corosync")
        files = " ".join(site.bring(repacked(name, tmp_path)) for name in OTHERS)
        helpers = site.do("md5sum /usr/sbin/invoke-rc.d /usr/bin/deb-systemd-*")
        make_node(site)
        site.do(f"{WITH_SBD}; systemctl restart heartbeat")
        site.wait_running("one")

        def node() -> tuple[object, ...]:
            processes = [shown(site, "MainPID", unit) for unit in ("heartbeat", "sbd")]
            return at_rest(site), processes, shown(site, "UnitFileState"), noted(site)

        dpkg = "dpkg --force-unsafe-io --force-depends --force-confold"
        come, go, purge = f"{dpkg} -i {files}", f"{dpkg} -r {' '.join(OTHERS)}", f"{dpkg} -P {' '.join(OTHERS)}"
        before = node()
        for line in (come, go, purge, come):
            site.do(line)
            assert node() == before, line

        site.do("invoke-rc.d heartbeat stop; systemctl disable heartbeat")  # typed by somebody, it counts
        before = node()
        assert before[0] == ["inactive"] * 3
        for line in (come, purge):
            site.do(line)
            assert node() == before, line

        site.do(f"{dpkg} -P pacekeeper")
        assert site.do("md5sum /usr/sbin/invoke-rc.d /usr/bin/deb-systemd-*") == helpers


@pytest.mark.long(seconds=100, watches=WATCHED)
def test_our_package_and_a_classic_heartbeat_do_not_enable_or_disable_each_other() -> None:
    with machines(1, packages=["heartbeat"]) as site:
        site.install()
        assert "pacekeeper" not in site.do("dpkg-divert --list")
        site.do("dpkg --purge pacekeeper")
        assert (shown(site, "UnitFileState"), shown(site, "FragmentPath")[:4]) == ("enabled", "/lib")

        site.do("systemctl disable heartbeat")
        make_node(site)
        site.do("dpkg --remove pacekeeper")
        assert (shown(site, "UnitFileState"), shown(site, "FragmentPath")[:4]) == ("disabled", "/lib")


@pytest.mark.long(seconds=30, watches=WATCHED)
def test_agent_dependencies_start_without_the_resource_agents_package() -> None:
    units = {
        "needed.service": "[Service]\nExecStart=/bin/sleep infinity\n",
        "resource-agents-deps.target.d/site.conf": "[Unit]\nRequires=needed.service\nAfter=needed.service\n",
    }
    with machines(1, units=units) as site:
        site.do("rm -f /lib/systemd/system/resource-agents-deps.target")
        make_node(site)
        assert shown(site, "ActiveState", "needed") == "active"


@pytest.mark.long(seconds=70, watches=(*WATCHED, "heartbeat/supervision/"))
def test_stop_timeout_is_extended_except_during_system_shutdown(site: Site) -> None:
    make_node(site)
    site.do("crm configure property shutdown-escalation=0")
    for unit in ("heartbeat", "pacemaker"):
        site.do(f"d=/run/systemd/system/{unit}.service.d; mkdir -p $d; cat >$d/short.conf",
                stdin="[Service]\nTimeoutStopSec=20s\n")  # fmt: skip
    hold_stop(site)
    site.do("systemctl daemon-reload; systemctl --no-block stop pacemaker")
    site.says("journalctl -u heartbeat | grep -E 'stopping for (2[5-9]|[3-9].) s'", "one still running on this node")
    assert [shown(site, "SubState", unit) for unit in ("heartbeat", "pacemaker")] == ["stop", "stop-post"]
    site.power_off("node1")
    log = site["node1"].file("/var/log/pacekeeper/ha-log").read_text()
    assert "The machine is shutting down before its resources have moved away" in log
    assert "the machine is shutting down, and some resources have not stopped" in log
