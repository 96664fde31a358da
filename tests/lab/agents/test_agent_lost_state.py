"""Every shipped agent finds and stops its service when its state and pid files are missing or cannot be written.

Each test runs in private network, mount and pid namespaces.
"""

import os
import shutil
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

from ocf import AGENTS
from ocf.agent import Exit
from tests.lab import released
from tests.lab.agent_room import room
from tests.lab.agent_stop_cases import CASES, MACHINE, MOCK_CRM_NODE, SERVICES, Service
from tests.lab.agents.test_agent_stops import parameters
from tests.lab.warm_agents import WarmAgents, warm_agents
from tests.unit.lrmd.process import script

pytestmark = [pytest.mark.lab, pytest.mark.skipif(os.geteuid() != 0, reason="needs root to create namespaces")]
long = pytest.mark.long(seconds=2, watches=("ocf/",))

STATE = "/run/resource-agents"
COMMANDS = Path(sys.executable).parent
PRETEND_IPVS = "import ocf.ipvs; ocf.ipvs._KERNELS_TABLE = ocf.ipvs.Path('/')"
TOOLS = {
    "attrd_updater": """file=/mnt/attribute-$2
        case $3 in --delete) rm -f $file;; --query) echo "x value=\\"$(cat $file)\\"";; *) echo $4 >$file;; esac""",
    "crm_attribute": "true",
    "crm_node": MOCK_CRM_NODE,
    "crm_master": "true",
    "crm_mon": f'export CIB_file=/mnt/cib; {COMMANDS}/cibadmin --empty >$CIB_file; exec {COMMANDS}/crm_mon "$@"',
}
UPGRADE_NGINX = """
old=$(cat /run/site1.pid); kill -USR2 $old
until new=$(cat /run/site1.pid) && [ "$new" != $old ] && pgrep -P "$new"; do sleep 0.02; done
kill -QUIT $old; while [ -e /proc/$old/exe ]; do sleep 0.02; done
"""


@dataclass
class Resource:
    name: str
    service: Service
    agents: WarmAgents

    def run(self, command: str) -> str:
        return self.agents.place.run(command)

    def do(self, action: str, changes: str = "", **more: str) -> int:
        """Run an action or a `probe`, and return its exit code."""
        given = parameters(self.name, f"{self.service.changes} {changes}")
        if action == "probe":
            action, more = "monitor", more | {"probe": "yes"}
        code = self.agents.call(self.name, action, given, HA_RSCTMP=STATE, **more).code
        sys.stderr.write(self.agents.said)
        assert "Traceback" not in self.agents.said
        return code

    def is_active(self) -> bool:
        return bool(self.run(f"if {{ {self.service.active}; }} >/dev/null; then echo yes; fi"))

    def start(self) -> None:
        assert (self.do("start"), self.is_active()) == (Exit.OK, True)

    def start_with_release(self, source: Path) -> None:
        with warm_agents(self.agents.place, source, PRETEND_IPVS if self.name == "ipvs" else "") as old:
            Resource(self.name, self.service, old).start()

    def assert_stops(self) -> None:
        assert (self.do("stop"), self.is_active(), self.do("probe")) == (Exit.OK, False, Exit.NOT_RUNNING)

    def delete_files(self) -> None:
        self.run(f"rm -rf {STATE}/* /run/own/new /run/site1.pid /run/systemd/system/* /run/sysctl.d")

    def fill(self, directory: str) -> None:
        self.run(f"mount -o remount,size=16m {directory}; ! head -c 17m /dev/zero >{directory}/filler")

    def kill_main_process(self) -> None:
        pid = self.run(f"cat {STATE}/{self.name}-tested.state").split()[0]
        self.run(f"until pgrep -P {pid}; do sleep 0.02; done")
        self.agents.place.kill(pid)
        assert self.is_active()


@pytest.fixture
def resource(variant: str, tmp_path: Path) -> Iterator[Resource]:
    name, _, number = variant.partition("-")
    case, service = CASES[name], SERVICES[name][int(number)]
    if shutil.which(case.needs) is None:
        pytest.skip(f"{case.needs} is not installed")
    (tmp_path / "tools").mkdir()
    for tool, text in TOOLS.items():
        script(tmp_path / "tools" / tool, text)
    with room(tmp_path) as place:
        place.run(f"{MACHINE}mount -t tmpfs other /mnt; mkdir {STATE}\n{case.setup}\n{service.setup}")
        daemons = "ps -eo ppid=,stat=,pid= | awk '$1 == 1 && $2 !~ /Z/ {print $3}'"
        before = set(place.run(daemons).split())
        with warm_agents(place, prelude=PRETEND_IPVS) as agents:
            yield Resource(name, service, agents)
        assert before <= set(place.run(daemons).split()), "a daemon of the machine was terminated"


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    source = tmp_path_factory.mktemp("released")
    try:
        released.take_out(released.RELEASED, source)
    except released.NotInHistory as error:
        pytest.skip(f"the released version is not in this checkout's history: {error}")
    return source


VARIANTS = {f"{name}-{number}": each for name, services in SERVICES.items() for number, each in enumerate(services)}
every_service = pytest.mark.parametrize(
    "variant", [pytest.param(each, marks=() if each in ("anything-2", "routing-0") else long) for each in VARIANTS]
)


def test_every_shipped_agent_has_a_service() -> None:
    assert sorted(name for name, services in SERVICES.items() if services or name == "remote") == sorted(AGENTS)


@every_service
def test_deleted_files(resource: Resource) -> None:
    resource.start()
    other = resource.service.other
    assert not other or resource.do("start", other, OCF_RESOURCE_INSTANCE="other") == Exit.OK
    for action in ("probe", "monitor"):
        resource.delete_files()
        assert resource.do(action) == resource.service.probe
    resource.delete_files()
    resource.assert_stops()
    resource.assert_stops()
    assert not other or resource.do("probe", other, OCF_RESOURCE_INSTANCE="other") == Exit.OK


@every_service
def test_full_run_directory(resource: Resource) -> None:
    resource.fill("/run")
    resource.do("start", OCF_RESKEY_CRM_meta_timeout="2000" if resource.name in ("apache", "nginx") else "20000")
    assert resource.do("probe") != Exit.NOT_RUNNING or not resource.is_active()
    resource.assert_stops()


@every_service
def test_deleted_files_cannot_be_restored(resource: Resource) -> None:
    resource.start()
    resource.delete_files()
    resource.fill("/run")
    assert resource.do("probe") == resource.service.probe
    resource.assert_stops()


@long
@pytest.mark.parametrize("variant", ["anything-1", "anything-2", "apache-0", "nginx-0", "ipvs-0"])
def test_children_of_a_killed_process_are_found_without_files(resource: Resource) -> None:
    resource.start()
    resource.kill_main_process()
    resource.delete_files()
    assert resource.do("probe") == Exit.GENERIC
    resource.assert_stops()


@long
@pytest.mark.parametrize("variant", ["anything-0", "apache-0", "nginx-0", "ipvs-0", "routing-1", "IPaddr2-0"])
def test_service_of_a_released_version(resource: Resource, release: Path) -> None:
    for keeps_files in (True, False):
        resource.start_with_release(release)
        for action in ("probe", "monitor", "stop"):
            if not keeps_files:
                resource.delete_files()
            assert resource.do(action) == Exit.OK
        assert not resource.is_active()


@pytest.mark.parametrize("variant", ["nginx-0"])
@pytest.mark.parametrize("starter", ["agent", "administrator"])
def test_workers_are_stopped_after_a_binary_upgrade(resource: Resource, starter: str) -> None:
    if starter == "administrator":
        resource.run("/usr/sbin/nginx -c /run/site1.conf >/dev/null 2>&1; until [ -s /run/site1.pid ]; do :; done")
    resource.start()
    resource.run(UPGRADE_NGINX)
    assert resource.do("monitor") == Exit.OK
    resource.kill_main_process()
    if starter == "agent":
        resource.delete_files()
    resource.assert_stops()


@pytest.mark.parametrize("variant", ["anything-1"])
def test_failed_start_leaves_no_daemon(resource: Resource) -> None:
    resource.run("printf '#!/bin/sh\\nsetsid -f sleep 7001' >/usr/local/sbin/family")
    assert resource.do("start", "monitor_hook=false") == Exit.GENERIC
    resource.assert_stops()


@pytest.mark.parametrize("variant", ["anything-1"])
def test_stop_keeps_another_daemon_that_the_service_started(resource: Resource) -> None:
    resource.run("sed -i '1a setsid -f sleep 8000' /usr/local/sbin/family")
    resource.start()
    resource.delete_files()
    resource.assert_stops()
    resource.run("pgrep -f '^sleep 8000'")


@long
@pytest.mark.parametrize("variant", ["anything-0", "nginx-0"])
def test_stop_keeps_the_same_resource_in_a_container(resource: Resource) -> None:
    given = parameters(resource.name, resource.service.changes)
    variables = " ".join(f"OCF_RESKEY_{name}={value}" for name, value in given.items())
    start = f"OCF_RESOURCE_INSTANCE=tested {variables} {sys.executable} -m ocf.{resource.name} start"
    resource.agents.place.user(f"{start}; echo ready; exec sleep 1000", "unshare", "--pid", "--fork", "--mount-proc")
    resource.delete_files()
    assert (resource.do("probe"), resource.do("stop"), resource.is_active()) == (Exit.NOT_RUNNING, Exit.OK, True)


@pytest.mark.parametrize("variant", ["routing-0"])
def test_stop_keeps_the_same_route_of_another_resource(resource: Resource) -> None:
    assert resource.do("start", OCF_RESOURCE_INSTANCE="other") == Exit.OK
    assert (resource.do("probe"), resource.do("stop"), resource.is_active()) == (Exit.NOT_RUNNING, Exit.OK, True)
