"""The events that trigger alerts, and the environment that alert agents receive."""

from datetime import datetime, timedelta, timezone
from itertools import pairwise

import pytest

from cib.document import Document
from cib.patchset import diff
from crmd.alerts.configuration import alerts
from crmd.alerts.environment import timestamp, variables
from crmd.alerts.event_detection import AlertWatch
from crmd.alerts.events import AlertEvent, fencing_event, node_event, resource_event
from crmd.events import CibPatched, ExecutorGone, FencingRecorded, FromExecutor, FromHeartbeat
from heartbeat.messages import NO_QUORUM, ClusterSettings, Member, View, ViewInstalled, ViewLost, Welcome
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from stonith.messages import FenceRecord, FencingState

NODES = '<nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes>'
AT = datetime(2026, 3, 1, 9, 5, 7, 42_500, timezone(timedelta(hours=1)))


def document(configured: str = "", status: str = "") -> Document:
    text = (
        f'<cib validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"><configuration><crm_config/>'
        f"{NODES}<resources/><constraints/><alerts>{configured}</alerts></configuration><status>{status}</status></cib>"
    )
    return Document.from_bytes(text.encode())


def pairs(kind: str, name: str, **values: str) -> str:
    inner = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in values.items())
    return f'<{kind} id="{name}">{inner}</{kind}>'.replace("timestamp_format", "timestamp-format")


def finished(
    action: str = "monitor", interval_ms: int = 0, expected: int = 0, rc: int = 0, call: int = 1,
    status: OperationStatus = OperationStatus.DONE, exec_ms: int = 12,
) -> Finished:  # fmt: skip
    operation = Operation(
        "vip", AgentName("ocf", "heartbeat", "IPaddr2"), action, interval_ms, 20_000, {},
        transition_key=f"3:7:{expected}:0123-uuid",
    )  # fmt: skip
    return Finished(1, call, operation, None, rc, status, "", "", 0, 100, exec_ms, 0)


def record(state: str, key: str = "k", completed: int = 0, reason: str = "") -> FenceRecord:
    return FenceRecord(key, "n2", "reboot", FencingState(state), "n1", "crmd", "n1", "power", 90, completed, reason)


def view(*members: tuple[str, int]) -> FromHeartbeat:
    joined = View(1, "n1", tuple(Member(*member) for member in members))
    return FromHeartbeat(ViewInstalled(joined, NO_QUORUM, (), (), 0))


def welcome(*members: tuple[str, int]) -> FromHeartbeat:
    found = View(1, "n1", tuple(Member(*member) for member in members)) if members else None
    return FromHeartbeat(Welcome("n1", 1, ("n1", "n2"), ClusterSettings(1000), found, NO_QUORUM, ()))


# who is told


def test_alert_runs_once_per_recipient_with_its_settings() -> None:
    told = alerts(
        document(
            f'<alert id="mail" path="/mail">{pairs("meta_attributes", "m", timeout="15s")}'
            f"{pairs('instance_attributes', 'i', debug='no', sender='x')}"
            f'<recipient id="r1" value="a@x"/>'
            f'<recipient id="r2" value="b@x">{pairs("meta_attributes", "m2", timestamp_format="%s")}'
            f'{pairs("instance_attributes", "i2", debug="yes")}</recipient></alert><alert id="log" path="/log"/>'
        )
    )
    assert [(each.id, each.recipient, each.timeout_ms, each.timestamp_format) for each in told] == [
        ("mail", "a@x", 15_000, "%H:%M:%S.%06N"), ("mail", "b@x", 15_000, "%s"), ("log", "", 30_000, "%H:%M:%S.%06N"),
    ]  # fmt: skip
    assert [each.variables for each in told] == [{"debug": "no", "sender": "x"}, {"debug": "yes", "sender": "x"}, {}]


def test_recipient_cannot_enable_a_disabled_alert() -> None:
    off, on = (pairs("meta_attributes", value, enabled=value) for value in ("false", "true"))
    told = alerts(
        document(
            f'<alert id="a" path="/a">{off}<recipient id="r1" value="1">{on}</recipient></alert>'
            f'<alert id="b" path="/b"><recipient id="r2" value="2">{off.replace("false", "no")}</recipient>'
            f'<recipient id="r3" value="3"/></alert>'
        )
    )
    assert [(each.id, each.recipient) for each in told] == [("b", "3")]


@pytest.mark.parametrize(
    ("select", "kinds"),
    [
        ("", "node fencing resource"),
        ("<select/>", "node fencing resource"),
        ("<select><select_nodes/><select_fencing/></select>", "node fencing"),
        ("<select><select_resources/></select>", "resource"),
        ("<select><select_attributes/></select>", "attribute other"),
        ('<select><select_attributes><attribute id="x" name="pingd"/></select_attributes></select>', "attribute"),
    ],
)
def test_alert_receives_only_selected_events(select: str, kinds: str) -> None:
    (alert,) = alerts(document(f'<alert id="a" path="/a">{select}</alert>'))
    events = {
        kind: AlertEvent(kind, {"attribute_name": "pingd"}) for kind in ("node", "fencing", "resource", "attribute")
    }
    events["other"] = AlertEvent("attribute", {"attribute_name": "other"})
    assert " ".join(name for name, event in events.items() if alert.wants(event)) == kinds


# what it finds


def test_agent_receives_pacemaker_variables_and_its_attributes() -> None:
    debug = pairs("instance_attributes", "i", debug="yes")
    (alert,) = alerts(document(f'<alert id="a" path="/a">{debug}<recipient id="r" value="x"/></alert>'))
    found = variables(alert, node_event("n2", "2", "lost"), 7, AT)
    assert found["debug"] == "yes"
    assert {name.removeprefix("CRM_alert_"): found[name] for name in found if name.startswith("CRM_alert_")} == {
        "kind": "node", "version": found["CRM_notify_version"], "recipient": "x", "node_sequence": "7",
        "timestamp": "09:05:07.042500", "timestamp_epoch": "1772352307", "timestamp_usec": "042500",
        "node": "n2", "nodeid": "2", "desc": "lost",
    }  # fmt: skip
    assert {name for name in found if name.startswith("CRM_notify_")} == {
        name.replace("alert", "notify") for name in found if name.startswith("CRM_alert_")
    }


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("%Y-%m-%d,%H:%M:%S.%01N", "2026-03-01,09:05:07.0"), ("%S.%3N", "07.042"), ("%N", "042500"),
        ("%9N", "042500"), ("%%N %z", "%N +0100"), ("", ""), ("%", "%"),
    ],
)  # fmt: skip
def test_timestamp_format_matches_the_date_command(pattern: str, text: str) -> None:
    assert timestamp(pattern, AT) == text


# what is told


def test_resource_alert_includes_the_result() -> None:
    event = resource_event("n1", finished("start", rc=1))
    assert event is not None
    assert event.values == {
        "node": "n1", "rsc": "vip", "task": "start", "interval": "0", "target_rc": "0", "status": "0", "rc": "1",
        "exec_time": "12", "desc": "error",
    }  # fmt: skip
    late = resource_event("n1", finished(interval_ms=10_000, rc=1, status=OperationStatus.TIMEOUT, exec_ms=0))
    assert late is not None
    assert (late.values["status"], late.values["desc"], late.values["exec_time"]) == ("2", "Timed Out", "20000")


def test_probe_alerts_only_on_an_unexpected_result() -> None:
    assert resource_event("n1", finished(expected=7, rc=7)) is None
    assert resource_event("n1", finished(expected=7, rc=0)) is not None
    assert resource_event("n1", finished("meta-data")) is None


def test_fencing_alert_has_a_description() -> None:
    assert fencing_event(record("success")).values == {
        "node": "n2", "task": "reboot", "rc": "0",
        "desc": "Operation reboot of n2 by n1 for crmd@n1: OK (ref=k)",
    }  # fmt: skip
    failed = fencing_event(record("failed", reason="no answer")).values
    assert (failed["rc"], "Error (no answer)" in failed["desc"]) == ("-201", True)


class Node:
    """What is told on n1."""

    def __init__(self) -> None:
        self.watch = AlertWatch("n1")
        self.now = 100
        self.document = document()

    def see(self, event: object = None, *effects: object, attributes: bool = False) -> list[str]:
        told = self.watch.detect(event or ExecutorGone(), effects, self.document, self.now, attributes=attributes)
        return [
            " ".join(each.values.get(name, "") for name in ("node", "desc", "attribute_value")).strip() for each in told
        ]


def test_node_alerts_are_sent_only_for_joins_and_departures() -> None:
    node = Node()
    assert node.see(view(("n1", 1), ("n2", 1))) == []
    assert node.see(view(("n1", 1))) == ["n2 lost"]
    assert node.see(FromHeartbeat(ViewLost("paused"))) == []
    assert node.see(view(("n1", 1), ("n2", 2))) == ["n2 member"]
    assert node.see(view(("n1", 1), ("n2", 3))) == ["n2 lost", "n2 member"], "it was restarted meanwhile"


def test_restarted_controller_alerts_on_the_first_membership_change() -> None:
    node = Node()
    assert node.see(welcome(("n1", 1), ("n2", 1))) == []
    assert node.see(view(("n1", 1))) == ["n2 lost"]


def test_initial_membership_triggers_no_alert() -> None:
    node = Node()
    assert node.see(welcome()) == []
    assert node.see(None, FencingRecorded(record("success", completed=101))) == []
    assert node.see(view(("n1", 1), ("n2", 1))) == []


def test_duplicate_result_alerts_once() -> None:
    node, failed = Node(), finished(interval_ms=10_000, rc=7)
    assert node.see(FromExecutor(failed)) == ["n1 not running"]
    assert node.see(FromExecutor(failed)) == []
    assert node.see(FromExecutor(finished(interval_ms=10_000, rc=0))) == ["n1 ok"]


def test_fencing_alerts_once_and_not_on_nodes_that_join_later() -> None:
    node = Node()
    node.see(view(("n1", 1)))
    assert node.see(None, FencingRecorded(record("success", "old", completed=99))) == []
    assert node.see(None, FencingRecorded(record("pending"))) == []
    assert len(node.see(None, FencingRecorded(record("success", completed=99)))) == 1, "clocks differ"
    assert len(node.see(None, FencingRecorded(record("success", "by a person", completed=101)))) == 1


def test_restarted_controller_alerts_on_fencing_that_completes_later() -> None:
    node = Node()
    node.see(welcome(("n1", 1)))
    assert node.see(None, FencingRecorded(record("success", "old", completed=99))) == []
    assert len(node.see(None, FencingRecorded(record("success", "by a person", completed=101)))) == 1


def test_attribute_alert_is_sent_by_the_writing_node() -> None:
    block = (
        '<node_state id="2" uname="n2"><transient_attributes id="2"><instance_attributes id="status-2">{}'
        "</instance_attributes></transient_attributes></node_state>"
    )
    pair = '<nvpair id="status-2-pingd" name="pingd" value="{}"/>'
    states = [document(status=block.format(each)) for each in ("", pair.format(1), pair.format(2), "")]
    node, told = Node(), []
    for before, after in pairwise(states):
        node.document = after
        patched = CibPatched(diff(before, after), (0, 1, 0))
        assert node.see(None, patched) == []
        told += node.see(None, patched, attributes=True)
    assert told == ["n2  1", "n2  2", "n2"]
