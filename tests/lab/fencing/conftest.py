"""Fixtures of the fencing tests."""

import shutil
from contextlib import ExitStack

import pytest

from lab.namespaces import corosync
from lab.namespaces.lab import Lab, available
from tests.drivers.testbed import bmcs
from tests.lab.fencing.ipmi_cluster import Cluster, check_journal


@pytest.fixture
def ipmi_cluster(lab_engine, request):
    """Return a factory of running clusters. `parameters` apply to each device, and the node `released` runs 1.2."""
    if reason := available() or bmcs.missing() or (lab_engine == "corosync" and corosync.missing()):
        pytest.skip(reason)
    if not all(shutil.which(tool, path="/usr/sbin:/usr/bin") for tool in ("fence_ipmilan", "ipmitool", "snmpset")):
        pytest.skip("needs Debian's fence-agents, ipmitool and snmp")
    with ExitStack() as stack:

        def make(count=2, *, deadtime_s=3, parameters="", released=""):
            lab = stack.enter_context(Lab.create([f"node{number + 1}" for number in range(count)]))
            stack.callback(check_journal, lab)
            if released:
                lab[released].commands = request.getfixturevalue("released_commands")
            devices = stack.enter_context(bmcs.simulated_bmcs(lab, boot_nodes=False))
            return Cluster(lab, devices, deadtime_s, parameters)

        yield make
