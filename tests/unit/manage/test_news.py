"""Notifications are derived from CIB changes without rereading the status."""

from __future__ import annotations

import pytest

from cib.document import Document
from cib.patchset import diff
from manage.state.status.cib_patch_events import News
from manage.state.status.recent_events import LASTS_S, RecentEvents
from tests.unit.console.clusters import SICK, WELL

WEB = '<primitive id="web" class="ocf" provider="heartbeat" type="Dummy"'
JOB = '<primitive id="job" class="ocf" provider="heartbeat" type="Dummy"/>'
BY_BOB = '<cib update-user="bob" update-client="crm" '


def patch_to(document: str) -> tuple[bytes, Document]:
    """What leads from the cluster that is well to another one, and that."""
    after = Document.from_bytes(document.encode())
    return diff(Document.from_bytes(WELL.encode()), after).to_xml(), after


def told(document: str) -> list[News]:
    recent = RecentEvents()
    patch, recent.names = patch_to(document)
    recent.record_patch(patch, 7)
    return recent.since(0)


def with_attribute(name: str, value: str) -> str:
    """Bob gives the web server a meta attribute."""
    inside = f'<meta_attributes id="web-m"><nvpair id="web-m-{name}" name="{name}" value="{value}"/></meta_attributes>'
    return WELL.replace("<cib ", BY_BOB).replace(f"{WEB}/>", f"{WEB}>{inside}</primitive>")


def test_failure_is_reported_once_with_the_agent_message() -> None:
    first, second = told(SICK)
    assert first.text == "start of web failed on n1: can't mount /dev/vg/web: no such device"
    assert (first.level, first.resource, first.node, first.at, second.node) == ("wrong", "web", "n1", 7, "n2")


@pytest.mark.parametrize(
    ("document", "text"),
    [
        (with_attribute("target-role", "Stopped"), "requested the stop of web"),
        (with_attribute("target-role", "Started"), "requested the start of web"),
        (with_attribute("is-managed", "false"), "suspended the management of web"),
        (with_attribute("priority", "5"), "changed resource web"),
        (
            WELL.replace("<cib ", BY_BOB).replace(
                "<constraints>", '<constraints><rsc_location id="l9" rsc="web" node="n1" score="5"/>'
            ),
            "created constraint l9",
        ),
        (WELL.replace("<cib ", BY_BOB).replace(JOB, ""), "deleted resource job"),
        (
            WELL.replace("<cib ", BY_BOB).replace(
                '<node id="2" uname="n2"/>',
                '<node id="2" uname="n2"><instance_attributes id="nodes-2">'
                '<nvpair id="nodes-2-standby" name="standby" value="on"/></instance_attributes></node>',
            ),
            "put n2 in standby",
        ),
        (
            WELL.replace("<cib ", BY_BOB).replace(
                "<constraints>",
                '<constraints><rsc_location id="cli-ban-web-on-n1" rsc="web" node="n1" score="-INFINITY"/>',
            ),
            "added a move or ban constraint for web",
        ),
    ],
)
def test_user_change_is_reported_with_the_user_name(document: str, text: str) -> None:
    assert [(each.user, each.text) for each in told(document)] == [("bob", text)]


def test_internal_writes_cause_no_notification() -> None:
    assert told(with_attribute("priority", "5").replace('"crm"', '"crmd"')) == []


def test_lost_node_is_distinguished_from_a_clean_shutdown() -> None:
    lost = WELL.replace('uname="n2" in_ccm="true"', 'uname="n2" in_ccm="false"')
    assert [(each.text, each.level) for each in told(lost)] == [("n2 is lost", "wrong")]
    left = WELL.replace('uname="n2" in_ccm="true" crmd="online" join="member" expected="member"',
                        'uname="n2" in_ccm="0" crmd="online" join="member" expected="down"')  # fmt: skip
    assert [(each.text, each.level) for each in told(left)] == [("n2 has left", "risk")]


def test_notifications_resume_from_a_cursor_and_expire() -> None:
    recent = RecentEvents()
    patch, recent.names = patch_to(SICK)
    recent.record_patch(patch, 7)
    seen = recent.count
    recent.record_patch(patch, 8)
    recent.record_patch(b"<diff", 9)
    assert [each.at for each in recent.since(seen)] == [8, 8]
    assert [each.at for each in recent.latest(8)] == [8, 8, 7, 7]
    assert recent.latest(8 + LASTS_S) == ()
