"""A campaign resumes after an interruption, and counts only faults that took effect."""

import subprocess
import sys
from collections import Counter

import pytest

from lab.simulator.scenario import COMBINED, LINEARIZABILITY_SEEDS, Fault, make
from lab.simulator.world import World
from tests.drivers.simulator import campaign
from tests.drivers.simulator.combined import features
from tests.drivers.simulator.fault_counter import FaultCounter
from tests.drivers.simulator.fault_storm import StormCluster
from tests.drivers.simulator.runner import SeedResult

pytestmark = pytest.mark.simulation


def test_a_campaign_resumes_counts_by_version_and_retries_failures_on_new_code(tmp_path, monkeypatch, capsys):
    ran = []

    def run(code, commit, faults):
        def run_many(seeds, jobs, seconds):
            ran.extend(map(COMBINED.index, seeds))
            reached = Counter({"faults": 15, "hits": 10})
            return [
                SeedResult(s, "invariant single-active" * (s == COMBINED[3] and code == "old"), "", 0, reached)
                for s in seeds
            ]

        monkeypatch.setattr(campaign, "run_many", run_many)
        monkeypatch.setattr(campaign, "code_digest", lambda root: code)
        monkeypatch.setattr(campaign, "_commit", lambda: commit)
        monkeypatch.setattr("sys.argv", ["campaign", "--jobs=1", f"--faults={faults}", f"--file={tmp_path}/sums"])
        capsys.readouterr()
        return campaign.main()

    monkeypatch.setattr(campaign, "BATCH", 2)
    assert [run("old", "a", 20), run("old", "b", 30), run("old", "c", 30), run("new", "d", 20)] == [0, 1, 1, 0]
    assert ran == [0, 1, 2, 3, 3, 4]
    assert campaign.read(tmp_path / "sums").versions == [
        campaign.Version("a", 4, 30, [COMBINED[3]], "old"),
        campaign.Version("d", 2, 20, [], "new"),
    ]
    report = [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()]
    assert "stack=corosync migration=yes 20" in report
    assert "remote=yes migration=yes 10" in report
    assert "stack=heartbeat migration=yes not reached" in report


def test_only_simulated_code_changes_the_version(tmp_path):
    def changes(name):
        before = campaign.code_digest(tmp_path)
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("x")
        return campaign.code_digest(tmp_path) != before

    assert all(map(changes, ("crmd/dc/a.py", "lab/simulator/promises/a.py")))
    assert not any(map(changes, ("docs/a.md", "tests/test_a.py", "manage/a.py")))


def test_the_version_covers_every_module_that_the_simulator_imports():
    program = "import sys, tests.drivers.simulator.runner; print(*sys.modules)"
    modules = subprocess.check_output([sys.executable, "-c", program], cwd=campaign.ROOT, text=True).split()
    files = [path for name in modules if (campaign.ROOT / (path := name.replace(".", "/") + ".py")).exists()]
    assert "crmd/controller.py" in files
    assert [path for path in files if not path.startswith(campaign.PACKAGES)] == []


def test_the_first_seeds_draw_every_pair_of_features():
    assert {pair for seed in COMBINED[:150] for pair in features.pairs(features.draw(seed))} == set(features.ALL_PAIRS)


def test_a_fault_without_effect_is_not_counted():
    world = World(LINEARIZABILITY_SEEDS[1])
    cluster = StormCluster(world, make(world.seed))
    hits = FaultCounter(cluster)

    def count(kind):
        hits.inject(Fault(world.now, kind, 1))
        hits.poll()
        return world.reached["hits"]

    assert [count(kind) for kind in ("power_cut", "kill_crmd", "resource_crash", "stop_fails", "isolate")] == [0] * 5
    for machine in cluster.machines.values():
        machine.power_on()
    world.run(1_000)
    hits.poll()
    assert world.reached["hits"] == world.reached["hit isolate"] == 1
    assert [count("kill_lrmd"), count("kill_lrmd")] == [2, 2]
