"""Machines that only run services: real daemons, real links, and each way to lose one."""

from collections.abc import Iterator
from contextlib import ExitStack

import pytest

from lab.namespaces.journal import double_starts, read
from lab.namespaces.lab import Lab, available
from lab.namespaces.remote_machines import add_machine
from tests.lab.conftest import KEYS, TestCluster, ha_cf

pytestmark = pytest.mark.lab

WAIT_S = 60


class Site:
    """Members, and the machine db7, which the service `web` prefers."""

    def __init__(self, lab: Lab) -> None:
        self.lab, self.members = lab, list(lab.nodes)
        self.cluster = TestCluster(lab, self.members)
        lab.write_cluster_files(ha_cf(self.members), KEYS)
        self.machine = add_machine(lab, "db7")

    def begin(self, *, fencing: bool) -> None:
        lab, hosts = self.lab, " ".join(self.lab.nodes)
        lab.boot()
        lab.start(self.members)
        self.machine.start()
        self.wait("the members have met", lambda sight: sight.idle and len(sight.members) == len(self.members))
        power = f'primitive power stonith:fence_lab params socket={lab.directory}/power pcmk_host_list="{hosts}"'
        self.configure(
            f"property stonith-enabled={str(fencing).lower()}\n{power if fencing else ''}\n{self.machine.lines()}"
            f"primitive web ocf:lab:Logged params lab={lab.directory} op monitor interval=1s\n"
            f"location web-there web 100: db7\nlocation held db7 50: {self.members[-1]}\n"
            "order web-later Optional: db7 web\n"
        )
        self.placed(web="db7", db7=self.members[-1])

    def configure(self, lines: str) -> None:
        self.lab["node1"].run(["crm", "-F", "configure", "load", "update", "-"], stdin=lines)

    def wait(self, what, condition) -> None:
        observer = self.cluster.observer("node1")
        try:
            self.lab.wait_for(what, lambda: any(map(condition, observer.sights()[-1:])), WAIT_S)
        except BaseException as error:
            error.add_note(f"{observer.sights()[-1:]}\n--- log of db7\n{self.machine.log()[-4000:]}")
            raise

    def placed(self, **where: str | tuple[str | None, ...] | None) -> None:
        """Wait until the cluster is idle, with each resource on that node or one of those."""
        wanted = {name: nodes if isinstance(nodes, tuple) else (nodes,) for name, nodes in where.items()}
        self.wait(
            f"{where}",
            lambda sight: sight.idle and all(sight.placements.get(name) in nodes for name, nodes in wanted.items()),
        )

    def story(self, resource: str = "web") -> list[str]:
        """Its starts and stops, and all power cuts."""
        lines = [line for line in read(self.lab.journal) if line.resource in (resource, "-")]
        return [f"{line.node} {line.what.removesuffix('-end')}" for line in lines if not line.what.endswith("-begin")]

    def fenced(self) -> list[str]:
        return [name for _, _, name in self.lab.fencings]

    def there(self, line: str, check: bool = True):
        return self.machine.node.run(["sh", "-c", line], check=check, timeout=WAIT_S)

    def here(self, line: str) -> str:
        return self.lab["node1"].run(["sh", "-c", line], timeout=WAIT_S).stdout.strip()


@pytest.fixture
def make_site() -> Iterator:
    if reason := available():
        pytest.skip(f"the lab can't run here: {reason}")
    with ExitStack() as stack:
        made = []

        def make(count: int = 2, *, fencing: bool = True) -> Site:
            lab = stack.enter_context(Lab.create([f"node{number}" for number in range(1, count + 1)]))
            site = Site(lab)
            stack.callback(site.cluster.close)
            site.begin(fencing=fencing)
            made.append(site)
            return site

        yield make
        for site in made:
            assert double_starts(read(site.lab.journal)) == []
            logs = [site.machine.log(), *(site.lab[name].file("/var/log/ha-log").read_text() for name in site.members)]
            assert [log for log in logs if "Traceback" in log] == []


def test_a_service_outlives_links_members_and_the_executor_until_its_machine_dies(make_site):
    site = make_site(3)
    lab = site.lab
    assert site.story() == ["db7 start"]

    site.machine.node.kill_daemon("lrmd")
    lab.wait_for("another executor", lambda: "is started again" in site.machine.log(), WAIT_S)
    lab.cut("node3", "db7")
    site.placed(web="db7", db7=("node1", "node2"))
    assert (site.story(), site.fenced()) == (["db7 start"], [])

    lab.heal()
    site.configure("location held db7 50: node2")
    site.placed(web="db7", db7="node2")
    lab.power_cut("node2")
    site.placed(web="db7", db7=("node1", "node3"))
    assert [line for line in site.story() if "node2" not in line] == ["db7 start"]
    assert site.fenced() == ["node2"]

    site.machine.node.unplug()
    site.placed(web=("node1", "node3"))
    assert site.fenced() == ["node2", "db7"]
    assert site.story()[-2] == "db7 power-off"


def test_a_machine_leaves_in_good_order_and_comes_back(make_site):
    site = make_site()
    site.machine.stop(WAIT_S)
    site.placed(web=("node1", "node2"))
    assert site.story()[:2] == ["db7 start", "db7 stop"]
    assert list(site.machine.node.processes()) == []

    site.machine.start()
    site.placed(web="db7")
    assert site.fenced() == []
    assert "Failed" not in site.here("crm_mon -1")


def test_where_nothing_fences_a_machine_that_is_cut_off_stops_its_services_first(make_site):
    site = make_site(fencing=False)
    site.machine.node.unplug()
    site.placed(web=("node1", "node2"))
    assert site.story()[:2] == ["db7 start", "db7 stop"]
