"""What the tests of both adoption pages do and expect alike."""

from collections.abc import Iterator
from contextlib import contextmanager

from lab.outage import outage_after
from lab.probe import boottime_ms
from tests.lab.debian_site import Site

ADDRESS = "172.16.20.80"


@contextmanager
def page_is_never_away(site: Site) -> Iterator[None]:
    """A client asks for the page all the time."""
    with site.client(ADDRESS) as probe:
        since = boottime_ms()
        site.wait("the page is there", lambda: probe.answering("page", since))
        began = boottime_ms()
        yield
    outage = outage_after(probe.samples(), "page", began)
    assert outage is None or outage.milliseconds < 3000, f"the page was away for {outage.milliseconds} ms"


def outlives_a_power_cut_and_a_reboot(site: Site, last: str) -> None:
    """`last`: the resource that is started last."""
    with site.client(ADDRESS) as probe:
        for go_down in (site.power_cut, lambda name: site.power_off(name, "systemctl reboot")):
            serving = site.wait_running(last)
            (other,) = set(site.names) - {serving}
            go_down(serving)
            site.wait_running(last, but_on=serving, on=other)
            since = boottime_ms()
            site.wait("the page is there", lambda since=since: probe.answering("page", since))
            site.boot(serving)
            site.wait_online(on=other)
            site.wait_online(on=serving)
            site.settle(other)
    assert "Failed" not in site.ask("crm_mon -1")


def agree_to(site: Site, commands: list[str], name: str) -> str:
    """Type the one command on a node, and say yes."""
    (command,) = commands
    return site.typed(command, name, ["y"])
