"""A campaign goes on where it was ended, and counts only faults that hit something."""

from collections import Counter

import pytest

from lab.simulator import campaign
from lab.simulator.runner import SeedResult
from lab.simulator.scenario import OF_STORMS, Fault, make
from lab.simulator.storm import Hits, StormCluster
from lab.simulator.world import World

pytestmark = pytest.mark.simulation


def test_it_goes_on_with_the_next_seed_and_sums_up_over_versions(tmp_path, monkeypatch, capsys):
    ran = []

    def run_many(seeds, jobs, seconds):
        ran.extend(seeds)
        reached = Counter({"faults": 15, "hits": 10, "lost datagram Accept": 1})
        return [SeedResult(seed, "promise 1" * (seed == OF_STORMS[5]), "", 0, reached) for seed in seeds]

    def run(commit, faults):
        monkeypatch.setattr(campaign, "_commit", lambda: commit)
        monkeypatch.setattr("sys.argv", ["campaign", "--jobs=1", f"--faults={faults}", f"--file={tmp_path}/sums"])
        return campaign.main()

    monkeypatch.setattr(campaign, "run_many", run_many)
    monkeypatch.setattr(campaign, "BATCH", 4)
    assert (run("one", 40), run("two", 70), run("three", 70)) == (0, 1, 0)
    assert ran == list(OF_STORMS[:8])
    assert campaign.read(tmp_path / "sums") == campaign.Campaign(
        [campaign.Version("one", 4, 40), campaign.Version("two", 4, 30, [OF_STORMS[5]])], {"lost datagram Accept": 7}
    )
    assert "in all 70 faults of 1000000, in 8 seeds" in capsys.readouterr().out


def test_a_fault_that_nothing_suffers_is_no_hit():
    world = World(OF_STORMS[1])
    cluster = StormCluster(world, make(world.seed))
    hits = Hits(cluster)

    def count(kind):
        hits.inject(Fault(world.now, kind, 1))
        hits.look()
        return world.reached["hits"]

    assert [count(kind) for kind in ("power_cut", "kill_crmd", "resource_crash", "stop_fails", "isolate")] == [0] * 5
    for machine in cluster.machines.values():
        machine.power_on()
    world.run(1_000)
    hits.look()
    assert world.reached["hits"] == world.reached["hit isolate"] == 1
    assert [count("kill_lrmd"), count("kill_lrmd")] == [2, 2]
