"""Steps and checks shared by the tests of migrating from Pacemaker and from Heartbeat."""

from collections.abc import Iterator
from contextlib import contextmanager

from lab.outage import outage_after
from lab.probe import boottime_ms
from tests.lab.debian_site import Site

ADDRESS = "172.16.20.80"


@contextmanager
def page_is_never_away(site: Site) -> Iterator[None]:
    """Request the web page continuously, and assert that the downtime is less than three seconds."""
    with site.client(ADDRESS) as probe:
        since = boottime_ms()
        site.wait("the page is there", lambda: probe.answering("page", since))
        began = boottime_ms()
        yield
    outage = outage_after(probe.samples(), "page", began)
    assert outage is None or outage.milliseconds < 3000, f"the page was away for {outage.milliseconds} ms"


def outlives_a_power_cut_and_a_reboot(site: Site, last: str) -> None:
    """Check failover after a power cut and after a reboot. `last` is the resource that starts last."""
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
    """Run a single command on a node's terminal and confirm its prompt."""
    (command,) = commands
    return site.typed(command, name, ["y"])
