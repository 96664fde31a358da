"""The decisions, CIB record, jobs and arguments of a rolling restart."""

import os
import time
from unittest.mock import Mock

import pytest
from msgspec.structs import replace

from cib import operations, schema
from cib.document import Document
from cib.errors import CibError
from cib.property_requests import set_node_attribute
from crmd import running_drill_record
from crmd.messages import FenceRecord
from ipc.tool_error import Failure
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.findings.health_finding import RISK, Finding
from manage.nodes.rolling_restart import checks, control, node_jobs, run_state
from manage.nodes.rolling_restart.coordinator import Coordinator
from manage.nodes.rolling_restart.run_state import Run
from manage.nodes.rolling_restart.steps import Act, Job, Observation, decide
from manage.procedures import rolling_restart_record as record
from manage.resources.operations.move_constraints import clear, leftovers
from manage.resources.replication.postgresql import PostgresState
from manage.state.status.node_patching import AWAY, BEGIN, EMPTY, MOVING
from manage.state.status.service_status import read_status_with_services
from stonith.messages import FencingState
from tests.unit.crmd.stack import cib, dummy
from tests.unit.crmsh.shell import run as crm

RUN = Run(key="k1", coordinator="n1", pending=["n2", "n1"], reboot=True, instances={"db": 3})
DRAINED = Observation(step=EMPTY, idle_ms=2000, instances={"db": 2})
BACK = Observation(step=BEGIN, idle_ms=2000, instances={"db": 3}, has_bans=True)
NO_JOB = Job(exists=False)


@pytest.mark.parametrize(
    ("phase", "seen", "job", "expected"),
    [
        ("drain", DRAINED, None, Act.ADVANCE),
        ("drain", replace(DRAINED, step=MOVING), None, Act.WAIT),
        ("drain", replace(DRAINED, down=("db",)), None, Act.WAIT),
        ("drain", replace(DRAINED, down=("db",), problems=("failed",), idle_ms=0), None, Act.WAIT),
        ("drain", replace(DRAINED, down=("db",), problems=("failed",)), None, Act.ROLL_BACK),
        ("drain", replace(DRAINED, problems=("n3 is offline",)), None, Act.ROLL_BACK),
        ("update", replace(DRAINED, down=("db",), problems=("failed",)), Job(is_running=True), Act.STOP),
        ("update", DRAINED, Job(exit_code=1), Act.STOP_AFTER_JOB),
        ("update", DRAINED, Job(has_rebooted=True), Act.STOP_AFTER_JOB),
        ("update", DRAINED, None, Act.WAIT),
        ("restart", DRAINED, NO_JOB, Act.LAUNCH),
        ("restart", None, NO_JOB, Act.WAIT),
        ("restart", replace(DRAINED, unmonitored=("db",)), NO_JOB, Act.WAIT),
        ("restart", replace(DRAINED, step=BEGIN), NO_JOB, Act.STOP),
        ("restart", replace(DRAINED, has_record=False), NO_JOB, Act.END),
        ("restart", DRAINED, Job(exit_code=0), Act.WAIT),
        ("restart", DRAINED, Job(exit_code=1), Act.STOP_AFTER_JOB),
        ("restart", replace(DRAINED, step=AWAY), Job(has_rebooted=True), Act.START),
        ("restart", replace(DRAINED, problems=("fenced",)), Job(has_rebooted=True), Act.STOP),
        ("restart", DRAINED, Job(has_rebooted=True), Act.ADVANCE),
        ("sync", replace(DRAINED, is_held=True), None, Act.RELEASE),
        ("sync", DRAINED, None, Act.ADVANCE),
        ("sync", replace(BACK, instances={"db": 2}), None, Act.WAIT),
        ("sync", replace(BACK, unsynced=("db",)), None, Act.WAIT),
        ("sync", BACK, None, Act.UNBAN),
    ],
)
def test_the_next_action(phase, seen, job, expected):
    assert decide(replace(RUN, phase=phase), seen, job)[0] is expected


@pytest.mark.parametrize(("code", "count"), [("failures.tolerating", 1), ("failures.tolerated", 0)])
def test_a_run_waits_while_a_monitor_is_failing(monkeypatch, code, count):
    monkeypatch.setattr(checks, "examine", lambda _: (None, [Finding.of(RISK, code, "the monitor of db", "")]))
    assert len(checks.health_problems(None)) == count


def change(document, *requests):
    operations.perform(document, requests, validator=schema.validate)


def test_the_record_excludes_other_runs_and_drills_and_an_abort_blocks_further_writes():
    document = Document.from_bytes(cib(dummy("a"), nodes=("n1", "n2")).encode())
    change(document, record.create(document, RUN.record))
    assert (record.read(document), running_drill_record.read(document)) == (RUN.record, None)
    drill = running_drill_record.DrillMark("k2", "move", "n2", "root", "n1", 0)
    for rival in (record.create(document, replace(RUN.record, key="k2")), *running_drill_record.write(document, drill)):
        with pytest.raises(CibError):
            change(document, rival)
    change(document, *record.erase(RUN.key))
    with pytest.raises(CibError):
        change(document, record.update(RUN.record), record.ban_promotion(RUN.key, "a", "n2"))
    assert b"rolling" not in document.to_bytes()


def returned_replica(attributes):
    """Return a CIB in which db is promoted on n1, and only the run's ban prevents its failback to n2."""

    def state(node, task, values):
        pairs = "".join(f'<nvpair id="{node}-{name}" name="{name}" value="{value}"/>' for name, value in values.items())
        return (
            f'<node_state id="{node}" uname="{node}" in_ccm="true" crmd="online" join="member" expected="member">'
            f'<transient_attributes id="{node}"><instance_attributes id="s-{node}">{pairs}</instance_attributes>'
            f'</transient_attributes><lrm id="{node}"><lrm_resources><lrm_resource id="db" {agent}>'
            f'<lrm_rsc_op id="db_last_0" operation="{task}" call-id="1" rc-code="0" op-status="0" interval="0" '
            'transition-key="1:1:0:x" op-digest="f2317cad3d54cec5d7d7aa7d0bf35cf8"/>'
            "</lrm_resource></lrm_resources></lrm></node_state>"
        )

    agent = 'class="ocf" provider="heartbeat" type="pgsql"'
    meta = '<meta_attributes id="m"><nvpair id="p" name="promotable" value="true"/></meta_attributes>'
    home = '<constraints><rsc_location id="home" rsc="dbs" role="Promoted" node="n2" score="5000"/></constraints>'
    status = state("n1", "promote", {"master-db": 1000}) + state("n2", "start", attributes)
    text = cib(f'<clone id="dbs">{meta}<primitive id="db" {agent}/></clone>', nodes=("n1", "n2"))
    text = text.replace("<constraints/>", home).replace("<status/>", f"<status>{status}</status>")
    document = Document.from_bytes(text.replace("<cib ", '<cib have-quorum="1" dc-uuid="n1" ').encode())
    change(document, record.ban_promotion(RUN.key, "dbs", "n2"))
    return document


@pytest.mark.parametrize(
    ("attributes", "forced", "is_safe"),
    [
        ({"master-db": 100, "db-data-status": "STREAMING|SYNC"}, False, True),
        ({"master-db": 100, "db-data-status": "STREAMING|ASYNC"}, True, False),
        ({"master-db": 100}, False, False),
        ({"master-db": 100}, True, True),
        ({}, True, False),
    ],
)
@pytest.mark.parametrize("answer", [None, PostgresState("", "no answer")], ids=["released-node", "failed-query"])
def test_a_failback_waits_until_the_replica_has_the_data(attributes, forced, is_safe, answer, monkeypatch):
    monkeypatch.setattr("manage.resources.replication.state_collection._ask", lambda *_: answer)
    is_safe &= forced or answer is None
    document, run = returned_replica(attributes), replace(RUN, unverified=frozenset(["db"] if forced else []))
    assert checks.failback_risks(document, run, []) == []
    risks = checks.failback_risks(document, run, record.lift_bans(record.bans(document, run.key).values()))
    assert (risks == []) == is_safe


def test_the_ban_is_a_leftover_that_can_be_cleared_only_after_the_run():
    document = returned_replica({})
    for requests, count in (([record.create(document, RUN.record)], 0), (record.erase(RUN.key), 1)):
        change(document, *requests)
        copy = WorkingCopy(document.copy().root)
        assert (len(leftovers(copy)), len(clear(copy, "dbs"))) == (count, count)


def test_promotion_is_banned_for_the_clone_rather_than_its_primitive():
    assert checks.promotables(returned_replica({})) == {"dbs": True}


@pytest.fixture
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("PACEKEEPER_STATE_DIR", str(tmp_path))
    monkeypatch.setenv("PACEKEEPER_RUN_DIR", str(tmp_path))
    with run_state.locked():
        yield run_state.directory()


@pytest.mark.parametrize(
    ("node", "age_s", "problem"), [("n2", 0, "n1 rebooted unexpectedly"), ("n1", 86_400, "timed out after 30 min")]
)
def test_a_run_does_not_continue_after_an_unplanned_or_late_boot(state, node, age_s, problem):
    Coordinator(replace(RUN, phase="restart", pending=[node], boot_id="old", since=int(time.time()) - age_s)).run()
    assert (run_state.load().state, problem in run_state.load().problem) == ("stopped", True)
    assert (state / "run.json").stat().st_mode & 0o077 == 0


def test_the_progress_lists_every_service_that_the_problem_abbreviates(state, monkeypatch):
    backend, down = Mock(parsed=lambda: returned_replica({})), tuple("abcde")
    seen = replace(DRAINED, down=down, problems=("failed",), instances={"db": 3})
    monkeypatch.setattr("manage.nodes.rolling_restart.coordinator.LiveBackend", lambda: backend)
    monkeypatch.setattr(Coordinator, "_observe", lambda _: seen)
    monkeypatch.setattr(control.service, "is_running", lambda: False)
    Coordinator(replace(RUN, phase="drain", events=[run_state.Event(0, "started")]))._step()  # noqa: SLF001
    progress = control.local_progress()[1]
    assert (progress.problem, progress.affected) == ("a, b, c and 2 more did not fail over; failed", {"down": down})


def test_only_fencing_during_the_run_is_a_problem(state, monkeypatch):
    backend, earlier = Mock(), FenceRecord("n1", "reboot", FencingState.SUCCESS, "n2", "n2", "power", "crmd", 100)
    backend.parsed.return_value = returned_replica({})
    backend.client().fence_history.return_value = [earlier]
    control._save_as_running(backend, replace(RUN, events=[]), "started")  # noqa: SLF001

    backend.client().fence_history.return_value = [replace(earlier, target="n2"), earlier]
    monkeypatch.setattr("manage.nodes.rolling_restart.coordinator.LiveBackend", lambda: backend)
    status = read_status_with_services(backend.parsed())
    assert list(Coordinator(run_state.load())._problems(status, is_idle=False)) == ["n2 was fenced"]  # noqa: SLF001


def test_an_abort_keeps_the_ban_of_a_node_in_standby(state):
    document = returned_replica({})
    change(document, record.create(document, RUN.record), set_node_attribute("n2", "standby", "on"))
    backend = Mock(parsed=lambda: document, apply=lambda requests: change(document, *requests))
    standby, ban = control.abort(backend)[1]
    assert "crm node online n2" in standby
    assert f"crm configure delete {record.bans(document, RUN.key)['dbs']}" in ban


def test_a_damaged_state_file_is_named(state):
    (state / "run.json").write_text('{"key": "k1"}', encoding="utf-16")
    with pytest.raises(Failure, match=r"run\.json is damaged"):
        run_state.load()


@pytest.mark.slow
def test_a_job_runs_its_command_literally_and_only_once(state, monkeypatch):
    (state / "systemctl").symlink_to("/bin/false")  # Keep the job away from the host's systemd.
    monkeypatch.setenv("PATH", f"{state}:{os.environ['PATH']}")
    text = "it's $HOME %n \\n é\n}\n"
    run = replace(RUN, phase="update", pending=["localhost"], update=f"cat >>{state}/ran <<'END'\n{text}END\nexit 3")
    assert node_jobs.poll(run) == NO_JOB
    for _ in range(2):
        assert node_jobs.launch(run) == ""
        while (job := node_jobs.poll(run)).is_running:
            pass
    assert (job.exit_code, job.has_rebooted, (state / "ran").read_text()) == (3, False, text)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("--rebot", "--reboot"),
        ("--update --reboot", "--update needs a value, not '--reboot'"),
        ("--update a --update b", "given twice"),
        ("--update 'a\rb'", "Unix line endings"),
        ("--timeout 0", "at least 1s"),
        ("--timeout soon", "'soon' is not"),
        ("--abort --dry-run", "cannot be combined"),
        ("--resume n1", "cannot be combined"),
        ("-y", "cannot be used with the CIB file"),
    ],
)
def test_bad_arguments_are_rejected(tmp_path, arguments, message):
    (tmp_path / "cib.xml").write_text(cib())
    assert message in crm(tmp_path / "cib.xml", f"cluster rolling-restart {arguments}").err
