"""A user who may not write a secret cannot read it, or test a guess of it."""

import pytest

from cib.access.acls import Subject
from cib.access.protected_secrets import WITHHELD
from cib.document import Document
from cib.errors import CibError, NotFoundError
from cib.operations import apply_requests, read
from cib.requests import Request
from cib.values.parameter_digests import operation_digest
from manage.access.acl_roles import assign_role
from manage.configuration.change.edit_configuration import edit
from manage.frontend.actions.dry_run import MemoryBackend
from manage.state.simulation.cluster_plan import ClusterPlan

DIGEST = operation_digest({"password": "s3cr3t-1", "options": "user=a,password=s3cr3t-2"}, 0)
CIB = f"""<cib admin_epoch="0" epoch="5" num_updates="0" validate-with="pacemaker-3.9" have-quorum="1" dc-uuid="1">
<configuration><crm_config><cluster_property_set id="o"><nvpair id="f" name="stonith-enabled" value="false"/>
</cluster_property_set></crm_config><nodes><node id="1" uname="n1"/></nodes>
<resources><primitive id="db" class="ocf" provider="heartbeat" type="Dummy"><!-- password=s3cr3t-3 -->
<instance_attributes id="i"><nvpair id="pw" name="password" value="s3cr3t-1"/>
<nvpair id="op" name="options" value="user=a,password=s3cr3t-2"/></instance_attributes>
<meta_attributes id="m"><nvpair id="role" name="target-role" value="Started"/></meta_attributes></primitive>
</resources><constraints/>
<alerts><alert id="a" path="/bin/true"><recipient id="r" value="https://chat.example.com/s3cr3t-4"/></alert></alerts>
<acls><acl_target id="owner"><role id="console-look"/><role id="owns"/></acl_target>
<acl_role id="owns"><acl_permission id="p" kind="write" reference="db"/></acl_role>
<acl_role id="console-look"><acl_permission id="q" kind="read" xpath="/cib"/></acl_role></acls>
</configuration><status><node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member">
<transient_attributes id="1"><instance_attributes id="t"><nvpair id="t1" name="api_token" value="s3cr3t-5"/>
</instance_attributes></transient_attributes><lrm id="1"><lrm_resources>
<lrm_resource id="db" class="ocf" provider="heartbeat" type="Dummy"><lrm_rsc_op id="db_last_0" operation="start"
operation_key="db_start_0" interval="0" call-id="2" rc-code="0" op-status="0" transition-key="1:1:0:x"
transition-magic="0:0;1:1:0:x" op-digest="{DIGEST}" exit-reason="used password=s3cr3t-6" error-output="s3cr3t-7"/>
</lrm_resource></lrm_resources></lrm></node_state></status></cib>""".encode()


@pytest.fixture
def document():
    backend = MemoryBackend(Document.from_bytes(CIB))
    for role in ("look", "operate", "all"):
        edit(backend, lambda copy, role=role: assign_role(copy, role, role))
    return backend.document


def seen(document, user):
    return read(document, Request("query"), Subject(user))


@pytest.mark.parametrize("user", ["look", "operate"])
def test_reader_sees_no_secret(document, user):
    text = seen(document, user).decode()
    assert "s3cr3t" not in text
    assert DIGEST not in text
    assert all(each in text for each in ("user=a,password=******", "https://chat.example.com/******", WITHHELD))


def test_writer_sees_the_secrets_that_it_may_write(document):
    assert seen(document, "all") == seen(document, "root")
    assert [n for n in range(1, 8) if b"s3cr3t-%d" % n in seen(document, "owner")] == [1, 2, 3, 6, 7]


@pytest.mark.parametrize("guess", ["s3cr3t-1", "wrong"])
def test_result_does_not_depend_on_a_guess(document, guess):
    xpath = f"//primitive[.//nvpair[@value='{guess}']]//nvpair[@name='target-role']"
    with pytest.raises(NotFoundError):
        read(document, Request("query", xpath=xpath), Subject("operate"))
    with pytest.raises(NotFoundError):
        apply_requests(
            document, [Request("modify", xpath=xpath, xml=b'<nvpair value="x"/>')], subject=Subject("operate")
        )


def test_operator_replaces_a_masked_resource_without_changing_its_secrets(document):
    before = document.to_bytes().count(b"s3cr3t")
    shown = read(document, Request("query", xpath="//primitive"), Subject("operate"))
    replace = Request("replace", section="resources", xml=shown.replace(b"Started", b"Stopped"))
    apply_requests(document, [replace], subject=Subject("operate"))
    assert b"Stopped" in document.to_bytes()
    assert document.to_bytes().count(b"s3cr3t") == before
    changed = Request("replace", section="resources", xml=shown.replace(b'value="******"', b'value="new"'))
    with pytest.raises(CibError, match="do not allow"):
        apply_requests(document, [changed], subject=Subject("operate"))


def test_masks_cause_no_predicted_restart(document):
    masked = Document.from_bytes(seen(document, "look"))
    assert not ClusterPlan(masked.root).steps
