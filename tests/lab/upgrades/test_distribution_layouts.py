"""Sets up clusters on nodes whose files are arranged as the packages of RHEL, Fedora and SUSE arrange them.

The programs are still Debian's builds, and SELinux is absent. Sources: the RPM specifications of corosync, sbd,
chkconfig and filesystem.
"""

import shutil

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import Site, machines
from tests.lab.manual_service import give_service, serves
from tests.lab.migration.test_from_cman import INIT_SCRIPT
from tests.lab.upgrades.test_rpm import BASE, made

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(1200),
    pytest.mark.long(
        seconds=90, watches=("ipc/system/linux_distribution.py", "manage/installation/system/", "packages/rpm/")
    ),
    pytest.mark.skipif(not all(map(shutil.which, ("rpmbuild", "corosync"))), reason="needs rpmbuild and corosync"),
]

WITHOUT_DEBIAN = """\
mkdir -p /etc/rpm /etc/sysconfig /var/log/cluster; echo '%_dbpath /var/lib/rpm' >/etc/rpm/macros
rm -rf /etc/os-release /etc/debian_version /etc/default/* /etc/init.d /var/log/corosync /etc/corosync/corosync.conf
rm -f /usr/bin/{dpkg*,apt*,deb-systemd-*} /usr/sbin/{update-rc.d,invoke-rc.d,start-stop-daemon}
sed -i /^hacl/d /etc/{passwd,group,shadow,gshadow}
sed -i s,/etc/default/,/etc/sysconfig/, /usr/lib/systemd/system/{corosync*,sbd*}.service
"""
RHEL = """printf 'ID="rhel"\\nID_LIKE="fedora"\\n' >/etc/os-release"""
FEDORA = "echo ID=fedora >/etc/os-release; cp -an /usr/sbin/. /usr/bin || true; rm -r /usr/sbin; ln -s bin /usr/sbin"
SLES_16 = """\
printf 'ID="sles"\\nID_LIKE="suse"\\n' >/etc/os-release
cd /usr/lib/systemd/system
printf '%s\\n' '[Service]' ProtectSystem=full ProtectHome=true PrivateDevices=true >>corosync.service
"""
SLES_15 = "echo ID=sles >/etc/os-release; rm /usr/lib/*/libcfg.so.7*"
"""Corosync 2 has an older version of this library."""


def install(site: Site, layout: str, init_scripts: str) -> None:
    packages = f"{made(site, 'base', 1, BASE)} {site.bring(debian_package.as_rpm())}"
    (site.lab.directory / "shop").write_text(INIT_SCRIPT)
    site.everywhere(f"{WITHOUT_DEBIAN}{layout}\ninstall -D /lab/shop {init_scripts}/shop")
    assert "failed" not in "".join(site.everywhere(f"rpm --install {packages} 2>&1"))


def assert_service_fails_over(site: Site, init_scripts: str) -> None:
    give_service(site)
    site.configure("primitive shop lsb:shop op monitor interval=10s timeout=60s\ncolocation c inf: shop service")
    lost = site.wait_running("shop")
    (other,) = set(site.names) - {lost}
    assert f"{init_scripts[1:]}/shop" in site.do("crm cluster backup saved.tar.gz >&2; tar -itf saved.tar.gz")

    site.power_cut(lost)
    assert serves(site, but_on=lost, on=other) == site.wait_running("shop", but_on=lost, on=other) == other
    site.do(f"{init_scripts}/shop status", other)
    site.wait_online(on=other)


@pytest.mark.parametrize(
    ("layout", "init_scripts"),
    [(RHEL, "/etc/rc.d/init.d"), (FEDORA, "/etc/rc.d/init.d"), (SLES_16, "/etc/init.d")],
    ids=["rhel", "fedora", "sles16"],
)
def test_cluster_on_corosync_fails_over(layout: str, init_scripts: str) -> None:
    with machines() as site:
        install(site, layout, init_scripts)
        site.form(engine="corosync")
        site.everywhere("test -e /var/log/cluster/corosync.log; test ! -e /var/log/corosync")
        assert_service_fails_over(site, init_scripts)


def test_sles_15_rejects_corosync_and_fails_over_on_the_native_stack() -> None:
    with machines() as site:
        install(site, SLES_15, "/etc/init.d")
        assert "use the native stack" in site.ask("pacekeeper crm cluster init -y --engine corosync")
        site.form()
        assert_service_fails_over(site, "/etc/init.d")
