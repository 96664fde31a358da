"""Predefined roles and limited accounts restrict users even if enable-acl is false."""

import asyncio

import pytest

from cib.access.acls import Subject, may_change_status, may_write_something
from cib.document import Document
from cib.errors import AccessDeniedError
from cib.operations import apply_requests, read
from cib.requests import Request
from crmd.serving import listener
from manage.access.acl_roles import assign_role, describe_access
from manage.configuration.change.edit_configuration import edit, set_property
from manage.frontend.actions.dry_run import MemoryBackend

CIB = b"""<cib admin_epoch="0" epoch="5" num_updates="0" validate-with="pacemaker-3.9"><configuration>
<crm_config/><nodes><node id="1" uname="n1"/></nodes><resources/><constraints/>
<acls><acl_target id="dormant"><role id="nodes"/></acl_target>
<acl_role id="nodes"><acl_permission id="p" kind="read" xpath="//nodes"/></acl_role></acls>
</configuration><status><node_state id="1" uname="n1"/></status></cib>"""
NEW = Subject("alice", is_limited=True)


def with_role(role=None):
    backend = MemoryBackend(Document.from_bytes(CIB))
    if role:
        edit(backend, lambda copy: assign_role(copy, "alice", role))
    return backend


def access(document, subject):
    """Return whether the user can read the resources, and whether the user can add one."""
    create = Request("create", section="resources", xml=b'<primitive id="a" class="lsb" type="a"/>')
    try:
        can_read = b"<resources" in read(document, Request("query"), subject)
    except AccessDeniedError:
        can_read = False
    try:
        apply_requests(document.copy(), [create], subject=subject)
    except AccessDeniedError:
        return can_read, False
    return can_read, True


@pytest.mark.parametrize("subject", [Subject("alice"), NEW])
@pytest.mark.parametrize(
    ("role", "expected"),
    [("look", (True, False)), ("operate", (True, False)), ("all", (True, True)), ("none", (False, False))],
)
def test_role_applies_as_soon_as_it_is_assigned(subject, role, expected):
    document = with_role(role).document
    assert access(document, subject) == expected
    assert may_change_status(document, subject, "n1") is (role == "all")


def test_new_account_can_only_read():
    document = with_role().document
    assert access(document, NEW) == (True, False)
    assert not may_write_something(document, NEW)
    assert not may_change_status(document, NEW, "n1")
    assert describe_access(document, NEW) == "alice has read-only access"


def test_new_account_has_no_access_if_acls_are_enabled():
    backend = with_role()
    set_property(backend, "enable-acl", "true")
    assert access(backend.document, NEW) == (False, False)


def test_custom_role_applies_to_a_new_account_but_not_to_an_older_one():
    document = with_role("look").document
    assert access(document, Subject("dormant", is_limited=True)) == (False, False)
    assert access(document, Subject("dormant")) == access(document, Subject("other")) == (True, True)


@pytest.mark.parametrize("subject", [NEW, Subject("bob", ("a", "b"), is_limited=True), Subject("bob", ("a",))])
def test_subject_survives_its_text_form(subject):
    assert Subject.of(str(subject)) == subject


@pytest.mark.parametrize(("role", "expected"), [(None, (True, False)), ("all", (True, True))])
def test_a_member_of_haclient_only_reads_until_it_has_a_role(monkeypatch, role, expected):
    monkeypatch.setattr(listener, "name_of", lambda uid: "alice")
    monkeypatch.setattr(listener, "groups_of", lambda user: ("haclient",))
    document = with_role(role).parsed()
    _, connected = asyncio.run(listener.account_of(4711, trusted=False))
    named_by_root = asyncio.run(listener.subject_of("alice"))
    assert [access(document, Subject.of(each)) for each in (connected, named_by_root)] == [expected] * 2
    console_user_of_1_2 = asyncio.run(listener.subject_of("alice", is_limited=False))
    assert access(document, Subject.of(console_user_of_1_2)) == (True, True)
