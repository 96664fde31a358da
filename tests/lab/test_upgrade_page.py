"""docs/user/upgrade.md, typed as it stands: from the released version to today's."""

import pytest

from tests.lab import debian_package
from tests.lab.debian_site import Site, machines
from tests.lab.manual_service import give_service, install_by_apt, starts, survives_a_power_cut_and_a_reboot
from tests.manual import block

WATCHED = ("docs/user/upgrade.md", "debian/", "crmsh/placing/")
pytestmark = [pytest.mark.lab, pytest.mark.timeout(1800)]


def versions(site: Site) -> set[str]:
    """The folders from which the nodes' daemons run."""
    commands = site.everywhere("tr '\\0' ' ' </proc/$(systemctl show heartbeat -p MainPID --value)/cmdline")
    return {command.partition("/versions/")[2].partition("/")[0] for command in commands}


@pytest.mark.long(seconds=150, watches=WATCHED)
def test_the_released_package_is_upgraded_under_a_running_service() -> None:
    with machines() as site:
        site.install(package=debian_package.of_release())
        site.form()
        give_service(site)
        old = versions(site)

        (install,) = block("upgrade.md", "Install the new version on all nodes").commands
        install_by_apt(site, install, debian_package.current())
        assert versions(site) == old
        site.do(block("upgrade.md", "## Before"))
        begin, *on_each, end = block("upgrade.md", "Then let the nodes change over").commands
        site.do(begin)
        for name in site.names:
            site.do("\n".join(on_each), name)
        site.do(end)
        site.settle()
        assert len(versions(site) - old) == 1
        assert not versions(site) & old
        assert starts(site) == 1
        assert "one stop" not in site.lab.journal.read_text()
        site.do("crm cluster check")
        survives_a_power_cut_and_a_reboot(site)
