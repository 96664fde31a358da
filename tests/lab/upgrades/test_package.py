"""Tests the Debian package on a systemd node that also has Debian's Pacemaker and crmsh."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from lab.namespaces.waiting import wait_for
from tests.drivers.testbed.single_node import Machine
from tests.drivers.testbed.systemd_node import unavailable
from tests.lab import debian_package
from tests.lab.installed_documentation import assert_documentation_is_installed

OTHERS = ("corosync", "crmsh", "pacemaker", "pacemaker-cli-utils")
INFO = Path("/var/lib/dpkg/info")
NEWER = "9.0"
CONFIGURATION = """\
property stonith-enabled=false
primitive one ocf:lab:Logged params lab=/lab op monitor interval=1s timeout=20s
primitive counted ocf:pacemaker:ping params host_list=127.0.0.1 op monitor interval=1s timeout=20s
"""


def lacking() -> str:
    """Return the reason to skip these tests, or an empty string."""
    if shutil.which("dpkg-deb") is None:
        return "packages are for Debian"
    missing = [name for name in OTHERS if not (INFO / f"{name}.list").exists()]
    return f"needs Debian's {', '.join(missing)}" if missing else unavailable()


pytestmark = [pytest.mark.lab, pytest.mark.timeout(900), pytest.mark.skipif(bool(lacking()), reason=lacking() or "-")]


def packed(directory: Path) -> Path:
    """Build an uncompressed package from a directory."""
    target = directory.with_suffix(".deb")
    subprocess.run(["dpkg-deb", "--root-owner-group", "-Znone", "--build", directory, target], check=True)
    return target


@pytest.fixture
def packages(tmp_path: Path) -> dict[str, str]:
    """Return the paths on the node of the Pacekeeper package, a newer version of it, and Debian's crmsh."""
    ours = Path(shutil.copy(debian_package.current(), tmp_path))
    newer = tmp_path / "newer"
    subprocess.run(["dpkg-deb", "--raw-extract", ours, newer], check=True)
    postinst = newer / "DEBIAN/postinst"
    folder = next(line for line in postinst.read_text().splitlines() if line.startswith("version="))[8:]
    for path, old, new in (
        (postinst, folder, NEWER),
        (newer / "usr/lib/pacekeeper/packaged/bin/pacekeeper", folder, NEWER),
        (newer / "DEBIAN/control", "Version: ", f"Version: {NEWER}+"),
    ):
        path.write_text(path.read_text().replace(old, new))

    crmsh = tmp_path / "crmsh"
    (crmsh / "DEBIAN").mkdir(parents=True)
    for name in (INFO / "crmsh.list").read_text().splitlines():
        if Path(name).is_file():
            (crmsh / name[1:]).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy2(name, crmsh / name[1:], follow_symlinks=False)
    fields = (
        "-f=Package: ${Package}\nVersion: ${Version}\nArchitecture: all\nMaintainer: ${Maintainer}\nDescription: -\n"
    )
    shown = subprocess.run(["dpkg-query", "-W", fields, "crmsh"], capture_output=True, text=True, check=True)
    (crmsh / "DEBIAN/control").write_text(shown.stdout)
    made = {"ours": ours, "newer": packed(newer), "crmsh": packed(crmsh)}
    return {name: f"/lab/{path.name}" for name, path in made.items()}


@pytest.fixture
def machine(tmp_path: Path) -> Iterator[Machine]:
    machine = Machine(tmp_path, {}, is_bare=True)
    try:
        machine.boot()
        machine.run("rm", "-f", "/var/lib/man-db/auto-update")  # Indexing man pages is slow.
        yield machine
    finally:
        machine.close()


@pytest.mark.long(seconds=55, watches=("packages/", "pyproject.toml"))
def test_the_package_coexists_with_pacemaker_and_upgrades_without_a_restart(
    machine: Machine, packages: dict[str, str]
) -> None:
    def do(*command: str) -> str:
        done = machine.run(*command)
        assert done.returncode == 0, f"{command}: {done.stdout}{done.stderr}"
        return done.stdout

    def install(*names: str) -> None:
        do("dpkg", "--force-unsafe-io", "--install", *(packages[name] for name in names))

    def is_ours(name: str) -> bool:
        return "Pacekeeper" in machine.run(name, "--version").stdout

    def of_the_unit(what: str) -> str:
        return do("systemctl", "show", "heartbeat", "-p", what, "--value").strip()

    others = do("dpkg", "--verify", *OTHERS)
    do("dpkg", "--remove", "crmsh")

    # Installation starts nothing, and links only the commands that no other package provides.
    install("ours")
    assert is_ours("crm")
    assert not is_ours("crm_mon")
    assert (of_the_unit("ActiveState"), of_the_unit("UnitFileState")) == ("inactive", "disabled")
    install("crmsh")
    assert not is_ours("crm")
    assert do("dpkg", "--verify", *OTHERS) == others

    # On a node, Pacekeeper replaces all commands.
    do("pacekeeper", "place")
    assert is_ours("crm")
    assert is_ours("crm_mon")
    assert_documentation_is_installed(lambda line: do("sh", "-c", line))
    do("systemctl", "start", "heartbeat")
    machine.configure(CONFIGURATION)
    wait_for("both run", lambda: do("crm_mon", "-1").count("Started node1") == 2)

    # The pacemaker unit controls the node, except when a package script uses it.
    def is_active(name: str) -> bool:
        return machine.run("systemctl", "is-active", name).returncode == 0

    do("rm", "-f", "/usr/sbin/policy-rc.d")
    do("sh", f"{INFO}/pacemaker.prerm", "remove")
    do("sh", f"{INFO}/corosync.postinst", "configure", "1")
    assert is_active("heartbeat")
    assert machine.journal() == ["one start-begin", "one start-end"]
    wait_for("the name says so again", lambda: is_active("pacemaker"))
    do("systemctl", "stop", "pacemaker")
    assert machine.journal()[-1] == "one stop-end"
    assert not is_active("heartbeat")
    do("systemctl", "start", "pacemaker")
    do("systemctl", "restart", "pacemaker")
    do("systemctl", "restart", "heartbeat")
    assert [is_active(name) for name in ("heartbeat", "pacemaker", "corosync")] == [True, True, True]
    do("heartbeat", "stop")
    wait_for("the others' names say so, too", lambda: not is_active("pacemaker") and not is_active("corosync"))
    do("heartbeat", "start")
    assert is_active("heartbeat"), "it would belong to a login"
    wait_for("both run again", lambda: machine.run("crm_mon", "-1").stdout.count("Started node1") == 2)
    begun = machine.journal()

    # An upgrade does not restart the node, and a respawned daemon still runs the old version.
    before = of_the_unit("MainPID")
    install("newer", "crmsh")
    assert is_ours("crm")
    assert of_the_unit("MainPID") == before
    old = do("ps", "-C", "crmd,python3", "-o", "pid=,args=")
    controller = next(line.split() for line in old.splitlines() if line.endswith("-m crmd"))
    do("kill", "-9", controller[0])
    wait_for("the controller is back", lambda: "Online: [ node1 ]" in machine.run("crm_mon", "-1").stdout)
    again = do("ps", "-C", "crmd,python3", "-o", "pid=,args=").splitlines()
    (restarted,) = (line.split() for line in again if line.endswith("-m crmd"))
    assert restarted[1:] == controller[1:]
    assert NEWER not in restarted[1]
    do("attrd_updater", "-n", "pingd", "-D")
    wait_for("a monitor counts anew", lambda: 'value="1"' in machine.run("attrd_updater", "-n", "pingd", "-Q").stdout)
    assert machine.journal() == begun
    do("systemctl", "restart", "heartbeat")
    assert NEWER in do("cat", f"/proc/{of_the_unit('MainPID')}/cmdline")

    # Removal restores the other packages' files.
    do("dpkg", "--remove", "pacekeeper")
    assert of_the_unit("ActiveState") == "inactive"
    assert machine.journal()[-1] == "one stop-end"
    assert do("dpkg", "--verify", *OTHERS) == others
    assert not is_ours("crm")
    assert not is_ours("crm_mon")
    assert "pacekeeper" not in do("dpkg-divert", "--list")
    do("test", "-e", "/var/lib/pacekeeper/cib/cib.xml")
    do("dpkg", "--purge", "pacekeeper")
    places = ("/etc", "/etc/*.d", "/etc/systemd/system/*", "/usr/sbin", "/usr/lib", "/usr/share/man/man8", "/var/*")
    assert "pacekeeper" not in do("sh", "-c", f"ls -A {' '.join(places)}")
