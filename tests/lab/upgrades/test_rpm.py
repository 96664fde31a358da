"""Installs the RPM with rpm, dnf and zypper on Debian nodes. Mock RPMs provide its dependencies and Pacemaker."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from manage.installation.system.file_diversions import OWN_LIST
from tests.lab import debian_package
from tests.lab.debian_site import Site, machines
from tests.lab.installed_documentation import assert_documentation_is_installed
from tests.lab.manual_service import give_service, serves, survives_a_power_cut_and_a_reboot
from tests.manual import block

WATCHED = ("packages/", "manage/installation/system/", "docs/user/installation.md")
pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(2400),
    pytest.mark.skipif(shutil.which("rpmbuild") is None, reason="there is no rpmbuild (Debian: rpm)"),
]

PYTHON = Path(sys.executable).resolve()
NO_FILES = "%description\n%files\n"
BASE = f"Provides: /bin/sh, {PYTHON}, glibc = 2.99, libgcc, procps-ng, shadow-utils, coreutils, grep\n{NO_FILES}"
THEIRS = "/usr/sbin/crm_mon /usr/sbin/pcs /usr/libexec/pacemaker/pacemaker-fenced"
PACEMAKER = f"""\
%description
%install
mkdir -p %{{buildroot}}; cd %{{buildroot}}
for each in {THEIRS}; do printf '#!/bin/sh\\necho theirs %{{version}}\\n' | install -D /dev/stdin .$each; done
printf '[Service]\\nExecStart=/bin/sleep 999\\n' | install -Dm644 /dev/stdin usr/lib/systemd/system/pacemaker.service
%post
[ $1 != 1 ] || systemctl --no-reload preset pacemaker.service
%preun
[ $1 != 0 ] || systemctl --no-reload disable --now pacemaker.service
%postun
[ $1 = 0 ] || systemctl set-property pacemaker.service Markers=+needs-restart
%files
/usr/sbin/*
/usr/libexec/pacemaker
/usr/lib/systemd/system/*
"""
AS_WITH_RPM = """\
mkdir -p /etc/rpm /etc/systemd/system-preset; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
echo 'disable *' >/etc/systemd/system-preset/99-default.preset
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin /usr/sbin/policy-rc.d
dpkg --force-unsafe-io --install /lab/tools/*.deb; rm /usr/sbin/policy-rc.d
rpm --install /lab/base-1-1.noarch.rpm
"""
REQUIRED = (PYTHON.name, "dash", "libgcc-s1", "procps", "passwd", "coreutils", "grep")
"""Debian's names for what the RPM requires."""
OWN_ROOT = """\
mkdir -p /srv/root; cd /srv/root; mkdir -p usr/{bin,sbin,lib,lib64} etc proc dev run var/log; mkdir -m 1777 tmp
ln -s usr/* .; cp -a /etc/{passwd,group,shadow,hosts,hostname} etc
sed -i /^ha[c]l/d etc/{passwd,group,shadow}; echo ID=fedora >etc/os-release
tar -C / -c --no-recursion --files-from /lab/files | tar -x --keep-directory-symlink
mount -t proc proc proc; mount --rbind /dev dev
"""
TYPES = ("cluster_exec_t", "cluster_var_lib_t", "cluster_var_log_t", "cluster_var_run_t")
"""The SELinux types that the module needs. Debian's policy does not define them."""


def made(site: Site, name: str, version: int, body: str) -> str:
    """Build an RPM from a spec body, and return its path on the nodes."""
    top = site.lab.directory / "rpmbuild"
    top.mkdir(exist_ok=True)
    head = f"Name: {name}\nVersion: {version}\nRelease: 1\nSummary: -\nLicense: -\nBuildArch: noarch\nAutoReq: no\n"
    (top / "spec").write_text(head + body)
    subprocess.run(["rpmbuild", "-bb", "--quiet", f"--define=_topdir {top}", top / "spec"], check=True)
    return site.bring(top / f"RPMS/noarch/{name}-{version}-1.noarch.rpm")


def prepare(site: Site, *tools: str) -> None:
    debian_package.fetch(site.lab.directory / "tools", *tools)
    made(site, "base", 1, BASE)
    site.everywhere(AS_WITH_RPM)


def later_version(site: Site, package: Path) -> str:
    """Repackage the RPM as a later version with one file removed."""

    def asked(form: str) -> str:
        return subprocess.check_output(["rpm", "-qp", "--queryformat", form, package], text=True)

    (old,) = re.findall(r"(?m)^version=(.*)", asked("%{POSTIN}"))
    new = f"{old[:-4]}next"
    scripts = asked("%%post\n%{POSTIN}\n%%preun\n%{PREUN}\n%%postun\n%{POSTUN}\n").replace(old, new)
    body = f"""\
%global __spec_install_post %{{nil}}
%global _binaries_in_noarch_packages_terminate_build 0
%global _binary_payload w0.gzdio
AutoProv: no
%description
%install
mkdir -p %{{buildroot}}; cd %{{buildroot}}; rpm2archive -n - <{package} | tar -x
cd usr/lib/pacekeeper/packaged; mv {old} {new}; sed -i 1s/{old}/{new}/ {new}/bin/pacekeeper
rm {new}/lib/*/site-packages/lab/probe.py
{scripts}
%files
/etc/*/*
/usr/lib/firewalld/*/*
/usr/lib/pacekeeper
/usr/lib/systemd/*/*
/usr/share/*/*
"""
    return made(site, "pacekeeper", 9, body)


@pytest.mark.long(seconds=300, watches=WATCHED)
def test_a_cluster_behind_firewalld_keeps_running_during_package_updates() -> None:
    assert block("installation.md", "## Fedora, RHEL and SUSE").commands == ["./run package --rpm"]
    (by_dnf,) = block("installation.md", "On each Fedora or RHEL node").commands
    (by_zypper,) = block("installation.md", "On each SUSE node").commands
    package = debian_package.as_rpm()
    with machines() as site:
        prepare(site, "dnf", "zypper", "firewalld")
        site.bring(package)
        for name, system, line in (
            ("node1", 'ID="rhel"', by_dnf.replace("dnf", "dnf -y --releasever=9")),
            ("node2", 'ID="sles"', by_zypper.replace("zypper", "zypper --non-interactive")),
        ):
            said = site.do(f"rm /etc/os-release; echo '{system}' >/etc/os-release; cd /lab; {line} 2>&1", name)
            assert "scriptlet failed" not in said
            assert site.ask("systemctl is-active heartbeat; systemctl is-enabled heartbeat", name).split() == [
                "inactive",
                "disabled",
            ]
            assert site.ask("rpm --verify pacekeeper", name) == ""

        # The firewall blocks cluster traffic until the service is enabled.
        site.everywhere("systemctl reload dbus; systemctl enable --now firewalld")
        knock = f"timeout 5 bash -c '</dev/tcp/{site['node1'].address}/9899'"
        site.says(knock, "No route to host", on="node2")
        site.everywhere(block("installation.md", "before you create or join a cluster"))
        site.everywhere(
            "mkdir -p /etc/sysconfig; echo PACEKEEPER_KEEP=own own=1 | tr ' ' '\\n' >/etc/sysconfig/heartbeat"
        )
        site.form()
        assert_documentation_is_installed(site.do)
        main = "systemctl show heartbeat -p MainPID --value"
        assert "own=1" in site.do(f"cat /proc/$({main})/environ")
        give_service(site)
        survives_a_power_cut_and_a_reboot(site)

        # Install, update and remove Pacemaker, then update Pacekeeper. The service is never interrupted.
        site.settle()
        name = serves(site)
        undisturbed = f"{main}; systemctl is-enabled heartbeat; cat {site.lab.journal}"
        before = site.do(undisturbed, name)
        for version in (1, 2):
            said = site.do(f"rpm --upgrade {made(site, 'pacemaker', version, PACEMAKER)} 2>&1", name)
            assert "failed" not in said
            site.do("systemctl reload-or-restart --marked", name)
            assert "Pacekeeper" in site.do("crm_mon --version", name)
            assert "to add and remove remote nodes" in site.do("cat /usr/sbin/pcs", name)
            aside = "; ".join(f"{path}.distrib" for path in THEIRS.split())
            assert site.do(aside, name) == f"theirs {version}\n" * 3
            assert site.do(undisturbed, name) == before
        site.do("rpm --erase pacemaker", name)
        assert "Pacekeeper" in site.do("crm_mon --version", name)
        site.do(" && ".join(f"test ! -e {path}.distrib" for path in THEIRS.split()), name)
        site.do("rpm --install /lab/pacemaker-2-1.noarch.rpm", name)
        assert "failed" not in site.do(f"rpm --upgrade {later_version(site, package)} 2>&1", name)
        assert site.do(undisturbed, name) == before
        lost = "/usr/lib/pacekeeper/current/lib/*/site-packages/lab/probe.py"
        assert "No such file" in site.ask(f"ls {lost}", name)
        assert len(site.do("ls /usr/lib/pacekeeper/versions", name).split()) == 2
        site.do("systemctl restart heartbeat", name)
        assert "next/bin/python3" in site.do(f"cat /proc/$({main})/cmdline", name)
        site.wait_online()

        # Removal stops the node cleanly, and leaves Pacemaker's files and the firewall configuration intact.
        fenced = len(site.lab.fencings)
        (other,) = set(site.names) - {name}
        assert "failed" not in site.do("rpm --erase pacekeeper 2>&1", name)
        assert serves(site, but_on=name, on=other) == other
        assert site.ask("rpm --verify pacemaker", name) == ""
        site.do("firewall-offline-cmd --check-config; test -e /var/lib/pacekeeper/cib/cib.xml", name)
        places = "/etc/logrotate.d /etc/systemd/system/{,*/} /usr/sbin /usr/lib /usr/lib/systemd/system/{,*/}"
        assert not re.findall(r"pacekeeper|(?:crm|pcs)\w*\.distrib", site.do(f"ls -A {places}", name))
        assert site.ask("systemctl is-enabled heartbeat", name) != "enabled\n"
        assert "failed" not in site.do("rpm --erase pacekeeper 2>&1", other)
        site.do(f"test ! -e {OWN_LIST.parent}", other)
        assert len(site.lab.fencings) == fenced


@pytest.mark.long(seconds=150, watches=("packages/rpm/",))
def test_the_selinux_module_loads_and_defines_the_file_contexts() -> None:
    with machines(1) as site:
        prepare(site, "selinux-policy-default", "policycoreutils", "selinux-utils")
        package = site.bring(debian_package.as_rpm())
        assert "cannot load the SELinux module" in site.do(f"rpm --install {package} 2>&1")
        site.do("pacekeeper crm_mon --version")

        declared = "".join(f"(type {name})(roletype object_r {name})" for name in TYPES)
        site.do(f"echo '{declared}' >cluster.cil; semodule --install cluster.cil")
        site.do(f"rpm --install {made(site, 'selinux-policy-targeted', 1, NO_FILES)}")
        for path, wanted in {
            "/usr/lib/pacekeeper/versions/*/bin/heartbeat": "cluster_exec_t",
            "/usr/lib/pacekeeper/packaged/*/bin/heartbeat": "cluster_exec_t",
            "/usr/lib/pacekeeper/versions/*/bin/pacekeeper-remoted": "cluster_exec_t",
            "/usr/lib/pacekeeper/versions/*/bin/crm_mon": "bin_t",
            "/usr/lib/pacekeeper/versions/*/lib/*/site-packages/heartbeat/command.py": "lib_t",
            "/var/lib/pacekeeper/cib/cib.xml": "cluster_var_lib_t",
            "/var/log/pacekeeper/pacekeeper.log": "cluster_var_log_t",
            "/var/log/ha-log.1": "cluster_var_log_t",
            "/run/pacekeeper/crmd.socket": "cluster_var_run_t",
        }.items():
            assert site.do(f"matchpathcon -n {path}").split(":")[2] == wanted, path
        site.do("rpm --erase pacekeeper")
        assert "pacekeeper" not in site.do("semodule --list-modules")


def files_of(*packages: str) -> str:
    """List the files of installed packages and their dependencies, one per line."""
    only = ["--installed", *(f"--no-{kind}" for kind in ("recommends", "suggests", "conflicts", "breaks", "replaces"))]
    tree = subprocess.check_output(["apt-cache", "depends", "--recurse", *only, "--no-enhances", *packages], text=True)
    names = re.findall(r"(?m)^\w\S*", tree)
    listed = subprocess.run(["dpkg-query", "--listfiles", *names], capture_output=True, text=True, check=False).stdout
    return "".join(f"{line[1:]}\n" for line in listed.splitlines() if line.startswith("/") and Path(line).is_file())


@pytest.mark.long(seconds=90, watches=WATCHED)
def test_a_node_runs_in_a_chroot_with_only_the_declared_dependencies() -> None:
    with machines(1) as site:
        package, base = site.bring(debian_package.as_rpm()), made(site, "base", 1, BASE)
        (site.lab.directory / "files").write_text(files_of(*REQUIRED))
        site.do(OWN_ROOT)
        rpm, inside = "rpm --root /srv/root", "chroot /srv/root"
        assert "procps" in site.ask(f"{rpm} --install {package}")
        if not PYTHON.is_relative_to("/usr/bin"):
            assert f"was built for {PYTHON}" in site.ask(f"{rpm} --install --nodeps {package}")
            site.do(f"mkdir -p /srv/root{sys.base_prefix}; cp -a {sys.base_prefix}/. /srv/root{sys.base_prefix}")
        assert "failed" not in site.do(f"{rpm} --install {base} {package} 2>&1")
        assert site.ask(f"{rpm} --verify pacekeeper") == ""
        assert "haclient" in site.do(f"{inside} id hacluster")

        site.do(f"{inside} crm cluster init -y")
        site.do(f"{inside} crm configure property stonith-enabled=false")
        site.do(f"{inside} crm configure primitive one ocf:pacekeeper:Dummy op monitor interval=1s timeout=20s")
        site.says(f"{inside} crm_mon -1", "Online: [ node1 ]", "Started node1")
        site.do("test -e /srv/root/var/lib/pacekeeper/cib/cib.xml; test ! -e /usr/lib/pacekeeper")

        assert "failed" not in site.do(f"{rpm} --erase pacekeeper 2>&1")
        left = "ps -eo args=; ls /srv/root/usr/lib /srv/root/usr/sbin"
        site.wait("nothing of it is left", lambda: "pacekeeper" not in site.do(left))
