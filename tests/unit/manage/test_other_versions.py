"""Health names the remote nodes and the arbiter that run another version than the members."""

from manage.installation.upgrade_check.other_versions import about_other_versions
from tests.unit.manage.test_member_consistency import ONE, TWO, now


def reported(members, **remote_versions):
    return [each.text for each in about_other_versions(members, remote_versions)]


def test_each_machine_with_another_version_is_named_once():
    members = [now(each, arbiter_version={"third": ""}) for each in (ONE, TWO)]
    assert reported(members, r1="1", r2="2") == [
        "r2 runs version 2, but the members run version 1",
        "the arbiter third runs an unknown version, but the members run version 1",
    ]


def test_nothing_is_reported_for_equal_versions_or_while_the_members_differ():
    assert reported([now(ONE, arbiter_version={"third": "1"}), TWO], r1="1") == []
    assert reported([ONE, now(TWO, version="2")], r1="") == []
