"""The example service for tests of the manual, and the failover and reboot check that follows each procedure."""

from pathlib import Path

from tests.lab.debian_site import Site
from tests.manual import Block

ADDRESS = "172.16.20.50"
SERVICE = f"""\
primitive one ocf:lab:Logged params lab=/lab op monitor interval=10s timeout=60s
primitive vip IPaddr2 params ip={ADDRESS} op monitor interval=10s timeout=60s
group service one vip
"""
_APT = """\
APT { Get::Assume-Yes "1"; Get::allow-downgrades "1"; Install-Recommends "0"; };
Dir::Etc { SourceList "/dev/null"; SourceParts "/nonexistent"; };
DPkg::Options { "--force-unsafe-io"; };
"""


def give_service(site: Site) -> str:
    """Configure the service and return the node that runs it."""
    site.configure(SERVICE)
    return serves(site)


def serves(site: Site, *, but_on: str = "", on: str = "") -> str:
    """Wait until only the node that the cluster reports has the virtual IP, and return that node."""
    name = site.wait_running("vip", but_on=but_on, on=on)
    site.wait("it has the address alone", lambda: site.lab.at_once(lambda node: node.has_address(ADDRESS)) == [name])
    return name


def starts(site: Site) -> int:
    """Return the number of times that the service has been started."""
    return site.lab.journal.read_text().count("one start-begin")


def survives_a_power_cut_and_a_reboot(site: Site, *names: str, device_is_slow: bool = False) -> None:
    """Cut the power of the service's node and wait for failover. Then reboot the new node, which must not be fenced.

    With `device_is_slow`, the lost node may rejoin before fencing is confirmed, so the service may restart there.
    """
    names = names or tuple(site.names)
    site.wait_online(*names, on=names[0])
    lost = serves(site, on=names[0])
    site.assert_ready_to_fail_over(lost)
    other = next(name for name in names if name != lost)
    started = starts(site)
    site.power_cut(lost)
    if device_is_slow:
        site.wait("the service is started anew", lambda: starts(site) > started)
    taker = serves(site, but_on="" if device_is_slow else lost, on=other)
    site.wait_online(*names, on=taker)
    site.settle(taker)

    fenced = len(site.lab.fencings)
    site.reboot(taker)
    serves(site, on=other if taker == lost else lost)
    site.wait_online(*names, on=taker)
    assert len(site.lab.fencings) == fenced


def install_by_apt(site: Site, line: str, package: Path, *names: str) -> None:
    """Run the manual's `apt install` command for `package`, without prompts or other package sources."""
    brought = Path(site.bring(package))
    typed = Block("", 0, line).replacing({"pacekeeper_*.deb": brought.name}).text
    site.everywhere(f"echo '{_APT}' >/etc/apt/apt.conf.d/99lab\ncd {brought.parent}\n{typed}", names)
