"""Follows the README and the installation page: install with apt and pip, form a cluster, and uninstall."""

import subprocess
import sys
import tomllib
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import Site, machines
from tests.lab.manual_service import ADDRESS, give_service, install_by_apt, serves, survives_a_power_cut_and_a_reboot
from tests.lab.plain_site import join_line
from tests.manual import Block, block, inline
from tests.run import ROOT
from tests.seeds import FULL

WATCHED = (
    "README.md",
    "docs/user/installation.md",
    "packages/",
    "manage/installation/system/",
    "setup.py",
    "pyproject.toml",
)
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]

SOURCES = " ".join(debian_package.SOURCES)
OURS = "ls -d /usr/sbin/pacekeeper /etc/logrotate.d/ha-pacekeeper /*/systemd/system/pacekeeper*; dpkg-divert --list"


def in_checkout(site: Site, lines: Block, name: str) -> None:
    """Run commands in a copy of the checkout, with downloaded wheels instead of a package index."""
    site.do(f'mkdir -p checkout; cd "{ROOT}"; cp -r --parents {SOURCES} /root/checkout', name)
    environment = f'export PIP_NO_INDEX=1 PIP_FIND_LINKS=/lab/wheels PACEKEEPER_CHECKOUT="{ROOT}"'
    site.do("\n".join(["cd checkout", environment, *lines.commands]), name)


def install_by_package(site: Site, name: str) -> None:
    (make,) = block("installation.md", "## Debian and Ubuntu").commands
    (install,) = block("installation.md", "install it with apt").commands
    assert (make, install) == (inline("README.md", "./run package"), inline("README.md", "apt install"))
    install_by_apt(site, install, debian_package.current(), name)


def download_dependencies(site: Site, *more: str) -> None:
    needed = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["dependencies"] + list(more)
    pip = [sys.executable, "-m", "pip", "--quiet", "--disable-pip-version-check"]
    subprocess.run([*pip, "download", "--dest", site.lab.directory / "wheels", "setuptools>=77", *needed], check=True)


def install_by_pip(site: Site, name: str) -> None:
    download_dependencies(site)
    in_checkout(site, block("installation.md", "## Installing with pip"), name)


def remove_package(site: Site, name: str) -> None:
    site.do(inline("installation.md", "apt remove"), name)
    site.do("test -e /var/lib/pacekeeper/cib/cib.xml", name)
    site.do(inline("installation.md", "apt purge"), name)
    site.do("test ! -e /var/lib/pacekeeper; test ! -e /usr/lib/pacekeeper; test -e /etc/ha.d/authkeys", name)


def remove_what_pip_installed(site: Site, name: str) -> None:
    site.do(inline("installation.md", "pacekeeper uninstall"), name)


def runs_the_demo_without_root(site: Site, name: str) -> None:
    assert "Failback to node1 completed" in site.ask("cd /; runuser -u nobody /usr/sbin/pacekeeper demo", name)


INSTALL = {"package": install_by_package, "pip": install_by_pip}
REMOVE = {"package": remove_package, "pip": remove_what_pip_installed}


@pytest.mark.long(seconds=260, watches=WATCHED)
@pytest.mark.parametrize(
    ("first", "second"), [("package", "pip"), *([("pip", "package")] if FULL else [])], ids=lambda way: way
)
def test_install_form_a_cluster_fail_over_and_uninstall(first: str, second: str) -> None:
    ways = {"node1": first, "node2": second}
    with machines() as site:
        before = site.ask(OURS)
        with ThreadPoolExecutor() as pool:
            list(pool.map(lambda name: INSTALL[ways[name]](site, name), ways))
        for name in ways:
            said = site.ask("systemctl is-active heartbeat; systemctl is-enabled heartbeat", name)
            assert said.split() == ["inactive", "disabled"]
            runs_the_demo_without_root(site, name)

        # Debian's crmsh provides `crm` until these machines join the cluster.
        (init,) = block("installation.md", "add the prefix").commands
        place = block("installation.md", "To replace the commands manually")
        take_back = block("installation.md", "To restore the original commands")
        assert [init] == [f"pacekeeper {line}" for line in block("README.md", "On the first machine, as root").commands]
        for line, is_ours in ((place, True), (take_back, False)):
            site.do(line, "node2")
            assert ("Pacekeeper" in site.ask("crm_mon --version", "node2")) == is_ours
        join = join_line(site.typed(init, "node1"))
        assert join.split()[:3] == block("README.md", "Run that command on the second machine").text.split()[:3]
        site.typed(f"pacekeeper {join}", "node2")
        site.be_patient()
        (fence_setup,) = block("README.md", "prompts for the device").commands
        site.typed(f"{fence_setup} fence_lab socket=/lab/power", "node1", ["y"])
        for line in block("README.md", "Then, on any node").replacing({"10.0.0.50": ADDRESS}).commands:
            site.typed(line, "node1", [])

        by_pip = next(name for name, way in ways.items() if way == "pip")
        site.do("heartbeat stop", by_pip)
        in_checkout(site, block("upgrade.md", "If you installed with pip"), by_pip)
        site.do("heartbeat start", by_pip)
        survives_a_power_cut_and_a_reboot(site)

        # Uninstalling the active node moves the service. Uninstalling the last node stops it.
        fenced = len(site.lab.fencings)
        going = serves(site)
        (staying,) = set(ways) - {going}
        REMOVE[ways[going]](site, going)
        assert serves(site, but_on=going, on=staying) == staying
        REMOVE[ways[staying]](site, staying)
        assert not site[staying].has_address(ADDRESS)
        for name in ways:
            site.reboot(name)
            site.ask("systemctl is-system-running --wait", name)
            assert site.ask("systemctl is-active heartbeat", name) == "inactive\n"
            assert site.ask(OURS, name) == before
        assert len(site.lab.fencings) == fenced


@pytest.mark.long(seconds=180, watches=WATCHED)
def test_nodes_installed_from_a_wheel_and_a_git_url_fail_over() -> None:
    offline = "export PIP_NO_INDEX=1 PIP_FIND_LINKS=/lab/wheels"
    steps = block("installation.md", "## Installing with pip")
    with machines() as site:
        download_dependencies(site)
        site.do(
            f'git init -q /lab/source; cd "{ROOT}"; cp -r --parents .gitignore {SOURCES} /lab/source; cd /lab/source\n'
            "git add .; git -c user.name=test -c user.email=test@example.com commit -qm Sources"
        )
        site.do(f"{offline}; python3.15 -m venv builder; builder/bin/pip wheel --no-deps /lab/source; rm -r builder")
        for name, source in {"node1": "pacekeeper-*.whl", "node2": "git+file:///lab/source"}.items():
            site.do("\n".join([offline, *steps.replacing({"install .": f"install {source}"}).commands]), name)
        site.do("rm -r /lab/source")
        for name in ("node1", "node2"):
            runs_the_demo_without_root(site, name)
        site.form()
        give_service(site)
        survives_a_power_cut_and_a_reboot(site)  # Each node takes the service over once.


@pytest.mark.long(seconds=200, watches=(*WATCHED, "crmsh/warm/launcher.", "crmsh/warm/pacekeeper"))
def test_pip_and_pipx_installations_are_repaired_after_a_change_of_python() -> None:
    prefixes = {"node1": "/opt/pacekeeper", "node2": "/opt/pipx/venvs/pacekeeper"}
    by_pipx = block("installation.md", "With pipx, choose")
    repairs = {
        "node1": block("installation.md", "## Upgrading the distribution"),
        "node2": by_pipx.replacing({"pipx install .": inline("installation.md", "pipx reinstall")}),
    }
    with machines() as site:
        download_dependencies(site, "pipx", "pip")
        in_checkout(site, block("installation.md", "## Installing with pip"), "node1")
        site.do("python3.15 -m venv pipx; pipx/bin/pip install --no-index --find-links /lab/wheels pipx", "node2")
        site.do("ln -sf /root/pipx/bin/pipx /usr/bin", "node2")
        in_checkout(site, by_pipx, "node2")
        site.form()
        give_service(site)

        for name, prefix in prefixes.items():
            site.do(f"crm cluster stop; mv {prefix}/lib/python3.* {prefix}/lib/python3.9", name)
            advice = site.ask("crm status", name)
            assert repairs[name].commands[0] in advice
            assert advice.endswith(f"{prefix}/bin/pacekeeper install\n")
            in_checkout(site, repairs[name], name)
            site.do("crm cluster start", name)
            site.wait_online()
        survives_a_power_cut_and_a_reboot(site)
