"""Test the commands, alerts and incident reports for a remote node."""

import pytest

from tests.lab.remote_nodes.test_remote_nodes import WAIT_S, make_site

__all__ = ["make_site"]
pytestmark = pytest.mark.lab

ALERT = """#!/bin/sh
echo "$CRM_alert_kind $CRM_alert_node $CRM_alert_rsc $CRM_alert_task $CRM_alert_desc" >>/run/told/all
"""


@pytest.mark.long(
    seconds=35, watches=("crmd/alerts/", "crmd/incidents/", "crmsh/levels/operation/node.py", "crmsh/shell/report")
)
def test_remote_node_is_managed_and_reported_like_a_member(make_site):
    site = make_site(2)
    holder = site.lab["node2"]
    for name in site.members:
        site.lab[name].run(["sh", "-ec", "mkdir -m 777 /run/told; cat >/run/alert; chmod 755 /run/alert"], stdin=ALERT)
    site.configure("alert told /run/alert")

    def is_told(line: str) -> bool:
        return line in " ".join(holder.run(["cat", "/run/told/all"], check=False).stdout.split())

    assert "db7(db7): remote\n" in site.here("crm node show")
    assert site.here("crm_node -l").splitlines() == ["1 node1 member", "2 node2 member"]
    assert "db7" in site.here("crm cluster fence-test")
    site.here("crm cluster health")
    site.here("! crm_attribute -N db8 -n rack -v 4")
    site.here("crm node utilization db7 set cpu 2; crm node standby db7")
    site.placed(web=tuple(site.members))
    site.here("crm node online db7")
    site.placed(web="db7")
    site.lab.wait_for("the start there is told", lambda: is_told("resource db7 web start ok"), WAIT_S)
    assert "ha-log.txt" in site.there("crm report -S -d /run/report; ls /run/report/db7").stdout

    site.here("crm resource meta db7 set migration-threshold 1; crm resource param db7 set reconnect_interval 600")
    site.placed(web="db7")
    site.machine.node.unplug()
    site.placed(web=tuple(site.members))
    site.lab.wait_for("the loss is told", lambda: is_told("node db7 lost"), WAIT_S)
    site.lab.wait_for("an incident", lambda: " db7 fenced" in site.here("crm history incidents"), WAIT_S)
    assert " db7 lost (" in site.here("crm history incidents")
    assert "remote node db7 is offline: it was fenced" in site.here("crm cluster health || true")
