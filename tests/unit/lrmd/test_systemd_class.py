"""The systemd and service resource classes, and init scripts that redirect to systemd."""

from pathlib import Path

import pytest

from crmd.classic_import.input_files import status_reader_of
from lrmd.agent_finder import AgentFinder
from lrmd.agent_metadata import describe
from lrmd.classes import lsb, systemd_redirect
from lrmd.classes.agent_class import AgentNotFound, ImmediateResult, Launch
from lrmd.classes.systemd import unit_name
from lrmd.messages import AgentName, OcfExit, Operation
from lrmd.python_agent_process import program
from lrmd.systemd import drop_in, init_script, operation
from lrmd.systemd.unit_states import (
    ScriptStatus,
    UnitState,
    monitored,
    parts_monitored,
    parts_started,
    started,
    stopped,
)
from ocf.agent import Exit
from tests.unit.lrmd.process import directories_below, script


@pytest.fixture
def finder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AgentFinder:
    """Of a node that systemd runs, with units of its own and of the system."""
    own, system, run = tmp_path / "etc", tmp_path / "lib/systemd/system", tmp_path / "units"
    for directory in (own, system, run):
        directory.mkdir(parents=True)
    monkeypatch.setattr(drop_in, "UNITS", run)
    (system / "web.service").write_text("[Unit]\nDescription = Serves <pages>\n[Service]\nExecStart=/bin/true\n")
    (system / "worker@.service").write_text("[Unit]\nDescription=Worker %i\n")
    (system / "tick.timer").write_text("[Timer]\n")
    (system / "hidden.service").write_text("[Service]\n")
    (own / "hidden.service").symlink_to("/dev/null")
    (own / "multi-user.target.wants").mkdir()
    environment = {"SYSTEMD_UNIT_PATH": f"{own}:{system}", "PACEKEEPER_LSB_DIRS": str(tmp_path / "init.d")}
    return AgentFinder(directories_below(tmp_path), tmp_path / "commands", environment)


def ask(finder: AgentFinder, standard: str, kind: str, action: str) -> Launch | ImmediateResult:
    return finder.prepare(Operation("r", AgentName(standard, "", kind), action, 0, 1000, {}))


def test_units_are_listed_by_the_names_that_a_configuration_gives_them(finder: AgentFinder) -> None:
    assert [agent.type for agent in finder.find("systemd", "")] == ["tick.timer", "web", "worker@"]
    assert {"web", "tick.timer"} <= {agent.type for agent in finder.find("service", "")}
    assert not [agent for agent in finder.find("", "") if agent.standard == "service"]


@pytest.mark.parametrize(("kind", "said"), [("web", "Serves &lt;pages&gt;"), ("worker@7", "Worker %i")])
def test_unit_provides_metadata(finder: AgentFinder, kind: str, said: str) -> None:
    answer = ask(finder, "systemd", kind, "meta-data")
    assert isinstance(answer, ImmediateResult)
    assert said in answer.output
    assert describe(answer.output).traits.restart_parameters is None


@pytest.mark.parametrize(("kind", "why"), [("hidden", "is masked by"), ("ghost", "there is no unit ghost.service")])
def test_unit_that_cannot_start_has_no_metadata(finder: AgentFinder, kind: str, why: str) -> None:
    with pytest.raises(AgentNotFound, match=why):
        ask(finder, "systemd", kind, "meta-data")


def test_operation_runs_outside_the_executor_process(finder: AgentFinder) -> None:
    launch = ask(finder, "systemd", "web", "monitor")
    assert isinstance(launch, Launch)
    assert (launch.module, launch.argv[1:]) == ("lrmd.systemd.operation", ("monitor", "web.service"))
    assert program(launch.module) is operation.main
    assert ask(finder, "systemd", "web", "promote") == ImmediateResult(OcfExit.UNIMPLEMENTED)


def test_systemd_class_is_unavailable_without_systemd(finder: AgentFinder) -> None:
    drop_in.UNITS.rmdir()
    with pytest.raises(AgentNotFound, match=r"systemd is not running on this node \(process 1 is "):
        ask(finder, "systemd", "web", "start")
    assert ask(finder, "systemd", "web", "stop") == ImmediateResult(OcfExit.OK)


def test_service_class_prefers_the_init_script_to_the_unit(finder: AgentFinder, tmp_path: Path) -> None:
    assert getattr(ask(finder, "service", "web", "start"), "standard", "") == "systemd"
    script(tmp_path / "init.d/web", "")
    assert getattr(ask(finder, "service", "web", "start"), "standard", "") == "lsb"


def test_a_service_that_runs_as_a_unit_is_stopped_as_one(finder: AgentFinder, tmp_path: Path) -> None:
    drop_in.provide("web.service")
    script(tmp_path / "init.d/web", "")
    assert getattr(ask(finder, "service", "web", "stop"), "standard", "") == "systemd"
    drop_in.remove("web.service")
    assert list(drop_in.UNITS.iterdir()) == []


def test_drop_in_disables_service_restarts_and_orders_every_unit(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(drop_in, "UNITS", tmp_path)
    for unit in ("a%b.service", "c.timer"):
        drop_in.provide(unit)
    service, timer = ((tmp_path / f"{unit}.d/50-pacemaker.conf").read_text() for unit in ("a%b.service", "c.timer"))
    assert "Before=heartbeat.service" in service
    assert "Before=heartbeat.service" in timer
    assert ("Restart=no" in service, "Restart=no" in timer) == (True, False)
    assert "a%%b.service" in service


@pytest.mark.parametrize(
    ("name", "unit"),
    [
        ("nginx", "nginx.service"),
        ("php8.2-fpm", "php8.2-fpm.service"),
        ("srv-x.mount", "srv-x.mount"),
        ("a@b", "a@b.service"),
    ],
)
def test_name_without_a_suffix_is_a_service_unit(name: str, unit: str) -> None:
    assert unit_name(name) == unit


@pytest.mark.parametrize(
    ("active", "monitor", "start", "stop"),
    [
        ("active", Exit.OK, Exit.OK, None),
        ("reloading", Exit.OK, Exit.OK, None),
        ("activating", None, None, None),
        ("deactivating", None, None, None),
        ("inactive", Exit.NOT_RUNNING, Exit.GENERIC, Exit.OK),
        ("failed", Exit.NOT_RUNNING, Exit.GENERIC, Exit.OK),
    ],
)
def test_transient_unit_state_does_not_complete_an_operation(
    active: str, monitor: Exit | None, start: Exit | None, stop: Exit | None
) -> None:
    state = UnitState(active)
    verdicts = (monitored(state), started(state, "done"), stopped(state))
    assert tuple(verdict and verdict.exit_code for verdict in verdicts) == (monitor, start, stop)
    busy = UnitState(active, has_job=True)
    assert (started(busy, ""), stopped(busy)) == (None, None)


@pytest.mark.parametrize(
    ("state", "job", "why"),
    [
        (UnitState("failed", result="exit-code 3"), "failed", "the unit has failed (exit-code 3)"),
        (UnitState("inactive"), "dependency", "a required unit did not start"),
        (UnitState("inactive"), "canceled", "the start job was cancelled"),
        (UnitState("inactive", is_condition_met=False), "done", "a condition or an assertion"),
        (UnitState("inactive", result="success"), "done", "RemainAfterExit=yes"),
        (UnitState("inactive", result="success"), "failed", "systemd refused to start the unit"),
    ],
)
def test_start_failure_reason_is_reported(state: UnitState, job: str, why: str) -> None:
    verdict = started(state, job)
    assert verdict is not None
    assert why in verdict.reason


@pytest.fixture
def init_d(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Of a node with a bus, and with a library that hands services to systemd."""
    (tmp_path / "bus").touch()
    monkeypatch.setattr(lsb, "BUS", tmp_path / "bus")
    monkeypatch.setattr(systemd_redirect, "INIT_D", (tmp_path / "init.d",))
    monkeypatch.setattr(systemd_redirect, "LIBRARIES", (systemd_redirect.LIBRARIES[0]._replace(file=tmp_path),))
    return tmp_path / "init.d"


HANDS_OVER = ". /lib/lsb/init-functions\n"


def launch(finder: AgentFinder, standard: str, kind: str, action: str) -> Launch:
    found = ask(finder, standard, kind, action)
    assert isinstance(found, Launch)
    return found


@pytest.mark.parametrize("standard", ["lsb", "service", "heartbeat"])
def test_script_that_redirects_to_systemd_is_managed_as_its_unit(
    finder: AgentFinder, init_d: Path, standard: str
) -> None:
    (init_d.parent / "functions").write_text("library=/lib/lsb/init-functions\n. $library\n")
    script(init_d / "web.sh", f". {init_d.parent}/functions\n")
    for action in ("start", "monitor", "stop"):
        assert launch(finder, standard, "web.sh", action).argv[1:] == (action, "web.service", str(init_d / "web.sh"))


@pytest.mark.parametrize("text", ["", f"# {HANDS_OVER}", f"SYSTEMCTL_SKIP_REDIRECT=true\n{HANDS_OVER}"])
def test_script_without_redirection_is_called_directly(finder: AgentFinder, init_d: Path, text: str) -> None:
    script(init_d / "web", text)
    assert launch(finder, "lsb", "web", "start").argv == (str(init_d / "web"), "start")


def test_a_script_with_a_unit_of_its_own_needs_no_status_in_haresources(
    finder: AgentFinder, init_d: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SYSTEMD_UNIT_PATH", str(init_d.parent / "lib/systemd/system"))
    monkeypatch.setenv("PACEKEEPER_LSB_DIRS", str(init_d))
    for name in ("web", "old"):
        script(init_d / name, HANDS_OVER)
    assert [status_reader_of(init_d.parent)(name) for name in ("web", "old")] == [True, False]


def test_script_reports_its_own_status_without_dbus(finder: AgentFinder, init_d: Path) -> None:
    lsb.BUS.unlink()
    script(init_d / "web", HANDS_OVER)
    assert "SYSTEMCTL_SKIP_REDIRECT" in launch(finder, "lsb", "web", "monitor").environment
    assert "SYSTEMCTL_SKIP_REDIRECT" not in launch(finder, "lsb", "web", "stop").environment


def test_script_of_a_masked_unit_fails_to_start(finder: AgentFinder, init_d: Path) -> None:
    script(init_d / "hidden", f"SYSTEMCTL_SKIP_REDIRECT=1\n{HANDS_OVER}")
    with pytest.raises(AgentNotFound, match="systemctl unmask hidden"):
        ask(finder, "lsb", "hidden", "start")
    assert "SYSTEMD_OFFLINE" in launch(finder, "lsb", "hidden", "stop").environment


def test_script_masked_by_its_package_fails_to_start(finder: AgentFinder, init_d: Path) -> None:
    (init_d.parent / "lib/systemd/system/cryptdisks.service").symlink_to("/dev/null")
    script(init_d / "cryptdisks", HANDS_OVER)
    with pytest.raises(AgentNotFound, match="does nothing under systemd"):
        ask(finder, "lsb", "cryptdisks", "start")
    assert ask(finder, "lsb", "cryptdisks", "stop") == ImmediateResult(OcfExit.OK)


def test_nfs_common_does_not_block_the_group(finder: AgentFinder, init_d: Path) -> None:
    (init_d.parent / "lib/systemd/system/nfs-common.service").symlink_to("/dev/null")
    script(init_d / "nfs-common", HANDS_OVER)
    answers = [ask(finder, "lsb", "nfs-common", action) for action in ("start", "monitor", "stop")]
    assert answers == [ImmediateResult(OcfExit.OK), ImmediateResult(OcfExit.UNIMPLEMENTED), ImmediateResult(OcfExit.OK)]


@pytest.mark.parametrize("standard", ["lsb", "service", "heartbeat"])
def test_running_service_is_stopped_after_its_files_are_removed(finder: AgentFinder, standard: str) -> None:
    drop_in.provide("gone.service")
    assert launch(finder, standard, "gone", "stop").argv[1:] == ("stop", "gone.service")


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("case $1 in status) echo it is running; esac", ScriptStatus.RUNS),
        ("case $1 in status) exit 3; esac", ScriptStatus.STOPPED),
        ("case $1 in status) exit 4; esac", ScriptStatus.NOTHING),
        ("case $1 in status) echo it is stopped; esac", ScriptStatus.NOTHING),
        ("case $1 in start | stop) ;; *) exit 3; esac", ScriptStatus.NOTHING),
        ("test -x /nowhere || exit 0\ncase $1 in status) exit 3; esac", ScriptStatus.REMOVED),
        ("test -x /bin/sh || exit 0\ncase $1 in status) ;; *) exit 2; esac", ScriptStatus.NOTHING),
    ],
)
def test_only_explicit_statements_in_a_script_are_recognised(tmp_path: Path, text: str, said: ScriptStatus) -> None:
    script(tmp_path / "web", text)
    assert init_script.query_status(str(tmp_path / "web"), is_masked=False) is said


@pytest.mark.parametrize(
    ("states", "monitor", "start"),
    [
        (("active", "active"), Exit.OK, Exit.OK),
        (("active", "failed"), Exit.GENERIC, Exit.GENERIC),
        (("inactive", "failed"), Exit.NOT_RUNNING, Exit.GENERIC),
        (("active", "activating"), None, None),
    ],
)
def test_umbrella_unit_takes_the_state_of_its_members(
    states: tuple[str, str], monitor: Exit | None, start: Exit | None
) -> None:
    parts = {f"db@{number}.service": UnitState(state) for number, state in enumerate(states)}
    verdicts = (parts_monitored(parts), parts_started(parts))
    assert tuple(verdict and verdict.exit_code for verdict in verdicts) == (monitor, start)


def test_unit_kept_active_by_its_former_file_is_not_running_and_needs_a_stop() -> None:
    state = UnitState("active", "exited", is_remnant=True)
    assert getattr(monitored(state), "exit_code", None) == Exit.NOT_RUNNING
    assert stopped(state) is None


@pytest.mark.parametrize(
    ("action", "interval_ms", "is_checked"),
    [("start", 0, True), ("monitor", 1000, True), ("monitor", 0, False), ("stop", 0, False)],
)
def test_only_starts_and_recurring_monitors_get_the_check(
    finder: AgentFinder, action: str, interval_ms: int, is_checked: bool
) -> None:
    agent = AgentName("systemd", "", "web")
    launch = finder.prepare(Operation("r", agent, action, interval_ms, 1000, {"check_tcp": "80"}))
    assert isinstance(launch, Launch)
    assert ("OCF_RESKEY_check_tcp" in launch.environment) == is_checked
