"""Test the `anything` agent with real processes, in a private PID namespace."""

import os
from collections.abc import Iterator

import pytest

from tests.lab.agent_room import room
from tests.lab.warm_agents import WarmAgents, warm_agents
from tests.unit.lrmd.process import script

pytestmark = [
    pytest.mark.lab,
    pytest.mark.skipif(os.geteuid() != 0, reason="needs root: network and mount namespaces"),
]


@pytest.fixture(scope="module")
def here(tmp_path_factory: pytest.TempPathFactory) -> Iterator[WarmAgents]:
    """A room for all tests; each leaves it without a service."""
    tmp_path = tmp_path_factory.mktemp("anything")
    tmp_path.chmod(0o755)
    with room(tmp_path) as made, warm_agents(made) as agents:
        made.run(f"mount --bind {tmp_path} /srv")  # the way to the test's directory is for root alone
        yield agents


def service(here: WarmAgents, text: str = "exec sleep 1000", **more: str) -> dict[str, str]:
    """Parameters of a service that is a script."""
    path = script(here.place.path / "service", text)
    return {"binfile": str(path), "pidfile": str(here.place.path / "pid"), **more}


def codes(here: WarmAgents, actions: str, parameters: dict[str, str]) -> list[int]:
    return [here.call("anything", action, parameters).code for action in actions.split()]


def processes(here: WarmAgents, name: str) -> list[str]:
    """The pids that run a command of this name and have not ended."""
    return here.place.run(f"ps -C {name} -o pid=,stat= | awk '$2 !~ /^Z/ {{print $1}}'").split()


def test_start_monitor_and_stop(here: WarmAgents) -> None:
    log = here.place.path / "logs/out"
    text = 'echo "$@ $(id -un) $PWD $HOME ${OCF_RESKEY_binfile-clean}"; exec sleep 1000'
    parameters = service(
        here, text, cmdline_options="'a  b' $((1 + 1))", logfile="/srv/logs/out", user="nobody", workdir="/usr"
    )
    parameters["binfile"] = "/srv/service"
    log.parent.mkdir()
    log.parent.chmod(0o777)
    before = len(processes(here, "sleep"))
    assert codes(here, "validate-all monitor stop start start monitor", parameters) == [0, 7, 0, 0, 0, 0]
    assert log.read_text(encoding="utf-8") == "a  b 2 nobody /usr /nonexistent clean\n"
    assert (here.place.path / "pid").read_text(encoding="utf-8").strip() in processes(here, "sleep")
    assert codes(here, "stop stop monitor", parameters) == [0, 0, 7]
    assert len(processes(here, "sleep")) == before
    assert not (here.place.path / "pid").exists()


def test_reused_pid_is_not_mistaken_for_the_service(here: WarmAgents) -> None:
    # not even one of the same program
    parameters = service(here) | {"binfile": "/bin/sleep", "cmdline_options": "1000"}
    assert codes(here, "start", parameters) == [0]
    pid = int((here.place.path / "pid").read_text(encoding="utf-8"))
    here.place.kill(pid)
    gone = here.call("anything", "monitor", parameters)
    assert gone == (7, f"process {pid} has exited")
    # as if the kernel had given its number to a process that has nothing to do with it
    before = processes(here, "sleep")
    noted = here.place.path / "state/anything-tested.state"
    for file in (noted, here.place.path / "pid"):
        file.write_text(file.read_text(encoding="utf-8").replace(str(pid), before[0]), encoding="utf-8")
    assert codes(here, "monitor stop monitor", parameters) == [7, 0, 7]
    assert processes(here, "sleep") == before


def test_stop_finds_the_service_after_its_parameters_change(here: WarmAgents) -> None:
    before = len(processes(here, "sleep"))
    for wrong in ({}, {"binfile": "no/path", "pidfile": "/nowhere/pid", "stop_timeout": "soon", "user": "nobody-here"}):
        assert codes(here, "start", service(here)) == [0]
        assert here.call("anything", "monitor", wrong, probe="yes").code == 0
        assert codes(here, "stop", wrong) == [0]
        assert len(processes(here, "sleep")) == before


def test_service_that_ignores_sigterm_is_killed_with_its_children(here: WarmAgents) -> None:
    parameters = service(here, "trap '' TERM; sleep 1000 & while :; do wait; done", stop_timeout="1")
    before = len(processes(here, "sleep"))
    assert codes(here, "start", parameters) == [0]
    assert len(processes(here, "sleep")) == before + 1
    assert codes(here, "stop", parameters) == [0]
    assert (len(processes(here, "sleep")), processes(here, "service")) == (before, [])


def test_start_kills_the_children_of_a_dead_service(here: WarmAgents) -> None:
    parameters = service(here, "sleep 1000 & wait")
    before = len(processes(here, "sleep"))
    assert codes(here, "start", parameters) == [0]
    here.place.kill((here.place.path / "pid").read_text(encoding="utf-8").strip())
    assert codes(here, "monitor start monitor", parameters) == [7, 0, 0]
    assert len(processes(here, "sleep")) == before + 1
    assert codes(here, "stop", parameters) == [0]
    assert len(processes(here, "sleep")) == before


def test_monitor_hook_determines_the_monitor_result(here: WarmAgents) -> None:
    works = here.place.path / "works"
    hook = f"test -e {works} || {{ echo it is asleep >&2; exit 3; }}"
    parameters = service(here, f"sleep 1; touch {works}; exec sleep 1000", monitor_hook=hook)
    assert codes(here, "start monitor", parameters) == [0, 0]
    works.unlink()
    assert here.call("anything", "monitor", parameters) == (1, "monitor_hook failed with code 3: it is asleep")
    assert codes(here, "stop", parameters) == [0]


@pytest.mark.parametrize(
    ("wrong", "code", "reason"),
    [
        ({"binfile": "/nowhere/x"}, 5, "parameter binfile: /nowhere/x is not an executable file on this node"),
        ({"binfile": ""}, 6, "parameter binfile is required"),
        ({"user": "nobody-here"}, 5, "parameter user: there is no user 'nobody-here' on this node"),
        ({"workdir": "/nowhere"}, 5, "parameter workdir: /nowhere is not a directory on this node"),
        ({"stop_timeout": "soon"}, 6, "parameter stop_timeout: 'soon' is not a number of seconds"),
        ({"binfile": "/bin/false"}, 1, "/bin/false exited immediately with code 1"),
    ],
)
def test_start_with_invalid_parameters_fails_with_a_reason(
    here: WarmAgents, wrong: dict[str, str], code: int, reason: str
) -> None:
    parameters = service(here) | wrong
    assert here.call("anything", "start", parameters) == (code, reason)
    assert codes(here, "monitor stop", parameters)[1] == 0
