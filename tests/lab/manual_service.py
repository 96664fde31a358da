"""The service that tests of the manual run, and what follows each procedure: a takeover and a reboot."""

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
    """Configure it; returns where it runs."""
    site.configure(SERVICE)
    return serves(site)


def serves(site: Site, *, but_on: str = "", on: str = "") -> str:
    """Wait until one machine really has the address, as the cluster says; returns which."""
    name = site.wait_running("vip", but_on=but_on, on=on)
    site.wait("it has the address alone", lambda: site.lab.at_once(lambda node: node.has_address(ADDRESS)) == [name])
    return name


def starts(site: Site) -> int:
    """How often the service was started so far."""
    return site.lab.journal.read_text().count("one start-begin")


def survives_a_power_cut_and_a_reboot(site: Site, *names: str, device_is_slow: bool = False) -> None:
    """The service's node loses its power and is reset; then the one that took over is rebooted, and is not fenced.

    Before a slow device has said that the reset is done, the node may be back, and then is as good a place as any.
    """
    names = names or tuple(site.names)
    site.wait_online(*names, on=names[0])
    lost = serves(site, on=names[0])
    site.settle(lost)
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
    """Type a page's `apt install` beside this package; apt has no other source, and asks nothing."""
    brought = Path(site.bring(package))
    typed = Block("", 0, line).replacing({"pacekeeper_*.deb": brought.name}).text
    site.everywhere(f"echo '{_APT}' >/etc/apt/apt.conf.d/99lab\ncd {brought.parent}\n{typed}", names)
