"""Inject random faults into a real cluster and check that it recovers.

The test prints its seed. Set PACEKEEPER_CHAOS_SEED to repeat a run, and PACEKEEPER_CHAOS_ROUNDS for a longer one.
"""

import os
import random
import sys
import time

import pytest

from lab.namespaces.chaos import Chaos
from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S, LabError
from lab.namespaces.recovery_checks import NotSettled, RecoveryChecker
from tests.lab.conftest import RESOURCES, ClusterMaker
from tests.seeds import first_seed

pytestmark = pytest.mark.lab
LONG = pytest.mark.long(seconds=35, watches=("crmd/dc/", "crmd/member/", "heartbeat/", "stonith/"))

ROUNDS = int(os.environ.get("PACEKEEPER_CHAOS_ROUNDS", "1"))


@pytest.mark.timeout(0)
@pytest.mark.parametrize(
    ("count", "fencing"),
    [(2, True), pytest.param(3, True, marks=LONG), pytest.param(2, False, marks=LONG)],
    ids=["two-fenced", "three-fenced", "two-unfenced"],
)
@pytest.mark.both_engines(seconds=35)
def test_cluster_converges_after_random_faults(make_cluster: ClusterMaker, count: int, fencing: bool) -> None:
    seed = int(os.environ.get("PACEKEEPER_CHAOS_SEED", "0")) or first_seed("the chaos")
    cluster = make_cluster(count, fencing=fencing)
    chaos = Chaos(cluster.lab, random.Random(seed), RESOURCES, fencing=fencing)
    judge = RecoveryChecker(cluster.lab, RESOURCES, chaos.start_missing)
    sys.stdout.write(f"seed {seed}, {count} nodes, fencing {'on' if fencing else 'off'}\n")
    try:
        for _ in range(ROUNDS):
            chaos.inject_faults(faults=7)
            chaos.repair_all()
            settle(cluster.lab, chaos, judge)
            if count > 2 or not fencing:
                # Two nodes that lost each other decide by fencing: the loser may have acknowledged a change.
                judge.check_options(chaos.acknowledged)
    except (LabError, NotSettled) as error:
        keep_logs(cluster.lab, seed)
        raise AssertionError("\n".join([f"seed {seed}: {error}", *chaos.history])) from error


def settle(lab: Lab, chaos: Chaos, judge: RecoveryChecker) -> None:
    """Everything that must hold. Failures are forgotten once, as by an operator: they may ban a resource."""
    took = judge.await_cluster(HANGS_S)
    chaos.put_online()
    next(iter(lab.nodes.values())).run(["crm_resource", "--cleanup"], check=False)
    took += judge.await_resources(HANGS_S)
    judge.check_quiet()
    judge.check_logs()
    judge.check_journal()
    sys.stdout.write(f"settled after {took:.1f} s\n")


def keep_logs(lab: Lab, seed: int) -> None:
    """The lab's directory is removed with it; PACEKEEPER_CHAOS_LOGS names where to keep what the nodes said."""
    target = os.environ.get("PACEKEEPER_CHAOS_LOGS")
    if not target:
        return
    directory = f"{target}/{seed}-{int(time.time())}"
    os.makedirs(directory, exist_ok=True)
    for name, node in lab.nodes.items():
        log = node.file("/var/log/ha-log")
        if log.exists():
            with open(f"{directory}/{name}.log", "w") as stream:
                stream.write(log.read_text(errors="replace"))
    with open(f"{directory}/journal", "w") as stream:
        stream.write(lab.journal.read_text())
