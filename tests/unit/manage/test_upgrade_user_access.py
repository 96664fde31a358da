"""The upgrade check names the users who lose full access."""

import pytest

from manage.installation.upgrade_check import local_check
from tests.unit.cib.test_assigned_roles import with_role


@pytest.mark.parametrize(
    ("groups", "role", "is_named"),
    [(("haclient",), None, True), (("haclient",), "all", False), ((), "look", True), ((), None, False)],
)
def test_a_user_who_loses_full_access_is_named(monkeypatch, groups, role, is_named):
    monkeypatch.setattr(local_check, "_group_members", lambda: ["alice", "hacluster"] if groups else [])
    monkeypatch.setattr(local_check, "groups_of", lambda name: groups if name == "alice" else ())
    found = [each.summary for each in local_check.about_user_access(with_role(role).parsed())]
    assert found == (["with the installed version, alice has read-only access"] if is_named else [])
