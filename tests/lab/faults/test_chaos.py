"""Inject random faults into a real cluster and check that it recovers.

The test prints its seed. Set PACEKEEPER_CHAOS_SEED to repeat a run, and PACEKEEPER_CHAOS_ROUNDS for a longer one.
"""

import os
import random
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S, LabError
from lab.testbed.chaos import Chaos
from lab.testbed.fault_scheduling import GONE
from lab.testbed.machine_faults import COPY_FAULTS, MACHINE_FAULTS
from lab.testbed.recovery_checks import NotSettled, RecoveryChecker
from tests.lab.conftest import RESOURCES, ClusterMaker
from tests.seeds import first_seed

pytestmark = pytest.mark.lab
LONG = pytest.mark.long(seconds=50, watches=("crmd/dc/", "crmd/member/", "heartbeat/", "stonith/"))

ROUNDS = int(os.environ.get("PACEKEEPER_CHAOS_ROUNDS", "1"))


@pytest.mark.timeout(0)
@pytest.mark.parametrize(
    ("count", "fencing"),
    [(2, True), pytest.param(3, True, marks=LONG), pytest.param(2, False, marks=LONG)],
    ids=["two-fenced", "three-fenced", "two-unfenced"],
)
@pytest.mark.both_engines(seconds=50)
@pytest.mark.bulk
def test_cluster_converges_after_random_faults(make_cluster: ClusterMaker, count: int, fencing: bool) -> None:
    with chaos_cluster(make_cluster, count, fencing) as (lab, chaos, judge):
        for _ in range(ROUNDS):
            chaos.inject_faults(faults=7)
            chaos.repair_all()
            settle(lab, chaos, judge)
            if count > 2 or not fencing:
                # Two nodes that lost each other decide by fencing: the loser may have acknowledged a change.
                judge.check_options(chaos.acknowledged)


@pytest.mark.timeout(0)
@pytest.mark.long(seconds=200, watches=("heartbeat/network/", "heartbeat/daemon/", "cib/disk/"))
@pytest.mark.both_engines
def test_cluster_converges_after_each_interface_and_disk_fault(make_cluster: ClusterMaker) -> None:
    with chaos_cluster(make_cluster, 3, fencing=True) as (lab, chaos, judge):
        chaos.machines.take_snapshots()
        for kind in MACHINE_FAULTS * ROUNDS:
            if kind == "booted_clone" and lab.engine == "corosync":
                continue  # Corosync does not start on a machine with another address.
            assert chaos.inject(kind)
            if kind not in COPY_FAULTS:
                with suppress(*GONE):
                    chaos.inject("write_configuration")
                chaos.inject_faults(faults=1)
                chaos.wait_for_repairs()
            chaos.repair_all()
            settle(lab, chaos, judge)
            judge.check_options(chaos.acknowledged)


@contextmanager
def chaos_cluster(
    make_cluster: ClusterMaker, count: int, fencing: bool
) -> Iterator[tuple[Lab, Chaos, RecoveryChecker]]:
    """Yield a running cluster. A failure is reported with the seed and the history of faults."""
    seed = int(os.environ.get("PACEKEEPER_CHAOS_SEED", "0")) or first_seed("the chaos")
    lab = make_cluster(count, fencing=fencing, start=False).lab
    chaos = Chaos(lab, random.Random(seed), RESOURCES, fencing=fencing)
    judge = RecoveryChecker(lab, RESOURCES, chaos.start_missing)
    sys.stdout.write(f"seed {seed}, {count} nodes, fencing {'on' if fencing else 'off'}\n")
    lab.start()
    try:
        judge.await_resources(HANGS_S)
        yield lab, chaos, judge
    except (LabError, NotSettled) as error:
        keep_logs(lab, seed)
        raise AssertionError("\n".join([f"seed {seed}: {error}", *chaos.history])) from error
    chaos.machines.export_state()  # for the check of scheduler inputs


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
