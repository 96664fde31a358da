"""No history of faults makes the core promote an instance that lacks an acknowledged commit."""

from collections import Counter

import pytest
from msgspec.structs import replace

from ocf.postgres import promotion_rules, repair_rules, sync_rules
from ocf.postgres.sync_rules import Mode
from tests.unit.ocf.postgres.administrator import AdministeredModel
from tests.unit.ocf.postgres.maintenance import MaintainedModel
from tests.unit.ocf.postgres.model import LostCommit, Model

STEPS = 1000
long = pytest.mark.long(seconds=20, watches=("ocf/postgres/",))


@pytest.mark.parametrize("seeds", [20, pytest.param(1500, marks=long)])
@pytest.mark.parametrize("mode", [Mode.SYNC, Mode.STRICT])
def test_no_commit_is_lost_and_redundancy_returns(mode, seeds):
    seen = Counter()
    for seed in range(seeds):
        model = Model(seed, mode)
        model.run(STEPS)
        assert model.recover(), f"seed {seed}"
        assert all(map(model.is_intact, model.nodes)), f"seed {seed}"
        seen += model.seen + Counter(commits=len(model.acknowledged))
    promotions = {f"promotion with score {score}" for score in (1000, 100, 50, 10)}
    assert seen.keys() == {
        "commits",
        "restore",
        "interrupted repair",
        "the fenced half's CIB won",
        "restart in place",
        "restart beside an unfenced peer",
        *promotions,
    }


@pytest.mark.parametrize("seeds", [80, pytest.param(1500, marks=long)])
@pytest.mark.parametrize("mode", [Mode.SYNC, Mode.STRICT])
def test_manual_work_loses_only_commits_whose_loss_is_confirmed(mode, seeds):
    seen = Counter()
    for seed in range(seeds):
        model = AdministeredModel(seed, mode)
        model.run(STEPS)
        assert model.recover(), f"seed {seed}"
        assert all(map(model.is_intact, model.nodes)), f"seed {seed}"
        seen += model.seen
    actions = {"restart", "stop", "promote_by_hand", "recover_to_a_point", "copy_back", "upgrade", "delete"}
    assert seen.keys() >= {*actions, "adoption", "forced promotion"}


@pytest.mark.parametrize("seeds", [20, pytest.param(1500, marks=long)])
@pytest.mark.parametrize("mode", [Mode.SYNC, Mode.STRICT])
def test_maintenance_loses_no_commit(mode, seeds):
    releases = 0
    for seed in range(seeds):
        model = MaintainedModel(seed, mode)
        model.run(STEPS)
        assert model.recover(), f"seed {seed}"
        assert all(map(model.is_intact, model.nodes)), f"seed {seed}"
        releases += model.seen["release beside an unfenced peer"]
    assert bool(releases) == (mode is Mode.SYNC)


def run_until_loss(mode, first_seed=0, model=Model):
    for seed in range(first_seed, 3000):
        model(seed, mode).run(STEPS)


def test_asynchronous_mode_loses_commits():
    with pytest.raises(LostCommit):
        run_until_loss(Mode.ASYNC)


def without_revoked(record, holders):
    return replace(record, generation=record.generation + 1, holders=holders)


CONTROLS = {
    "any acknowledged write is final": (48, promotion_rules, "is_final", lambda *_: True),
    "a holder is removed in one write": (560, sync_rules, "with_holders", without_revoked),
    "positions are not compared": (19, promotion_rules, "_newer_instances", lambda *_: ""),
    "absent nodes are not awaited": (5, promotion_rules, "_waiting_for", lambda *_: ""),
    "a reload is assumed to be immediate": (52, sync_rules, "_senders_have_reloaded", lambda *_: True),
    "timelines are not compared": (1, repair_rules, "choose_repair", lambda *_, **__: repair_rules.Repair.NONE),
    "a standby need not catch up": (47, Model, "take_barrier", lambda _: 0),
    "a token survives a reboot": (37, Model, "new_token", lambda _, node: node.token),
}
"""The seed at which the search for a loss begins, which only saves time, and the mutation."""


@pytest.mark.parametrize("control", CONTROLS)
def test_each_rule_is_needed(control, monkeypatch):
    first_seed, *mutation = CONTROLS[control]
    Model(first_seed, Mode.SYNC).run(STEPS)
    monkeypatch.setattr(*mutation)
    with pytest.raises(LostCommit):
        run_until_loss(Mode.SYNC, first_seed)


MANUAL_CONTROLS = {
    "the record is trusted": (61, promotion_rules, "after_unsupervised_run", lambda record, *_: record),
    "only positions are compared": (1, promotion_rules, "_conflicts", lambda *_: ()),
    "a restarted primary needs no confirmation": (14, sync_rules, "is_confirmed", lambda *_: True),
    "a token survives maintenance": (54, AdministeredModel, "has_lost_connection", lambda *_: False),
}


@pytest.mark.parametrize("control", MANUAL_CONTROLS)
def test_each_rule_about_manual_work_is_needed(control, monkeypatch):
    first_seed, *mutation = MANUAL_CONTROLS[control]
    AdministeredModel(first_seed, Mode.SYNC).run(STEPS)
    monkeypatch.setattr(*mutation)
    with pytest.raises(LostCommit):
        run_until_loss(Mode.SYNC, first_seed, AdministeredModel)
