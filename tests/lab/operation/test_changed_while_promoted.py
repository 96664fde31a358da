"""A restart after a parameter change completes, although the demote changes a score and aborts the transition."""

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import KEYS, TestCluster, cib, ha_cf

pytestmark = pytest.mark.lab


@pytest.mark.long(seconds=15, watches=("lrmd/start_parameters.py", "pengine/transition/configuration_changes.py"))
def test_a_promoted_resource_is_restarted_with_its_new_parameters():
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1"]) as lab:
        lab.write_cluster_files(ha_cf(["node1"]), KEYS)
        lab.write_cib(cib(lab, fencing=False, first="node1"))
        cluster, node = TestCluster(lab, ["node1"]), lab["node1"]
        lab.boot()
        lab.start()
        cluster.wait_running(on="node1")
        lines = "primitive st ocf:pacemaker:Stateful state=/run/one\nclone both st meta promotable=true\n"
        node.run(["crm", "-F", "-w", "configure", "load", "update", "-"], stdin=lines)

        def promoted(path):
            role = node.run(["cat", path], check=False).stdout.strip().lower()
            return role in ("promoted", "master")

        lab.wait_for("it is promoted", lambda: promoted("/run/one"))

        node.run(["crm", "-w", "resource", "param", "st", "set", "state", "/run/two"])

        lab.wait_for("the new one is promoted", lambda: promoted("/run/two"))
        assert node.run(["test", "-e", "/run/one"], check=False).returncode
        assert "Failed" not in node.run(["crm_mon", "-1"]).stdout
        cluster.close()
