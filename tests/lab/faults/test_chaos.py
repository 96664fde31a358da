"""Inject random faults into a real cluster and check that it recovers.

The test prints its seed. Set PACEKEEPER_CHAOS_SEED to repeat a run, and PACEKEEPER_CHAOS_ROUNDS for a longer one.
"""

import os
import random
import sys
import time
from contextlib import suppress
from functools import partial
from pathlib import Path

import pytest

from lab.namespaces.lab import Lab
from lab.namespaces.node import HANGS_S
from tests.drivers.testbed.chaos import Chaos
from tests.drivers.testbed.fault_loop import Round, run_rounds, save_logs
from tests.drivers.testbed.fault_scheduling import GONE
from tests.drivers.testbed.machine_faults import COPY_FAULTS, MACHINE_FAULTS
from tests.drivers.testbed.recovery_checks import RecoveryChecker
from tests.lab.conftest import RESOURCES, ClusterMaker
from tests.seeds import first_seed

pytestmark = pytest.mark.lab
LONG = pytest.mark.long(seconds=50, watches=("crmd/dc/", "crmd/member/", "heartbeat/", "stonith/"))

RANDOM = "random faults"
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
    run_chaos(make_cluster(count, fencing=fencing, start=False).lab, [RANDOM] * ROUNDS, fencing=fencing)


@pytest.mark.timeout(0)
@pytest.mark.long(seconds=200, watches=("heartbeat/network/", "heartbeat/daemon/", "cib/disk/"))
@pytest.mark.both_engines
def test_cluster_converges_after_each_interface_and_disk_fault(make_cluster: ClusterMaker) -> None:
    lab = make_cluster(3, fencing=True, start=False).lab
    # Corosync does not start on a machine with another address.
    kinds = [kind for kind in MACHINE_FAULTS if (kind, lab.engine) != ("booted_clone", "corosync")]
    run_chaos(lab, kinds * ROUNDS, fencing=True)


def run_chaos(lab: Lab, kinds: list[str], *, fencing: bool) -> None:
    """Start the cluster and run a round of each kind. A failure is reported with the seed and the history of faults."""
    seed = int(os.environ.get("PACEKEEPER_CHAOS_SEED", "0")) or first_seed("the chaos")
    chaos = Chaos(lab, random.Random(seed), RESOURCES, fencing=fencing)
    checker = RecoveryChecker(lab, RESOURCES, chaos.start_missing)
    sys.stdout.write(f"seed {seed}, {len(lab.nodes)} nodes, fencing {'on' if fencing else 'off'}\n")
    lab.start()
    checker.await_resources(HANGS_S)
    if RANDOM not in kinds:
        chaos.machines.take_snapshots()
    recovery = partial(recover, lab, chaos, checker, fencing)
    rounds = [Round(number, kind, partial(inject, chaos, kind), recovery) for number, kind in enumerate(kinds, 1)]
    for result in run_rounds(lab, rounds):
        sys.stdout.write(f"{result.cause}: settled after {result.rest_s:.1f} s\n")
        if result.failures and (target := os.environ.get("PACEKEEPER_CHAOS_LOGS")):
            save_logs(lab, Path(target, f"{seed}-{int(time.time())}"))
        assert not result.failures, "\n".join([f"seed {seed}:", *result.failures, *chaos.history])
    chaos.machines.export_state()  # for the check of scheduler inputs


def inject(chaos: Chaos, kind: str) -> None:
    if kind == RANDOM:
        chaos.inject_faults(faults=7)
    else:
        assert chaos.inject(kind)
        if kind not in COPY_FAULTS:
            with suppress(*GONE):
                chaos.inject("write_configuration")
            chaos.inject_faults(faults=1)
            chaos.wait_for_repairs()
    chaos.repair_all()


def recover(lab: Lab, chaos: Chaos, checker: RecoveryChecker, fencing: bool) -> None:
    """Run all recovery checks. Failures are cleaned up once, as by an operator, because they may ban a resource."""
    checker.await_cluster(HANGS_S)
    chaos.put_online()
    next(iter(lab.nodes.values())).run(["crm_resource", "--cleanup"], check=False)
    checker.await_resources(HANGS_S)
    checker.check_quiet()
    checker.check_logs()
    checker.check_journal()
    if len(lab.nodes) > 2 or not fencing:
        # Two nodes that lost each other decide by fencing: the loser may have acknowledged a change.
        checker.check_options(chaos.acknowledged)
