"""The soak test's generation of rounds and evaluation of results."""

import json

from tests.drivers.soak.client import read_acknowledged
from tests.drivers.soak.ledger import lost_writes
from tests.drivers.soak.report import SoakResult, Writes, as_json, as_text
from tests.drivers.soak.rounds import FAULTS, draw
from tests.drivers.soak.runner import outage
from tests.drivers.testbed.fault_loop import RoundResult


def test_a_seed_always_gives_the_same_rounds():
    assert [draw(7, number) for number in range(50)] == [draw(7, number) for number in range(50)]
    assert draw(7, 1) != draw(8, 1)


def test_every_kind_of_fault_is_drawn_and_has_a_description():
    rounds = [draw(1, number) for number in range(300)]
    assert {fault.kind for one in rounds for fault in one.faults} == {kind for kind, _ in FAULTS}
    assert {one.device for one in rounds} == {"quick", "slow", "late"}
    assert all(str(one) for one in rounds)


def test_the_outage_is_the_longest_gap_that_ended_since_the_faults_began():
    assert outage([0.0, 9.0, 9.1, 12.1, 12.2], since=9.05) == 3.0
    assert outage([0.0, 9.0], since=5.0) == 9.0
    assert outage([], since=0.0) == 0.0


def test_an_incomplete_line_is_not_an_acknowledgement(tmp_path):
    notes = tmp_path / "notes"
    notes.write_text("1 10.000\n2 10.030\n3 10.0")
    assert read_acknowledged(notes) == [(1, 10.0), (2, 10.03)]


def test_the_summary_names_the_worst_outage_with_its_cause_and_the_seed():
    rounds = [RoundResult(1, "power cut", 2.5, 3.0, 1), RoundResult(2, "a pause", 0.4, 1.0, 0)]
    result = SoakResult(seed=42, nodes=3, rounds=rounds, rows=1000)
    text = as_text(result)
    assert "worst 2.5 s in round 1" in text
    assert "power cut" in text
    assert "all is well; to repeat this run, use --seed 42" in text
    assert json.loads(as_json(result))["worst"]["cause"] == "power cut"


def test_data_loss_split_brain_failed_recovery_and_internal_errors_each_fail_the_test():
    assert SoakResult(seed=1, nodes=2).good
    for trouble in ({"lost": [5]}, {"twice": ["fs on both"]}, {"unrest": "two DCs"}, {"defects": ["node1: Traceback"]}):
        result = SoakResult(seed=1, nodes=2, **trouble)
        assert not result.good
        assert "FAILED" in as_text(result)


def test_overwritten_and_missing_writes_are_lost_and_fail_the_soak(tmp_path):
    (tmp_path / "acknowledged").write_text("".join(f"{number} 1.0 host\n" for number in (10, 20, 21, 30)))
    (tmp_path / "stored").write_text("1 10\n1 99\n2 20\n2 21\n3")
    lost = lost_writes(tmp_path / "acknowledged", tmp_path / "stored")
    assert lost == [20, 30]
    assert not SoakResult(seed=1, nodes=4, writes={"guest": Writes(4, lost)}).good
