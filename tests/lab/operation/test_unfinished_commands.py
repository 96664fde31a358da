"""Killed commands, the marks of restricted operators, and the end of maintenance on real daemons."""

import pytest

from tests.lab.operation.test_apply import Deployment

OPERATOR = """\
property enable-acl=true
role ops read xpath:/cib write xpath://nvpair[@name=\\'target-role\\'] write location:service
acl_target daemon ops
"""


@pytest.mark.both_engines
@pytest.mark.long(
    seconds=40, watches=("manage/procedures/temporary_stops.py", "manage/resources/operations/resource_move.py")
)
def test_temporary_state_is_marked_and_removed(make_cluster):
    site = Deployment(make_cluster().lab)
    lab, node = site.lab, site.node
    site.file.write_text(site.text.replace("four", "five"))
    with site.fault("four.stop", "held"):
        process = node.spawn(["sh", "-c", f"echo $$ >/run/job; exec crm configure apply --stop-removed {site.file}"])
        lab.wait_for("the stop", lambda: "four stop-begin" in site.events())
        node.run(["sh", "-c", "kill -KILL $(cat /run/job)"])
        process.communicate()
    node.run(["crm_resource", "--wait"])
    assert "four was stopped by an unfinished" in node.run(["crm", "cluster", "health"], check=False).stdout
    report = site.apply(site.text + OPERATOR, "--wait")
    assert (report["result"], site.events()[-1]) == ("changed", "four start-end"), report["stderr"]

    for line in ("restart four", "start four", "restart four", "move service node2", "clear service -w"):
        node.run(["crm", "resource", *line.split()], env={"CIB_user": "daemon"})

    site.operator("maintenance on")
    site.operator("resource stop four")
    asked = node.run(["script", "-qec", "crm --no maintenance off", "/dev/null"], check=False)
    assert (asked.returncode, "the cluster will stop four" in asked.stdout) == (1, True), asked.stdout
    assert "maintenance-mode=true" in site.operator("configure show")
