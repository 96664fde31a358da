"""The downtime benchmark's evaluation of the client's samples."""

from contextlib import nullcontext
from unittest.mock import MagicMock

import pytest

from bench.downtime import faults
from bench.downtime.products import PRODUCTS, Hardware
from bench.downtime.results import Outcome, recovery_table, tolerance_table
from bench.downtime.rows import ROWS, Cluster, faults_by_cluster
from lab.outage import Sample, outages_after


def samples(kind, results):
    """Return one sample every 20 ms. In `results`, a plus is a success."""
    return [Sample(20 * index, 20 * index + 1, kind, result == "+") for index, result in enumerate(results)]


@pytest.mark.parametrize(
    ("page", "address", "expected"),
    [
        ("++----++", "+++-++++", {"stop": 20, "virtual IP": 41, "nginx": 40}),
        ("++----++", "++++++++", {"undivided": 101}),
        ("++++++++", "++++++++", {"undivided": 0}),
    ],
)
def test_move_is_measured_even_if_it_falls_between_two_samples(monkeypatch, page, address, expected):
    site = MagicMock(wait=lambda what, holds: holds() or pytest.fail(f"timed out: {what}"))
    client = MagicMock(samples=lambda: samples("page", page) + samples("address", address))
    bmcs = dict.fromkeys(("node1", "node2"), MagicMock(actions=lambda since_s: []))
    experiment = faults.Experiment(Hardware(site, bmcs, None, ""))
    monkeypatch.setattr(experiment, "_serving", lambda position: nullcontext(("node1", client)))
    monkeypatch.setattr(faults, "boottime_ms", lambda: 0)
    assert experiment.move(0.5) == expected


def test_failover_after_a_fault_counts_as_a_second_outage():
    gaps = outages_after(samples("page", "+-++--++---+"), "page", cause=50)
    assert [gap.milliseconds for gap in gaps] == [61, 81]


def test_recovery_table_accepts_different_phases_and_missing_runs():
    table = recovery_table("move", {"a": [{"stop": 100}, {"undivided": 300}], "b": [{"undivided": 0}], "c": []})
    phases = [line.split()[-2:] for line in table.splitlines()]
    assert phases == [["stop", "undivided"], ["100", "300"], ["-", "0"], ["-", "-"]]


def test_tolerance_table_reports_resets_and_a_service_that_stays_down():
    harmless = Outcome(2040, resets=0, nodes_left_off=0, was_restarted=False)
    fatal = Outcome(None, resets=2, nodes_left_off=2, was_restarted=True)
    table = tolerance_table("switch", [2, 7.5], {"a": [harmless, fatal], "b": [harmless]})
    rows = [" ".join(line.split()) for line in table.splitlines()]
    assert rows == ["switch a b", "2 s 2.0 s 2.0 s", "7.5 s stays down, 2 resets, 2 left off -"]


def test_rows_share_a_cluster_unless_they_need_a_pdu():
    rows = (ROWS[name] for name in ("hang-measured", "hang-unmeasured", "cord-pair", "outlet-pair"))
    assert faults_by_cluster(rows) == {
        Cluster("pacekeeper-measured", 2, has_pdu=False): ["hang"],
        Cluster("pacekeeper", 2, has_pdu=False): ["hang"],
        Cluster("pacekeeper-equal", 2, has_pdu=False): ["hang"],
        Cluster("pacemaker", 2, has_pdu=False): ["hang"],
        Cluster("pacekeeper", 2, has_pdu=True): ["pulled-cord", "outlet-off"],
        Cluster("pacemaker", 2, has_pdu=True): ["pulled-cord", "outlet-off"],
    }


def test_each_row_names_a_known_fault_and_known_products():
    assert all(row.fault in faults.FAULTS and PRODUCTS.keys() >= set(row.products) for row in ROWS.values())
