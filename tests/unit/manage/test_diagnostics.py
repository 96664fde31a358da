"""Diagnostics report the actual cause and do not present an attempt as a success."""

import socket

import pytest

from cib.document import Document
from heartbeat.messages import unheard
from ipc.log.record import Note
from ipc.log.syslog import SystemLog
from ipc.text.fence_agent_errors import fence_agent_error
from manage.configuration.checks.verify import verify_cib
from manage.resources.agents.metadata import parse_metadata
from pengine.explain.ban_reasons import unmanaged_ancestor
from pengine.status.cluster import read_cluster
from pengine.unpack import unpack
from stonith.messages import DeviceAnswer
from stonith.unfenceable_nodes import devices_without_targets
from tests.unit.crmsh.samples import TWO_NODES

AT = "2026-03-01 10:00:00,123"


@pytest.mark.parametrize(
    ("output", "said"),
    [
        (f"{AT} ERROR: Connection refused\n\n{AT} ERROR: Please use '-h' for usage\n\n", "Connection refused"),
        (
            f"{AT} DEBUG: sent password\n{AT} ERROR: No route\n{AT} ERROR: No route\nFailed: no status",
            "No route; Failed: no status",
        ),
        ('Traceback (most recent call last):\n  File "x", line 1\nKeyError: 1\n', "KeyError: 1"),
        ("Please use '-h' for usage", "Please use '-h' for usage"),
        ("", ""),
        (
            "/usr/sbin/fence_ipmilan:5: DeprecationWarning: 'pipes' is deprecated\n  from pipes import quote\n"
            "2026-12-26 06:08:33,788 ERROR: Failed: Unable to obtain correct plug status or plug is not available\n",
            "Failed: Unable to obtain correct plug status or plug is not available"
            " (wrong user, password, address or plug?)",
        ),
    ],
)
def test_error_is_extracted_from_fence_agent_output(output, said):
    assert fence_agent_error(output) == said


def test_missed_heartbeats_name_both_nodes():
    assert unheard("n3", [("n3", "n1"), ("n3", "n2"), ("n4", "n5")]) == "n3 received no heartbeats from n1 and n2"
    assert unheard("n3", []) == ""


def test_device_is_reported_as_targetless_only_after_all_nodes_reply():
    answers = {"n1": [DeviceAnswer("fence-n1", "", True, "", 1)]}
    assert devices_without_targets(["n1", "n2"], answers) == []
    assert devices_without_targets(["n1", "n2"], {**answers, "n2": answers["n1"]}) == ["fence-n1"]


@pytest.mark.parametrize(
    ("inside", "is_costly"),
    [
        ('<actions><action name="monitor" timeout="60s"/><action name="start" timeout="5m"/></actions>', False),
        ('<actions><action name="monitor" timeout="2m"/></actions>', True),
        ('<special tag="monitor-cost">high</special>', True),
    ],
)
def test_an_agent_may_call_its_monitor_costly(inside, is_costly):
    assert parse_metadata(f"<resource-agent>{inside}</resource-agent>".encode()).has_costly_monitor == is_costly


def test_syslog_line_names_process_event_and_node(tmp_path):
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as journal:
        journal.bind(str(tmp_path / "log"))
        SystemLog("crmd", "daemon", str(tmp_path / "log")).send("n1", Note("warning", "peer.lost", "n2 is lost"))
        line = journal.recv(1000).decode()
    assert line.startswith("<28>crmd[")
    assert line.endswith("n2 is lost [peer.lost on=n1]")


def test_a_member_of_an_unmanaged_group_is_managed_again_with_its_group():
    meta = '<meta_attributes id="m"><nvpair id="m1" name="is-managed" value="false"/></meta_attributes>'
    data = TWO_NODES.replace('<group id="site">', f'<group id="site">{meta}')
    cluster = read_cluster(unpack(Document.from_bytes(data.encode())), 1767600200)
    assert unmanaged_ancestor(cluster.by_id["web"]) == "site"


def test_watchdog_fencing_needs_no_device():
    def codes(option):
        data = TWO_NODES.replace('name="stonith-enabled" value="false"', option)
        return {each.code for each in verify_cib(data.encode())}

    assert "fencing.none" in codes('name="stonith-enabled" value="true"')
    assert "fencing.none" not in codes('name="fencing-watchdog-timeout" value="-1"')
