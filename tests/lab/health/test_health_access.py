"""Unprivileged users get the background health check, unless ACLs hide a part of the configuration from them."""

import json

import pytest

from lab.namespaces.lab import Lab, available
from tests.lab.conftest import KEYS, ha_cf
from tests.lab.people import add_people, run_as

pytestmark = [pytest.mark.lab, pytest.mark.timeout(600)]

ACLS = """<acls><acl_role id="most"><acl_permission id="all" kind="read" xpath="/cib"/>
<acl_permission id="hidden" kind="deny" xpath="//acls"/></acl_role>
<acl_target id="operator1"><role id="most"/></acl_target></acls>"""


@pytest.mark.long(seconds=25, watches=("manage/health/runner.py", "crmd/health_report.py", "crmd/serving/api.py"))
def test_acls_apply_to_the_background_result() -> None:
    if reason := available():
        pytest.skip(f"the lab cannot run here: {reason}")
    with Lab.create(["node1"]) as lab:
        lab.write_cluster_files(ha_cf(["node1"], initdead=30).replace("deadtime 1", "deadtime 10"), KEYS)
        lab.boot()
        node = lab["node1"]
        add_people(node, ["operator1"], [])
        lab.start()
        node.run(["crm", "cluster", "wait_for_startup", "200"])

        def surroundings() -> dict:
            checks = json.loads(run_as(node, "operator1", "crm cluster health --json").stdout)["checks"]
            return next(each for each in checks if each["name"] == "surroundings")

        lab.wait_for("the user gets a background result", lambda: surroundings()["checked_at"] > 0, 200)
        node.run(["cibadmin", "-M", "-c", "-o", "acls", "-X", ACLS])
        node.run(["crm_attribute", "--name", "enable-acl", "--update", "true"])
        assert surroundings() == {"name": "surroundings", "result": "not-run", "checked_at": 0}
