"""Fixtures for lab clusters, whose resources record their actions in a journal and whose fence device cuts power."""

import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import pytest

from heartbeat.messages import Engine
from lab.namespaces import corosync
from lab.namespaces.lab import Lab, available
from lab.namespaces.node import HANGS_S
from lab.status_recorder import StatusRecorder, StatusSample
from tests.drivers.testbed.journal import double_starts, read
from tests.lab import released
from tests.lab.kept_inputs import KeptInputs
from tests.results import NO_RETRY
from tests.run import ROOT

KEYS = "auth 1\n1 sha256 a-secret-of-the-lab\n"
RESOURCES = ("one", "two", "three", "four")
INITDEAD_S = 15
"""How long to wait for other nodes at startup. It is generous because several test clusters may start at once."""


def ha_cf(names: list[str], *, initdead: int = INITDEAD_S, extra: str = "") -> str:
    """Return an ha.cf with a heartbeat interval of 200 ms and a deadtime of one second.

    Without fencing, the failover does not wait for stop timeouts, unless `extra` mentions stop-grace.
    """
    grace = "" if "stop-grace" in extra else "stop-grace 0\n"
    return (
        "logfile /var/log/ha-log\nkeepalive 200ms\nwarntime 500ms\ndeadtime 1\n"
        f"initdead {initdead}\nudpport 694\nbcast eth0\nauto_failback on\n{grace}{extra}node {' '.join(names)}\n"
    )


def logged(name: str, lab: Lab, *, interval: str = "1s", timeout: str = "10s") -> str:
    """Return the XML of an `ocf:lab:Logged` primitive."""
    return (
        f'<primitive id="{name}" class="ocf" provider="lab" type="Logged">'
        f'<instance_attributes id="{name}-ia"><nvpair id="{name}-lab" name="lab" value="{lab.directory}"/>'
        f'</instance_attributes><operations><op id="{name}-monitor" name="monitor" interval="{interval}" '
        f'timeout="{timeout}"/><op id="{name}-start" name="start" interval="0" timeout="10s"/>'
        f'<op id="{name}-stop" name="stop" interval="0" timeout="10s"/></operations></primitive>'
    )


def cib(lab: Lab, *, fencing: bool, first: str) -> str:
    """Return a CIB with a group of two resources that prefers node `first`, and two ordered primitives."""
    names = list(lab.nodes)
    device = (
        '<primitive id="power" class="stonith" type="fence_lab"><instance_attributes id="power-ia">'
        f'<nvpair id="power-socket" name="socket" value="{lab.directory}/power"/>'
        f'<nvpair id="power-hosts" name="pcmk_host_list" value="{" ".join(names)}"/>'
        "</instance_attributes></primitive>"
    )
    nodes = "".join(f'<node id="{name}" uname="{name}"/>' for name in names)
    return f"""<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config><cluster_property_set id="cib-bootstrap-options">
<nvpair id="opt-fencing" name="stonith-enabled" value="{str(fencing).lower()}"/>
</cluster_property_set></crm_config>
<nodes>{nodes}</nodes>
<resources>{device if fencing else ""}
<group id="service">{logged("one", lab)}{logged("two", lab)}</group>
{logged("three", lab)}{logged("four", lab)}</resources>
<constraints><rsc_location id="prefer" rsc="service" node="{first}" score="100"/>
<rsc_order id="then" first="three" then="four"/></constraints>
<rsc_defaults><meta_attributes id="defaults">
<nvpair id="stickiness" name="resource-stickiness" value="1"/>
</meta_attributes></rsc_defaults>
</configuration><status/></cib>
"""


class TestCluster:
    """A lab cluster whose status can be observed from any running node."""

    __test__ = False

    def __init__(self, lab: Lab, names: list[str]) -> None:
        self.lab = lab
        self.names = names
        self._observers: dict[str, StatusRecorder] = {}

    def observer(self, name: str) -> StatusRecorder:
        """Return a node's status observer, creating it on first use."""
        if name not in self._observers:
            self._observers[name] = StatusRecorder(lambda: self.lab[name].directories())
        return self._observers[name]

    def wait(self, what: str, condition: Callable[[StatusSample], bool], *, on: str, since: int = 0) -> StatusSample:
        """Wait until the status on a node meets a condition. On timeout, the error includes the node's log."""
        try:
            return self.observer(on).wait(what, condition, since, HANGS_S)
        except TimeoutError as error:
            log = self.lab[on].file("/var/log/ha-log")
            tail = log.read_text(errors="replace")[-6000:] if log.exists() else "(no log)"
            raise AssertionError(f"{error}\n--- log of {on}\n{tail}") from error

    def wait_running(self, *, on: str, since: int = 0) -> StatusSample:
        """Wait until every resource of the test configuration runs somewhere and the DC is idle."""
        return self.wait(
            "everything runs",
            lambda sight: sight.idle and set(RESOURCES) <= set(sight.placements),
            on=on,
            since=since,
        )

    def close(self) -> None:
        """Close all observers."""
        for observer in self._observers.values():
            observer.close()


ClusterMaker = Callable[..., TestCluster]


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """Run tests marked `both_engines` on each cluster stack. With `seconds`, mark the Corosync run as long."""
    marker = metafunc.definition.get_closest_marker("both_engines")
    if marker is not None:
        long = [pytest.mark.long(watches=("heartbeat/corosync/",), **marker.kwargs)] if marker.kwargs else []
        metafunc.parametrize("lab_engine", ["heartbeat", pytest.param("corosync", marks=long)], indirect=True)


@pytest.fixture(autouse=True)
def lab_engine(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> Engine:
    """Select the cluster stack for the labs that this test creates."""
    if hasattr(request, "param"):
        monkeypatch.setenv(corosync.ENGINE_VARIABLE, request.param)
    return corosync.usual_engine()


@pytest.fixture(scope="session", autouse=True)
def nodes_run_this_checkout() -> None:
    program = "import ipc; print(ipc.__file__, end='')"
    imported = subprocess.run([sys.executable, "-I", "-c", program], capture_output=True, text=True, check=False)
    if Path(imported.stdout).resolve() != (ROOT / "ipc/__init__.py").resolve():
        pytest.exit("Lab tests require an editable installation of this checkout. Run: ./run setup dev", 2)


@pytest.fixture(scope="session")
def kept_inputs(tmp_path_factory: pytest.TempPathFactory) -> KeptInputs:
    """Return the collection of scheduler inputs from all tests, which `test_written_inputs` checks.

    `./run test` supplies a shared directory, because it runs the tests in several processes.
    """
    return KeptInputs(Path(os.environ.get("PACEKEEPER_KEPT_INPUTS") or tmp_path_factory.getbasetemp() / "inputs"))


@pytest.fixture(autouse=True)
def labs_are_examined(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, kept_inputs: KeptInputs) -> None:
    """Before a lab is removed, collect its scheduler inputs, and make sure that no retry hides a double start."""
    close = Lab.close

    def collect_and_close(lab: Lab) -> None:
        kept_inputs.collect(lab, request.node.name)
        with suppress(FileNotFoundError, ValueError):  # closed before, or a journal in a test's own format
            if lab.double_mounts or double_starts(read(lab.journal)):
                request.node.user_properties.append(NO_RETRY)
        close(lab)

    monkeypatch.setattr(Lab, "close", collect_and_close)
    return


@pytest.fixture(scope="session")
def released_commands(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Install release 1.2 and return its command directory, for use as a node's `commands`."""
    try:
        return released.make(tmp_path_factory.mktemp("released"))
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")


@contextmanager
def clusters() -> Iterator[ClusterMaker]:
    """Yield a cluster factory. On exit, assert that no resource was active on two nodes at once."""
    reason = available()
    if reason:
        pytest.skip(f"the lab cannot run here: {reason}")
    with ExitStack() as stack:
        made: list[TestCluster] = []

        def make(
            count: int = 2, *, fencing: bool = True, start: bool = True, engine: Engine | None = None
        ) -> TestCluster:
            names = [f"node{number}" for number in range(1, count + 1)]
            lab = stack.enter_context(Lab.create(names, engine=engine))
            if lab.engine == "corosync" and (missing := corosync.missing()):
                pytest.skip(missing)
            lab.write_cluster_files(ha_cf(names), KEYS)
            lab.write_cib(cib(lab, fencing=fencing, first=names[0]))
            lab.boot()
            cluster = TestCluster(lab, names)
            stack.callback(cluster.close)
            made.append(cluster)
            if start:
                lab.start()
                cluster.wait_running(on=names[0])
            return cluster

        yield make
        for cluster in made:
            assert double_starts(read(cluster.lab.journal)) == []


@pytest.fixture
def make_cluster() -> Iterator[ClusterMaker]:
    """See `clusters`."""
    with clusters() as make:
        yield make
