"""Tests for failure descriptions, operation tracing and health output."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from manage.common.durations import human_duration
from manage.state.status.failures import failure_lines
from manage.state.status.reader import read_status
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

FAILED = 1_767_600_100
CLEANUP = "After fixing the cause, clear the failure: run 'crm resource cleanup vip'"


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


def with_meta(**values: str) -> bytes:
    """The usual cluster, whose address has failed once, with these meta attributes of the address."""
    pairs = "".join(f'<nvpair id="vip-m-{n}" name="{n.replace("_", "-")}" value="{v}"/>' for n, v in values.items())
    last = f'<nvpair id="last" name="last-failure-vip#monitor_10000" value="{FAILED}"/>'
    text = TWO_NODES.replace(
        '<nvpair id="status-alpha-fail-count-vip"', f'{last}<nvpair id="status-alpha-fail-count-vip"'
    )
    assert last in text
    operations = text.index("<operations>", text.index('<primitive id="vip"'))
    return (text[:operations] + f'<meta_attributes id="vip-m">{pairs}</meta_attributes>' + text[operations:]).encode()


@pytest.mark.parametrize(
    ("meta", "after_s", "sentence"),
    [
        ({}, 250, "vip on alpha: failed once, most recently 4 min 10 s ago. " + CLEANUP),
        (
            {"migration_threshold": "3", "failure_timeout": "10min"},
            250,
            "vip on alpha: failed once, most recently 4 min 10 s ago; "
            "it will be banned from this node after failing 3 times; "
            "the fail count expires in 5 min 50 s",
        ),
        (
            {"migration_threshold": "1"},
            0,
            "vip on alpha: failed once, most recently 0 s ago; "
            "it is banned from this node (migration-threshold 1). " + CLEANUP,
        ),
        (
            {"failure_timeout": "60"},
            100,
            "vip on alpha: failed once, most recently 1 min 40 s ago; the fail count has expired",
        ),
    ],
)
def test_failures_are_shown_with_their_consequences(meta: dict[str, str], after_s: int, sentence: str) -> None:
    lines = failure_lines(read_status(with_meta(**meta), FAILED), FAILED + after_s)
    assert lines[0] == sentence
    assert lines[1].startswith("  vip 10s-interval monitor on alpha returned 'Not running' (the address is gone)")


@pytest.mark.parametrize(
    ("count", "meta", "is_advised"), [(3, {}, True), (2, {}, False), (3, {"migration_threshold": "5"}, False)]
)
def test_a_crash_loop_gets_the_advice_to_fail_over(count: int, meta: dict[str, str], is_advised: bool) -> None:
    status = read_status(with_meta(**meta), FAILED)
    for history in (each for _, histories in status.history for each in histories if each.fail_count):
        history.fail_count = count
    assert ("'crm resource meta vip set migration-threshold 3'" in failure_lines(status, FAILED)[-1]) == is_advised


def test_duration_is_shown_in_its_two_largest_units() -> None:
    assert [human_duration(seconds) for seconds in (0, 0.42, 59, 3600, 100_000)] == [
        "0 s",
        "0.4 s",
        "59 s",
        "1 h",
        "1 d 3 h",
    ]


def test_failures_can_be_filtered_by_resource(cib: Path) -> None:
    assert "vip on alpha" in run(cib, "resource failures site", "resource failures vip").out
    assert run(cib, "resource failures db").out == "No failed operations.\n"
    assert "resource 'dbb' does not exist" in run(cib, "resource failures dbb").err


def test_trace_adds_an_operation_parameter_and_untrace_removes_it(cib: Path) -> None:
    ran = run(cib, "resource trace vip monitor 10s /var/trace", "configure show vip", "resource untrace vip")
    assert 'op_params trace_ra=1 trace_dir="/var/trace"' in ran.out
    assert "tracing starts with the next run of vip:monitor; the traces are written to /var/trace" in ran.err
    assert "trace_ra" not in ran.cib
    ran = run(cib, "resource trace db", "configure show db", "resource untrace db", "configure show db")
    assert "op start" in ran.out
    assert "op stop" in ran.out
    assert "no longer traced: db:start, db:stop" in ran.err
    assert ran.out.endswith("primitive db Dummy\n")


def test_health_lists_problems_and_remedies_by_severity(cib: Path) -> None:
    ran = run(cib, "cluster health --all")
    assert re.sub(", for .* now", "", ran.out).splitlines() == [
        "CRITICAL     node beta is offline. Start the cluster software: run 'crm cluster start beta' on beta",
        "CRITICAL     site is down and is being restarted on alpha: "
        "monitor of vip failed on alpha: the address is gone",
        "CRITICAL     db is being probed on alpha and will then be started on alpha",
        "WARNING      vip has failed on alpha (monitor: the address is gone). "
        "Show the error output: run 'crm resource failures vip'",
        "WARNING      fencing is disabled: a node or network failure can cause split brain and corrupt shared data. "
        "Configure a fencing device: run 'crm cluster fence-setup'",
        "NOT CHECKED  the checks on the nodes were not run: the input is a CIB file, not a running cluster",
        "OK           the partition has quorum",
        "OK           the configuration is valid",
        "OK           no move or ban restricts a resource",
        "OK           the optional recovery policy is not enabled (rsc_defaults has no migration-threshold or "
        "start-retry-delay). Move services that keep crashing, and retry those that failed everywhere: "
        "run 'crm configure rsc_defaults resource-stickiness=1 migration-threshold=3 start-retry-delay=5s'",
    ]
    assert "1 of 3 problems needs attention" in ran.err
