"""Runs the upgrade and downgrade of upgrade.md, and the configuration rollback of backup.md."""

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import Site, cluster, machines
from tests.lab.manual_service import give_service, install_by_apt, serves, starts, survives_a_power_cut_and_a_reboot
from tests.manual import block

WATCHED = ("docs/user/upgrade.md", "packages/", "manage/installation/system/")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def restart_in_maintenance(site: Site) -> None:
    site.do(block("upgrade.md", "turn on maintenance mode"))
    for name in site.names:
        site.do(block("upgrade.md", "Restart the cluster software on one node at a time"), name)
    site.do(block("upgrade.md", "When all nodes are back online"))
    site.settle()


def versions(site: Site) -> set[str]:
    """The folders from which the nodes' daemons run."""
    commands = site.everywhere("tr '\\0' ' ' </proc/$(systemctl show heartbeat -p MainPID --value)/cmdline")
    return {command.partition("/versions/")[2].partition("/")[0] for command in commands}


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_released_package_is_upgraded_without_downtime() -> None:
    with machines() as site:
        site.install(package=debian_package.of_release())
        site.form()
        give_service(site)
        old = versions(site)

        (install,) = block("upgrade.md", "Install the new package on all nodes").commands
        install_by_apt(site, install, debian_package.current())
        assert versions(site) == old
        site.do(block("upgrade.md", "## Before"))
        restart_in_maintenance(site)
        assert len(versions(site) - old) == 1
        assert not versions(site) & old
        assert starts(site) == 1
        assert "one stop" not in site.lab.journal.read_text()
        site.do("crm cluster check")
        survives_a_power_cut_and_a_reboot(site)


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_rolling_downgrade_to_released_package() -> None:
    released = debian_package.of_release()
    (install,) = block("upgrade.md", "Install the new package on all nodes").commands
    with cluster() as site:
        give_service(site)
        for name in site.names:
            site.do(block("upgrade.md", "## Upgrading with failover"), name)
            install_by_apt(site, install, released, name)
            site.do(block("upgrade.md", "Install the other version"), name)
        assert [version.partition("-")[0] for version in versions(site)] == ["1.2.1"]
        serves(site)
        site.wait_online()
        assert site.lab.fencings == []


@pytest.mark.long(seconds=110, watches=("docs/user/backup.md",))
def test_configuration_is_rolled_back_erased_and_reloaded() -> None:
    def shown() -> str:
        return site.do("crm configure show")

    with cluster() as site:
        give_service(site)
        try_out, load = block("backup.md", "first preview the changes"), block("backup.md", "Then load the file")
        site.do(block("backup.md", "## Exporting and loading the configuration"))
        good = shown()

        site.do("crm configure property batch-limit=2; crm configure property batch-limit=3")
        assert "changed: cib-bootstrap-options" in site.do(block("backup.md", "## Rolling back a configuration change"))
        site.do("crm configure", stdin=block("backup.md", "load a version by its number").text + "commit\n")
        assert shown() == good

        site.do("crm configure property batch-limit=4")
        assert "batch-limit" in site.do(try_out)
        assert shown() != good
        site.do(load)
        assert shown() == good

        for name in site.names:
            site.do(block("backup.md", "## Erasing the configuration"), name)
        site.everywhere(block("backup.md", "has succeeded on all nodes"))
        site.wait_online()
        assert "primitive" not in shown()
        site.do(load)
        survives_a_power_cut_and_a_reboot(site)
