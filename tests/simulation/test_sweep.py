"""The sweep detects each kind of harm, and resumes from its record."""

import subprocess
import sys
import time
from pathlib import Path

import pytest

from cib.requests import Request
from ipc.files.node_directories import NodeDirectories
from lrmd.agent_metadata import describe
from tests.drivers.sweep import record
from tests.drivers.sweep.agents import METADATA, Instance
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.epilogue import finish
from tests.drivers.sweep.oracle import Harm
from tests.drivers.sweep.plans import Sequence
from tests.drivers.sweep.record import Result
from tests.drivers.sweep.setups import APP
from tests.drivers.sweep.status_rows import check_rows
from tests.drivers.sweep.steps import perform

pytestmark = pytest.mark.simulation


@pytest.fixture(autouse=True)
def private_directories(tmp_path, monkeypatch):
    for name, value in NodeDirectories(tmp_path, tmp_path, tmp_path, tmp_path).environment().items():
        monkeypatch.setenv(name, value)


def after(text: str) -> Case:
    sequence = Sequence.parse(text)
    case = Case(sequence.setup)
    assert all(perform(case, step) for step in sequence.steps)
    return case


def harms(case: Case) -> set[Harm]:
    finish(case, expects_recovery=True)
    return set(case.oracle.failures)


def sweep(*arguments: object) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, "-m", "tests.drivers.sweep", *map(str, arguments)]
    return subprocess.run(command, cwd=Path(__file__).parents[2], capture_output=True, text=True, check=False)


@pytest.mark.parametrize(
    "text",
    [
        "guest idle cut",
        "bundle idle power",
        "primitive start power nodestart",
        "primitive@corosync idle maint allrestart",
    ],
)
def test_correct_recovery_passes(text):
    assert harms(after(text)) == set()


def test_start_beside_an_unknown_instance_is_detected():
    case = after("primitive idle")
    case.site.services.instances.append(Instance("A", case.site.cluster.dc().name, "", APP, "started"))
    perform(case, "move")
    assert harms(case) == {Harm.DOUBLE_START, Harm.DUPLICATE}


def test_second_primary_is_detected():
    case = after("promotable idle")
    case.instance_on(case.site.cluster.dc().name).state = "promoted"
    perform(case, "move")
    assert Harm.DOUBLE_PROMOTION in harms(case)


@pytest.mark.parametrize(
    ("steps", "command", "harm"),
    [
        ("", "resource restart app", Harm.NEEDLESS_STOP),
        ("stop", "resource restart other", Harm.NEEDLESS_STOP),
        ("stop", "resource start app", Harm.UNWANTED_ACTION),
        ("unmanage move", "resource manage app", Harm.UNWANTED_ACTION),
        ("nodestop", "node fence {host} --yes", Harm.NEEDLESS_FENCING),
        ("stop", "configure location nowhere app rule -inf: defined #uname", Harm.STUCK),
        ("power", "configure location only app rule -inf: #uname ne {host}", Harm.NO_FAILOVER),
    ],
)
def test_effect_that_no_step_justifies_is_detected(steps, command, harm):
    case = after(f"primitive idle {steps}")
    assert case.admin.crm(command.format(host=case.host)), case.admin.output
    assert harm in harms(case)


def test_missing_monitor_is_detected():
    case = after("primitive idle")
    assert case.admin.crm("resource meta app set default-monitor false")
    assert case.admin.cibadmin(Request("delete", xpath="//primitive[@id='app']/operations"))
    assert harms(case) == {Harm.UNMONITORED}


def test_leaked_service_is_detected():
    case = after("primitive idle")
    case.site.services.instances.append(Instance("forgotten", case.host, "", APP, "started"))
    assert harms(case) == {Harm.LEAKED}


def test_omitted_stop_leaves_the_service_running():
    case = after("primitive idle")
    case.site.omit_stops()
    perform(case, "stop")
    assert case.instance_on(case.host)


def test_results_carry_the_parsed_metadata():
    case = after("primitive idle")
    assert repr(describe(METADATA).traits) in repr(case.site.machines[case.host].disk.run.resources[APP])


def test_commands_restore_the_clocks():
    clocks = (time.time, time.monotonic, time.sleep)
    after("primitive idle restart")
    assert (time.time, time.monotonic, time.sleep) == clocks


def test_run_resumes_and_repeats_failures(tmp_path):
    path, recorded = tmp_path / "record", "primitive@two idle param"
    record.append(path, [Result(recorded, {Harm.STUCK: "recorded earlier"})])
    path.write_bytes(path.read_bytes() + b'\n{"sequence": "interrup')
    resumed = sweep("pairs", "--kind=two", "--step=param", "--step=crash", "--jobs=2", "--record", path)
    assert (resumed.returncode, resumed.stderr) == (1, "")
    assert "1 passed, 1 failed" in resumed.stdout
    assert sweep("failures", "--record", path).returncode == 0
    assert "2 passed, 0 failed" in sweep("summary", "--record", path).stdout


@pytest.mark.parametrize(
    ("text", "lie", "problem"),
    [
        ("primitive idle stop", "start", "hides an active service"),
        ("primitive idle move", "start", "omits a node"),
        ("primitive idle move", "end", "shows an inactive service as running"),
        ("promotable idle move", "demote", "names the wrong primary"),
    ],
)
def test_a_row_that_contradicts_the_real_services_is_reported(text, lie, problem):
    case = after(text)
    check_rows(case)
    assert not case.oracle.failures
    services = case.site.services
    if lie == "start":
        services.instances.append(Instance("A", case.host, "", APP, "started", resources={APP}))
    for instance in services.of("A"):
        services.end(instance) if lie == "end" else setattr(instance, "state", "started")
    check_rows(case)
    assert problem in case.oracle.failures[Harm.WRONG_STATUS]
