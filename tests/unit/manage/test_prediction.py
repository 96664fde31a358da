"""The predicted effects of a change: what stays down, how many scheduler runs it takes, and its new risks."""

from __future__ import annotations

import pytest

from bench.generated import cluster
from cib.tree.xml import Element, parse_xml
from manage.configuration.editing.text_diff import configuration_differences, configuration_text, differences
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.drill.change_forecast import new_risks
from manage.drill.failover_inputs import can_affect_failover
from manage.drill.forecast_inputs import Evidence
from manage.state.command_outcomes.prediction import PredictedEffects
from manage.state.command_outcomes.preview_lines import preview_lines
from manage.state.simulation import cluster_plan
from manage.state.simulation.cluster_plan import ClusterPlan

SITE = (
    "property stonith-enabled=true",
    "rsc_defaults resource-stickiness=100",
    "primitive fence stonith:fence_dummy params pcmk_host_list='node1 node2 node3'",
    "primitive app Dummy params fake=1 op monitor interval=10s timeout=20s",
    "primitive pinned Dummy",
    "primitive report Dummy",
    "location app-home app 50: node1",
    "location fence-home fence rule -inf: #uname eq node3",
    "location pin pinned rule -inf: #uname ne node1",
    "order pinned-first pinned report",
)


def changed(cib: Element, *lines: str) -> Element:
    copy = WorkingCopy(cib)
    for line in lines:
        copy.put(parse_line(line), update=True)
    return copy.cib


def running(*lines: str) -> Element:
    return ClusterPlan(changed(parse_xml(cluster(0, 3).encode()), *SITE, *lines)).final_cib


def effects_of(cib: Element, *lines: str) -> PredictedEffects:
    return PredictedEffects(cib, changed(cib, *lines))


@pytest.fixture
def runs(monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """The inputs of the plans' scheduler runs."""
    found, schedule = [], cluster_plan.schedule

    def counting(state, *arguments, **options):
        found.append(state)
        return schedule(state, *arguments, **options)

    monkeypatch.setattr(cluster_plan, "schedule", counting)
    return found


def test_a_standby_names_first_what_stays_down() -> None:
    effects = effects_of(running(), "node node1 attributes standby=on")
    lines = preview_lines(effects)
    assert [line.text.partition(":")[0] for line in lines[:2]] == ["pinned will stay down", "report will stay down"]
    assert "standby" in lines[0].text
    assert {line.kind for line in lines[2:]} <= {"interruption", "step"}
    assert [each.name for each in effects.services][:3] == ["pinned", "report", "app"]


def test_a_stop_leaves_only_its_dependents_down() -> None:
    effects = effects_of(running(), "primitive pinned Dummy meta target-role=Stopped")
    assert [each.resource for each in effects.stays_down] == ["report"]


def test_a_fence_device_is_no_service() -> None:
    effects = effects_of(running(), "location nowhere fence rule -inf: defined #uname")
    assert (len(effects.steps), effects.interruptions, effects.stays_down) == (1, [], [])


def test_a_cancelled_start_stays_down() -> None:
    starting = changed(running(), "primitive new Dummy")
    effects = effects_of(starting, "location nowhere new rule -inf: defined #uname")
    assert [line.kind for line in preview_lines(effects)] == ["down", "cancelled"]


def test_a_harmless_commit_takes_one_scheduler_run(runs: list[object]) -> None:
    effects = effects_of(running(), "primitive new Dummy")
    runs.clear()
    assert (effects.warnings, len(runs)) == ([], 1)


def test_each_transition_is_computed_once(runs: list[object]) -> None:
    effects = effects_of(running(), "primitive app Dummy params fake=2 op monitor interval=10s timeout=20s")
    runs.clear()
    assert effects.warnings == ["this change interrupts app: restart on node1"]
    assert [line.text for line in preview_lines(effects)] == ["will restart app on node1"]
    assert not can_affect_failover(effects)
    assert len(runs) == 2  # With and without the change.


def test_a_simulated_cancellation_is_not_repeated() -> None:
    assert len(list(effects_of(running(), "primitive app Dummy params fake=1").changed.decisions())) == 1


def test_a_simulated_unfencing_is_not_repeated() -> None:
    cib = running("primitive scsi stonith:fence_scsi params devices=/dev/sdb meta provides=unfencing")
    assert ClusterPlan(cib).steps == []
    effects = effects_of(cib, "primitive scsi stonith:fence_scsi params devices=/dev/sdc meta provides=unfencing")
    assert [bool(each.steps) for each in effects.changed.decisions()] == [True, False]


@pytest.mark.parametrize(
    "line",
    [
        "primitive app Dummy params fake=2 op monitor interval=10s timeout=20s",
        "primitive app Dummy description=Shop params fake=1 op monitor interval=10s timeout=40s",
        "alert mail /bin/true",
    ],
)
def test_agent_settings_need_no_simulated_node_loss(line: str) -> None:
    assert not can_affect_failover(effects_of(running(), line))


@pytest.mark.parametrize(
    ("earlier", "line"),
    [
        ((), "location only-home app rule -inf: #uname ne node1"),
        ((), "primitive fence stonith:fence_dummy params pcmk_host_list='node2 node3'"),
        (
            (
                "node node1 attributes site=2",
                "node node2 attributes site=1",
                "node node3 attributes site=1",
                "location near app rule -inf: site lt param{fake}",
            ),
            "primitive app Dummy params fake=2 op monitor interval=10s timeout=20s",
        ),
    ],
)
def test_a_change_that_moves_nothing_can_add_a_risk(earlier: tuple[str, ...], line: str) -> None:
    effects = effects_of(running(*earlier), line)
    assert can_affect_failover(effects)
    risks = new_risks(effects, Evidence())
    assert [each.node for each in risks if "app" in each.services] == ["node1"]


def test_a_parameter_of_a_failed_resource_needs_the_simulation() -> None:
    cib = running()
    count = b"""<transient_attributes id="2"><instance_attributes id="status-2">
      <nvpair id="count" name="fail-count-app#start_0" value="INFINITY"/>
      </instance_attributes></transient_attributes>"""
    state = cib.find("status/node_state[@uname='node2']")
    state[:] = [*state.iterchildren("lrm"), parse_xml(count)]
    assert can_affect_failover(effects_of(cib, "primitive app Dummy params fake=2 op monitor interval=10s timeout=20s"))


@pytest.mark.parametrize("context", [0, 1, 3])
def test_a_diff_equals_the_diff_of_the_whole_texts(context: int) -> None:
    before = running()
    after = changed(before, "primitive app Dummy params fake=2", "primitive zz Dummy", "node node1 attributes a=b")
    texts = (configuration_text(WorkingCopy(each).text.encode()) for each in (before, after))
    assert configuration_differences(before, after, ("a", "b"), context) == differences(*texts, ("a", "b"), context)


def test_a_diff_hides_a_changed_password_with_a_line_separator() -> None:
    before, after = (running(f"primitive app Dummy params password='{word}\u2028x'") for word in ("one", "two"))
    lines = configuration_differences(before, after, ("a", "b"), 0)[3:]
    assert [line[0] for line in lines] == ["-", "+"]
    assert not any("one" in line or "two" in line for line in lines)
