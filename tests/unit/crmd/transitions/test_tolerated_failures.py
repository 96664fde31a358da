"""Tolerated monitor failures in the configuration check and the health of a simulated cluster."""

import pytest

from cib.checking.failure_tolerance import check_failure_tolerance
from manage.health.findings.health import findings
from manage.health.findings.health_finding import REMEMBERED_S
from manage.state.status.service_status import read_status_with_services
from tests.transcripts.pengine.clusters import read
from tests.unit.options.carried_out import AGENT, ON_N3, UNFENCED, A, Watched


@pytest.mark.parametrize(
    ("definition", "message"),
    [
        (f"{AGENT} op monitor interval=10s tolerated-failures=two", "'two', expected a whole number from 0 to 100"),
        (f"{AGENT} op monitor interval=10s tolerated-failures={'9' * 5000}", "expected a whole number"),
        (f"{AGENT} op monitor tolerated-failures=1", "of a recurring monitor"),
        (f"{AGENT} op stop tolerated-failures=1", "of a recurring monitor"),
        (f"{AGENT} op monitor interval=10s role=Stopped tolerated-failures=1", "role=Stopped"),
        ("ocf:pacemaker:remote op monitor interval=10s tolerated-failures=1", "remote node's connection"),
    ],
    ids=["word", "huge", "probe", "stop", "stopped", "connection"],
)
def test_invalid_setting_is_an_error(definition, message):
    (report,) = check_failure_tolerance(read(f"primitive a {definition}"))
    assert (report.severity, message in report.text) == ("error", True)


@pytest.mark.slow
def test_health_follows_the_monitor_across_a_change_of_dc():
    stage = Watched(f"{UNFENCED}; {A} tolerated-failures=2; {ON_N3}").up()
    begun = max(each.last_rc_change for each in stage.history("n3", "a"))

    def status(after_s=100):
        return read_status_with_services(stage.controller("n3").document, begun + after_s)

    def codes(after_s=100):
        return [each.code for each in findings(status(after_s), [], []) if each.check == "failures"]

    def next_run(*, fails):
        stage.results["n3", "a", "monitor"] = (1, 10 * fails)
        runs = len(stage.times("monitor a"))
        stage.run_until(lambda: len(stage.times("monitor a")) > runs)
        stage.results.clear()
        stage.run(1000)

    next_run(fails=True)
    assert (codes(), status().services[0].well_at) == (["failures.tolerating"], begun)
    next_run(fails=False)
    assert (codes(), codes(REMEMBERED_S + 100)) == (["failures.tolerated"], ["failures.ok"])
    next_run(fails=True)
    stage.power_cut("n1")
    stage.install("n2", "n3", left=("n1",))
    next_run(fails=True)
    assert (codes(), stage.times("stop a")) == (["failures.tolerating"], [])
    next_run(fails=True)
    assert (codes(), len(stage.times("stop a"))) == (["failures.failed"], 1)
