"""Waiting commands are judged by their effect on whole services, and killed commands can be finished or undone."""

import re
from contextlib import contextmanager
from functools import partial
from unittest.mock import patch

import pytest

from crmd.messages import UpdateAttribute, WaitIdle
from crmd.remote_messages import Inspected
from crmsh.levels.framework.command_framework import ShellSession
from manage.configuration.editing.working_copy import WorkingCopy
from manage.health.findings.health import findings
from manage.resources.operations.move_constraints import leftovers
from manage.resources.operations.resource_move import can_move
from manage.state.command_outcomes.service_states import ServiceStates
from manage.state.status.service_status import read_status_with_services
from tests.drivers.sweep import edits
from tests.drivers.sweep.agents import service_of
from tests.drivers.sweep.case import Case
from tests.drivers.sweep.oracle import Harm
from tests.simulation.test_sweep import after, private_directories  # noqa: F401
from tests.unit.console.test_acting import Person

pytestmark = pytest.mark.simulation


def succeeds(case: Case, line: str, **how) -> str:
    assert case.admin.crm(case.expand(line), **how), case.admin.output
    return case.admin.output


def fails(case: Case, line: str, **how) -> str:
    assert not case.admin.crm(case.expand(line), **how), case.admin.output
    return case.admin.output


def nodes(case: Case, service: str = "A") -> list[str]:
    return [each.node for each in case.site.services.of(service)]


def constraints(case: Case) -> set[str]:
    return {each.get("id") for each in case.site.select("constraints/rsc_location")}


def unfinished(case: Case) -> list[str]:
    document = case.site.console().core.document.copy()
    found = findings(read_status_with_services(document), [], leftovers(WorkingCopy(document.root)))
    return [each.text for each in found if each.code.endswith(".unfinished")]


@pytest.fixture
def apply(tmp_path):
    def line(text: str, options: str = "--wait") -> str:
        (tmp_path / "site.crm").write_text(text)
        return f"configure apply {options} {tmp_path}/site.crm"

    return line


class Killed(BaseException):
    pass


def kill(case: Case, line: str) -> None:
    """Run a command until its first write has taken effect. No later request reaches the cluster."""
    answer, epoch = case.admin.answer, case.site.console().version()[:2]

    def until_written(request):
        if case.site.console().version()[:2] != epoch:
            raise Killed
        return answer(request)

    with patch.object(case.admin, "answer", until_written), pytest.raises(Killed):
        case.admin.crm(case.expand(line))
    case.site.settle()


@pytest.mark.parametrize("words", ["", "{spare} force", "{spare} --keep -w"])
def test_move_fails_if_only_a_part_of_the_group_starts(words):
    case = after("group idle badothers")
    output = fails(case, f"resource move parent {words}")
    assert f"'parent' runs on {case.host}; the constraint was removed" in output
    assert "start of tail failed" in output
    assert (nodes(case), nodes(case, "T"), constraints(case)) == ([case.host], [case.host], set())


def test_move_that_arrives_after_a_fencing_is_reported_as_moved():
    case = after("group idle failstop")
    succeeds(case, "configure primitive pinned ocf:pacekeeper:Dummy meta target-role=Stopped")
    succeeds(case, f"configure location only pinned rule -inf: #uname ne {case.host}")
    succeeds(case, "resource start pinned -w")
    assert "was moved, but with failures" in fails(case, "resource move parent {spare} -w")


def crash_after_start(case: Case, service: str, node: str, delay_ms: int, times: int) -> None:
    """End a service shortly after each of its next starts on a node."""
    services, on_begin, left = case.site.services, case.site.services.on_begin, [delay_ms] * times

    def crash() -> None:
        for each in services.of(service):
            if each.node == node:
                services.end(each)

    def begin(where, operation) -> None:
        on_begin(where, operation)
        if left and (where, operation.action, service_of(operation)) == (node, "start", service):
            case.site.world.after(left.pop(), crash)

    services.on_begin = begin


def with_unit(monitor: str = "") -> Case:
    """Return a two-node cluster whose group ends with a systemd unit, which the simulator calls `tail`."""
    case = after("group@two idle")
    succeeds(case, "resource stop tail", wait=True)
    succeeds(case, "configure delete tail")
    with patch("manage.configuration.checks.agents_check._check_agent", return_value=[]):
        assert case.admin.crm(
            "configure", f"primitive tail systemd:shop op monitor interval=1s {monitor}", "modgroup parent add tail"
        ), case.admin.output
    case.site.settle()
    return case


@pytest.mark.parametrize("words", ["parent", "app {spare}", "parent {spare} --keep -w"])
@pytest.mark.parametrize(
    ("delay_ms", "times"), [(2500, 1), (2500, 50), (205, 10**5)], ids=["once", "always", "before each first monitor"]
)
def test_move_is_undone_if_a_unit_crashes_soon_after_its_start(words, delay_ms, times):
    case = with_unit()
    crash_after_start(case, "tail", case.spare, delay_ms, times)
    answer = case.admin.answer

    def with_progress(request):
        """Keep the command's short waits, because this cluster may never become idle."""
        is_wait = isinstance(request, WaitIdle)
        return case.admin.forward(case.site.console(), request) if is_wait else answer(request)

    with patch.object(case.admin, "answer", with_progress):
        assert f"monitor of tail failed on {case.spare}" in fails(case, f"resource move {words}")
    case.site.settle()
    assert (nodes(case), nodes(case, "tail"), constraints(case)) == ([case.host], [case.host], set())


def test_crashed_service_stays_on_the_target_if_its_former_node_is_gone():
    case = with_unit()
    crash_after_start(case, "tail", case.spare, 2500, 1)
    standby = UpdateAttribute(10**6, case.host, "standby", "on", "reboot")
    case.site.world.after(2000, lambda: case.site.console().client_asks(standby))
    assert "monitor of tail failed" in fails(case, "resource move parent {spare}")
    case.site.settle()
    assert (nodes(case, "tail"), constraints(case)) == ([case.spare], set())


def test_move_is_not_undone_by_an_ignored_or_unrelated_failure():
    case = with_unit("on-fail=ignore")
    crash_after_start(case, "tail", case.spare, 2500, 1)
    succeeds(case, "resource move other {spare} force")
    case.site.world.after(500, lambda: case.site.services.end(case.site.services.of("O")[0]))
    assert "stays there" in succeeds(case, "resource move parent {spare}")


@pytest.mark.parametrize("stickiness", ["", "1"])
@pytest.mark.parametrize("first", ["a", "b"])
def test_service_wizard_starts_on_the_first_node_without_failback(first, stickiness):
    case = after("primitive@two idle")
    succeeds(case, f"configure rsc_defaults resource-stickiness={stickiness}")
    if not stickiness:
        succeeds(case, "configure delete rsc-options")
    with (  # Simulated machines have no units.
        patch("manage.configuration.checks.agents_check._check_agent", return_value=[]),
        patch("manage.wizards.service_checks.inspect_node", return_value=Inspected(0, b"{}")),
    ):
        succeeds(case, f"script run service id=shop unit=shop virtual-ip:ip=192.0.2.10 node={first}", wait=True)
    assert nodes(case, "shop") == [first]
    succeeds(case, f"node standby {first}", wait=True)
    succeeds(case, f"node online {first}", wait=True)
    assert nodes(case, "shop") == ["b" if first == "a" else "a"]


def test_required_ban_becomes_a_preference_that_allows_failover():
    case = after("primitive@two idle")
    succeeds(case, "configure location home app 500: {host}")
    succeeds(case, "resource move app")
    assert (nodes(case), constraints(case), unfinished(case)) == ([case.spare], {"home", "cli-prefer-app"}, [])


def test_move_keeps_the_operators_constraints():
    case = after("primitive idle badspare")
    (third,) = set(case.setup.members) - {case.host, case.spare}
    succeeds(case, "resource move app {host} force --keep")
    succeeds(case, "resource ban app {spare}")
    earlier = succeeds(case, "configure show type:location")
    fails(case, "resource move app {spare}")
    assert succeeds(case, "configure show type:location") == earlier
    succeeds(case, f"resource move app {third}")
    assert constraints(case) == {f"cli-ban-app-on-{case.spare}"}


@pytest.mark.parametrize(
    ("kind", "obstacle", "words"),
    [
        ("group@two", "location no tail -inf: {spare}", ""),
        ("group@two", "location no tail -inf: {spare}", "--keep"),
        ("group", "location no tail -inf: {spare}", "{spare}"),
        ("dependent", "location no tail -inf: {spare}", "{spare}"),
        ("promotable", "location no parent role=Promoted -inf: {spare}", "{spare}"),
    ],
)
def test_impossible_move_stops_nothing(kind, obstacle, words):
    case = after(f"{kind} idle")
    succeeds(case, f"configure {obstacle}", wait=True)
    assert "was not moved" in fails(case, f"resource move parent {words}")
    assert (case.oracle.interrupted, constraints(case)) == (set(), {"no"})
    assert not can_move(case.site.console().core.document.root, "parent", case.spare)


@pytest.mark.parametrize("kind", ["promotable", "bundle"])
def test_move_names_the_new_primary(kind):
    case = after(f"{kind} idle")
    assert f"'parent' is promoted on {case.spare}" in succeeds(case, "resource move parent {spare}")


def test_group_with_a_stopped_member_moves_and_restarts():
    case = after("group idle")
    succeeds(case, "configure modgroup parent add other", wait=True)
    succeeds(case, "resource stop tail", wait=True)
    succeeds(case, "resource move parent")
    succeeds(case, "resource restart parent")


def test_start_waits_for_a_late_promotion_score():
    case = after("promotable@two idle stop")
    for node in case.setup.members:
        succeeds(case, f"node attribute {node} delete master-app")
    assert "no instance is in the required role" in fails(case, "resource start parent", wait=True)
    request = UpdateAttribute(10**6, case.host, "master-app", "10", "reboot")
    case.site.world.after(20_000, lambda: case.site.console().client_asks(request))
    succeeds(case, "resource start parent", wait=True)


@pytest.mark.parametrize("kind", ["primitive", "remote"])
@pytest.mark.parametrize(
    "line", ["node standby {host}", "resource ban app", "node fence {host} -y", "node standby --all"]
)
def test_requested_outage_is_not_a_failure(kind, line):
    case = after(f"{kind} idle")
    succeeds(case, "configure location only app rule -inf: #uname ne {host}", wait=True)
    succeeds(case, line, wait=True)


def test_file_that_stops_a_service_beside_a_standby_node_is_rolled_back(apply):
    case = after("group idle sparestandby")
    text = edits.with_pin(case, succeeds(case, "configure show"))
    assert "app would be down" in succeeds(case, apply(text, "--check"))
    assert "the change was rolled back\n" in fails(case, apply(text, "--rollback"))
    assert nodes(case, "T")


def test_new_dependency_on_a_stopped_resource_is_a_failure(apply):
    case = after("primitive idle stop")
    assert "other is down" in fails(case, apply(succeeds(case, "configure show") + "order o Mandatory: app other\n"))


@pytest.mark.parametrize("kind", ["group", "dependent", "guest"])
def test_file_may_stop_a_resource_with_its_dependents(apply, kind):
    case = after(f"{kind} idle")
    if kind == "guest":
        succeeds(case, "configure location only app rule -inf: #uname ne r1")
    service = "svc=V" if kind == "guest" else "svc=A"
    succeeds(case, apply(succeeds(case, "configure show").replace(service, f"{service} meta target-role=Stopped")))
    assert not nodes(case)


@pytest.mark.parametrize("options", ["--rollback", "--rollback --settle 20s"])
def test_crash_during_the_settling_period_is_rolled_back(apply, options):
    case = after("primitive idle")
    services, text = case.site.services, succeeds(case, "configure show").replace("svc=A", "svc=B")
    case.site.world.after(12_000 if "20s" in options else 3000, lambda: services.end(services.of("B")[0]))
    assert "monitor of app failed" in fails(case, apply(text, options))
    assert (len(nodes(case)), nodes(case, "B")) == (1, [])
    assert "watching the services" in succeeds(case, apply(text, options))


@pytest.mark.parametrize("kind", ["primitive", "group"])
def test_retry_fails_while_a_clone_instance_is_down(apply, kind):
    case = after(f"{kind} idle badspare")
    text = succeeds(case, "configure show") + f"clone copies {case.top}\n"
    for _ in range(2):
        assert f"is down on {case.spare}" in fails(case, apply(text))
    fails(case, "resource start copies", wait=True)
    succeeds(case, "resource restart copies")
    succeeds(case, apply(f"{text}location not copies rule -inf: #uname eq {case.spare}\n"))


@pytest.mark.parametrize("kind", ["group", "bundle"])
@pytest.mark.parametrize("repair", ["old file", "new file", "clear"])
def test_killed_apply_is_finished_or_undone(apply, kind, repair):
    case = after(f"{kind} idle")
    old = succeeds(case, "configure show")
    new = re.sub(r"(?<= )app\b", "app2", old)
    kill(case, apply(new, "--stop-removed"))
    assert (nodes(case), unfinished(case)) == ([], ["app was stopped by an unfinished 'crm configure'"])
    assert "will start app" in succeeds(case, apply(old, "--check"))
    succeeds(case, "resource clear app -w" if repair == "clear" else apply(old if repair == "old file" else new))
    assert nodes(case)
    assert "target-role" not in succeeds(case, "configure show")


def test_killed_restart_restores_the_role_unless_an_operator_stops_the_resource(apply):
    case = after("promotable idle")
    text = succeeds(case, "configure show")
    succeeds(case, "resource demote parent", wait=True)
    kill(case, "resource restart parent")
    assert unfinished(case) == ["parent was stopped by an unfinished 'crm resource restart'"]
    succeeds(case, "resource restart parent")
    assert "target-role=Unpromoted" in succeeds(case, "configure show parent")
    kill(case, "resource restart parent")
    succeeds(case, "resource stop parent")
    assert "keeping target-role=Stopped" in succeeds(case, apply(text))
    assert (nodes(case), unfinished(case)) == ([], [])


@pytest.mark.parametrize("node", ["", "{spare}"])
def test_killed_move_is_finished_by_repeating_it(node):
    case = after("group idle")
    kill(case, f"resource move parent {node}")
    assert "unfinished 'crm resource move'" in unfinished(case)[0]
    case.oracle.interrupted.clear()
    succeeds(case, f"resource move parent {node}")
    assert (case.oracle.interrupted, constraints(case)) == (set(), set())


@contextmanager
def declining():
    """Answer every question with no, as `crm -n` does."""
    with (
        patch("tests.drivers.sweep.administrator.ShellSession", partial(ShellSession, decline=True)),
        patch("crmsh.levels.framework.maintenance_prompt.can_prompt", return_value=True),
        patch.object(ShellSession, "confirm", return_value=False),
    ):
        yield


@pytest.mark.parametrize(
    ("steps", "line", "effect"),
    [
        ("maint stop", "configure property maintenance-mode=false", "stop app on {host}"),
        ("nodemaint standby", "node ready {host}", "move app from {host}"),
        ("rscmaint param", "maintenance off app", "restart app on {host}"),
        ("unmanage stop", "resource manage app", "stop app on {host}"),
    ],
)
def test_ending_maintenance_lists_its_effects_and_asks(steps, line, effect):
    case = after(f"primitive idle {steps}")
    with declining():
        assert case.expand(f"the cluster will {effect}") in fails(case, line)
    case.site.settle()
    assert not case.oracle.interrupted
    assert case.expand(f"the cluster will {effect}") in succeeds(case, line)
    case.site.settle()
    assert case.oracle.interrupted


@pytest.mark.parametrize(("step", "action"), [("maint", "cluster.ready"), ("nodemaint", "node.ready&name={host}")])
def test_console_lists_the_fencing_after_maintenance(tmp_path, step, action):
    case = after(f"primitive idle {step} nodestop")
    person = Person(tmp_path / "cib.xml", case.site.console().core.document.to_bytes().decode())
    assert f"Node {case.host} is fenced" in person.opens(case.expand(f"/act?action={action}"))


def test_harmless_end_of_maintenance_asks_nothing():
    case = after("dependent idle maint")
    with declining():
        assert succeeds(case, "maintenance off") == ""


def test_sweep_detects_a_move_that_accepts_a_part_of_the_service(monkeypatch):
    def any_part(states):
        return {name: states.running_on("parent") for name in ("app", "tail")}

    monkeypatch.setattr(ServiceStates, "serving", property(any_part))
    monkeypatch.setattr(ServiceStates, "instances", lambda _states, _part: 1)
    assert set(after("group idle badothers moveaway").oracle.failures) == {Harm.WRONG_EXIT_CODE}


def test_sweep_detects_an_outage_that_is_blamed_on_an_earlier_standby(monkeypatch):
    down = ServiceStates.down
    monkeypatch.setattr(ServiceStates, "down", lambda states, before=None: down(states))
    assert set(after("group idle sparestandby w-pin").oracle.failures) == {Harm.WRONG_EXIT_CODE, Harm.WRONG_PREVIEW}


def test_sweep_detects_a_constraint_of_a_failed_move(monkeypatch):
    monkeypatch.setattr("manage.resources.operations.resource_move._undo", lambda *_: None)
    assert set(after("group idle badspare relocate").oracle.failures) == {Harm.LEFTOVER}


def test_move_is_refused_while_a_stopped_node_keeps_the_promoted_role():
    case = after("dependent idle maint nodestop")
    assert "was not moved" in fails(case, "resource move {top} {spare}")


def test_wait_includes_actions_that_the_dc_withholds_for_a_remote_node():
    case = after("remote idle maint nodestop")
    assert "would fence r1" in fails(case, "maintenance off", wait=True)
    assert "r1 was fenced" in fails(case, "maintenance off", wait=True, force=True)
    assert nodes(case) == ["b"]


@pytest.mark.parametrize("kind", ["primitive", "group"])
@pytest.mark.parametrize("line", ["resource move {top} {spare}", "resource restart {top}"])
def test_a_failed_command_names_the_deleted_node_that_may_run_the_service(kind, line):
    case = after(f"{kind} idle erase-node")
    assert f"may still be active on the deleted node {case.host}" in fails(case, line, wait=True)
