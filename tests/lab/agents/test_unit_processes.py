"""Judged by its processes alone, no kind of systemd unit runs on two nodes, outlives its stop or hides a crash loop."""

import fcntl
from collections.abc import Iterator, Sequence

import pytest

from lab.namespaces.lab import Lab
from tests.drivers.testbed.systemd_node import SystemdNode, unavailable
from tests.lab.agents.unit_cases import SERVER, Case, generate
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.debian_13 import Debian13Node
from tests.lab.plain_site import DEADTIME_S, PlainSite

pytestmark = [
    pytest.mark.lab,
    pytest.mark.timeout(900),
    pytest.mark.long(seconds=160, watches=("lrmd/systemd/",)),
    pytest.mark.skipif(bool(unavailable()), reason=unavailable() or "-"),
]

NAMES = ["n1", "n2"]
PROPERTIES = """\
property stonith-enabled=false node-action-limit=100 batch-limit=100 load-threshold=10000%
rsc_defaults migration-threshold=1 resource-stickiness=100
"""


class Pair(PlainSite):
    """Two nodes with the units of all cases."""

    def has_processes(self, case: Case, node: str) -> bool:
        """Return whether any process of a case exists on a node."""
        with (self.lab.directory / f"locks/{case.name}.{node}").open("a") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    def wait_only_on(self, node: str, cases: Sequence[Case]) -> None:
        """Wait until the cases have processes on this node, and on no other."""
        wrong: list[Case] = []

        def has_arrived() -> bool:
            wrong[:] = [case for case in cases if [n for n in NAMES if self.has_processes(case, n)] != [node]]
            if ports := [case.port for case in wrong if case.shape in ("socket", "accept")]:
                self.ask("; ".join(f"(: <>/dev/tcp/127.0.0.1/{port})" for port in ports), node)
            return not wrong

        try:
            self.wait(f"the cases run only on {node}", has_arrived)
        except BaseException as error:
            error.add_note("\n".join(map(str, wrong)))
            raise


@pytest.fixture(scope="module")
def cases() -> list[Case]:
    return list(generate())


@pytest.fixture(params=[SystemdNode, Debian13Node], ids=["host", "debian-13"])
def site(request: pytest.FixtureRequest, cases: list[Case]) -> Iterator[Pair]:
    with Lab.create(NAMES, request.param) as lab:
        lab.write_cluster_files(ha_cf(NAMES, initdead=60).replace("deadtime 1\n", f"deadtime {DEADTIME_S}\n"), KEYS)
        (lab.directory / "serve").write_text(SERVER)
        (lab.directory / "locks").mkdir()
        (lab.directory / "overlaps").touch()
        for name in NAMES:
            lab[name].install_units({path: text for case in cases for path, text in case.files().items()})
        lab.boot()
        site = Pair(lab)
        site.wait_online()
        yield site


def test_no_process_is_left_behind_and_no_crash_is_hidden(site: Pair, cases: list[Case]) -> None:
    site.do(f"systemctl start {' '.join(case.unit for case in cases if case.restart == 'adopted')}", "n1")
    primitives = "".join(
        f"primitive {case.name} systemd:{case.unit} op monitor interval=5s op stop timeout=30s\n" for case in cases
    )
    site.configure(f"{PROPERTIES}{primitives}location first /^case/ 1: n1\n")
    site.wait_only_on("n1", cases)
    site.settle()
    site.assert_nothing_failed()
    site.everywhere(f"systemctl start {' '.join(f'{c.name}.timer' for c in cases if c.shape == 'retriggered')}")

    crashing = [case for case in cases if case.must_fail_over]
    site.do(f"touch /run/broken; kill -KILL $(cat {' '.join(f'/run/{case.name}.pid' for case in crashing)})", "n1")
    site.wait_only_on("n2", crashing)
    site.do("rm /run/broken; crm resource cleanup", "n1")
    site.settle()

    site.do("crm_standby -N n1 -v on")
    site.wait_only_on("n2", cases)
    site.do("crm_standby -N n1 -v off; crm_standby -N n2 -v on")
    site.wait_only_on("n1", cases)
    site.settle()
    site.do("crm_attribute -n stop-all-resources -v true")
    site.settle()
    assert [case for case in cases for node in NAMES if site.has_processes(case, node)] == []
    overlaps = (site.lab.directory / "overlaps").read_text().split()
    assert [case for case in cases if case.name in overlaps] == []
    site.assert_nothing_failed()
