"""Limits on the requests, reads and reports of a compromised remote node."""

import asyncio
import pwd
from types import SimpleNamespace
from unittest.mock import AsyncMock, Mock

import msgspec
import pytest

from cib.document import Document
from cib.errors import NotFoundError
from cib.requests import Request
from crmd import messages as asks
from crmd.peer_messages import Results
from crmd.remote_access.remote_node_certificates import CERTIFICATE_ATTRIBUTE
from crmd.remote_messages import Owned
from crmd.serving import remote_node_permissions
from crmd.serving.api import ClientApi
from crmd.serving.cib_secret_masking import MaskedCib
from crmd.serving.remote_node_channels import MachineChannel
from crmd.serving.remote_node_permissions import authorise_remote_request
from crmd.serving.remote_node_validation import decode_from_machine
from crmd.wire import decode_reply, encode
from ipc.access.peer_credentials import Credentials
from ipc.access.permission_table import ClientCategory
from lrmd.messages import AgentName, Finished, Operation, OperationStatus
from remoted.cli_request_relay import ToolRelay
from tests.unit.lrmd.process import eventually

CIB = Document.from_bytes(b"""<cib admin_epoch="0" epoch="1" num_updates="0"><configuration>
<nodes><node id="1" uname="n1"/><node id="db7" uname="db7" type="remote"/>
<node id="b-1" uname="b-1" type="remote"/><node id="c-0" uname="c-0" type="remote"/></nodes>
<crm_config><cluster_property_set id="x_replication"><nvpair id="x_replication-p_REPL_INFO" name="no-quorum-policy"/>
<nvpair id="old" name="cache_REPL_INFO" value="b-1"/></cluster_property_set></crm_config>
<resources><primitive id="p"><instance_attributes id="i"><nvpair id="a" name="Passwd" value="hunter2"/>
<nvpair id="b" name="ip" value="10.0.0.1"/></instance_attributes></primitive>
<bundle id="b"><podman image="i"/><primitive id="cache"/></bundle><bundle id="c"><podman image="i"/></bundle>
</resources>
<alerts><alert id="x"><recipient id="r" value="https://chat.example.com/hunter2"/></alert></alerts></configuration>
<status><node_state id="db7" uname="db7"><transient_attributes id="db7"><instance_attributes id="s">
<nvpair id="s-a" name="a" value="1"/></instance_attributes></transient_attributes><lrm><lrm_resources>
<lrm_resource id="b-podman-0"/><lrm_resource id="p:1"/></lrm_resources></lrm></node_state></status></cib>""")


def attribute(node, name, lifetime="reboot", value="1", **more):
    return asks.UpdateAttribute(1, node, name, value, lifetime, **more)


@pytest.mark.parametrize(
    ("asked", "node"),
    [
        (attribute("", "master-db"), "db7"),
        (attribute("", "#health-disk"), "db7"),
        (attribute("db7", "standby", "forever"), "db7"),
        (attribute("1", "lsn", private=True), "n1"),
        (asks.CleanupResource(1, "web"), "db7"),
    ],
)
def test_requests_needed_by_agents_apply_to_the_right_node(asked, node):
    assert authorise_remote_request(asked, "db7", CIB) == msgspec.structs.replace(asked, node=node)


@pytest.mark.parametrize(
    "asked",
    [
        *(attribute("1", name) for name in ("shutdown", "terminate", "standby", "maintenance", "#health-x")),
        attribute("n1", "fail-count-web#start_0"),
        attribute("n1", "rack", "forever"),
        attribute("", CERTIFICATE_ATTRIBUTE, "forever"),
        attribute("", CERTIFICATE_ATTRIBUTE, "forever", None),
        attribute("", "cate", "forever", set_name="nodes-db7-certifi"),
        attribute("", "#node-unfenced"),
        attribute("", "long", value="x" * 5000),
        attribute("", "a", user="alice"),
        attribute("nobody", "a"),
        asks.CleanupResource(1, "web", "n1"),
        asks.ApplyCib(1, (Request("erase"),)),
        asks.QueryNode(1, "n1", Request("query")),
        asks.Fence(1, "n1", "off"),
        asks.ConfirmFenced(1, "n1"),
        asks.FenceHistory(1, cleanup=True),
        asks.ActFor(1, "root", "crm"),
        asks.ReadIncidents(1, "n1", 0),
        asks.RunCommand(1, "n1", 1, ("true",), b"", 1),
    ],
)
def test_all_other_requests_are_rejected(asked):
    assert isinstance(authorise_remote_request(asked, "db7", CIB), asks.Failed)


@pytest.mark.parametrize("name", ["cpu", "#utilization:cpu"])
def test_only_its_own_capacity_can_be_changed(name):
    capacity = '<transient_attributes><utilization><nvpair name="cpu" value="4"/></utilization></transient_attributes>'
    states = "".join(f'<node_state id="{node}" uname="{node}">{capacity}</node_state>' for node in ("b-1", "c-0"))
    document = Document.from_bytes(CIB.to_compact_bytes().replace(b"<status>", f"<status>{states}".encode()))
    asked = attribute("b-1", name, value="0")
    assert authorise_remote_request(asked, "b-1", document) == asked
    assert "of other nodes" in authorise_remote_request(asked, "c-0", document).text


def option(name, set_id="redis_replication", more=""):
    xml = f'<cluster_property_set id="{set_id}"{more}><nvpair id="any" name="{name}" value="v"/></cluster_property_set>'
    return asks.ApplyCib(1, (Request("modify", "crm_config", xml=xml.encode(), allow_create=True),))


@pytest.mark.parametrize(
    ("asked", "node"),
    [
        (attribute("b-0", "standby", "forever"), "b-0"),
        (attribute("b-1", "pgsql-data-status", "forever"), "b-1"),
        (attribute("", "master-cache", "forever"), "db7"),
        (attribute("n1", "lsn"), "n1"),
        (asks.CleanupResource(1, "cache"), "b-0"),
    ],
)
def test_container_has_the_permissions_and_attribute_scope_of_its_node(asked, node):
    assert authorise_remote_request(asked, "db7", CIB, "b-0") == msgspec.structs.replace(asked, node=node)


@pytest.mark.parametrize(
    ("asked", "bundle"),
    [
        *((attribute(node, "standby", lifetime), "b-0") for node in ("", "b-1") for lifetime in ("reboot", "forever")),
        (attribute("", CERTIFICATE_ATTRIBUTE, "forever"), "b-0"),
        (attribute("c-0", "rack", "forever"), "b-0"),
        (attribute("c-0", "rack", "forever"), "c-0"),
        (attribute("n1", "terminate"), "n1"),
        (asks.CleanupResource(1, "p", "db7"), "b-0"),
        (asks.CleanupResource(1, "p"), "n1"),
        (option("p_REPL_INFO"), "b-0"),
        (option("cache_REPL_INFO"), ""),
        (option("stonith-enabled"), ""),
        (option("p_REPL_INFO", "other"), ""),
        (option("p_REPL_INFO", "x_replication"), ""),
    ],
)
def test_requests_for_foreign_objects_are_rejected(asked, bundle):
    assert authorise_remote_request(asked, "db7", CIB, bundle).rc == 4


def test_only_the_value_of_a_primary_change_is_accepted():
    def taken(*words, bundle="", **more):
        return authorise_remote_request(option(*words, **more), "db7", CIB, bundle).requests[0].xml.decode()

    assert taken("cache_REPL_INFO", bundle="b-0") == '<nvpair id="old" value="v"/>'
    assert taken("p_REPL_INFO", more=' score="1"') == (
        '<cluster_property_set id="redis_replication">'
        '<nvpair id="redis_replication-p_REPL_INFO" name="p_REPL_INFO" value="v"/></cluster_property_set>'
    )


def test_attributes_per_node_are_limited(monkeypatch):
    monkeypatch.setattr(remote_node_permissions, "ATTRIBUTES_MAX", 1)
    assert isinstance(authorise_remote_request(attribute("", "b"), "db7", CIB), asks.Failed)
    assert authorise_remote_request(attribute("db7", "a"), "db7", CIB) == attribute("db7", "a")


def test_secret_values_are_neither_read_nor_guessed():
    masked = MaskedCib(lambda: CIB)
    whole = masked.read(Request("query"), "")
    assert (b"hunter2" in whole, b"10.0.0.1" in whole, b"hunter2" in CIB.to_bytes()) == (False, True, True)
    for guess in ("//*[starts-with(@value,'hun')]", "/cib/status/node_state[//@value='hunter2']"):
        with pytest.raises(NotFoundError):
            masked.read(Request("query", xpath=guess), "")


@pytest.mark.parametrize("value", ["rw,password=hush", "user=ann%hush", "https://ann:hush@example.org"])
def test_password_embedded_in_a_value_is_masked(value):
    document = Document.from_bytes(CIB.to_bytes().replace(b"10.0.0.1", value.encode()), "cib")
    assert b"hush" not in MaskedCib(lambda: document).read(Request("query"), "")


@pytest.mark.parametrize("xpath", ["", "/cib/status/node_state", "/cib/status/node_state/lrm/lrm_resources"])
def test_parameter_digests_are_masked(xpath):
    entry = '<lrm_rsc_op id="o" op-digest="c0ffee" op-restart-digest="c0ffee" op-secure-digest="c0ffee"/>'
    history = f'<lrm><lrm_resources><lrm_resource id="db">{entry}</lrm_resource></lrm_resources></lrm>'
    content = CIB.to_bytes().replace(b"</status>", f'<node_state id="9">{history}</node_state></status>'.encode())
    answer = MaskedCib(lambda: Document.from_bytes(content)).read(Request("query", xpath=xpath), "")
    assert b'op-digest="******"' in answer
    assert b"c0ffee" not in answer


def with_attribute(name, value="hush"):
    content = CIB.to_bytes().replace(b'name="a" value="1"', f'name="{name}" value="{value}"'.encode())
    document = Document.from_bytes(content.replace(b'id="cache"', b'id="keydb"'))
    return MaskedCib(lambda: document)


TRANSIENT = "/cib/status/node_state[@uname='db7']/transient_attributes/instance_attributes/nvpair"


@pytest.mark.parametrize("xpath", ["", "/cib/status/node_state", TRANSIENT])
@pytest.mark.parametrize(
    ("name", "is_masked"),
    [
        *((name, True) for name in ("repl_password", "keydb_password", "master-key")),
        *((name, False) for name in ("lsn", "master-keydb:0", "fail-count-keydb#start_0", "keydb-data-status")),
    ],
)
def test_secret_transient_attributes_are_masked(xpath, name, is_masked):
    assert (b"hush" not in with_attribute(name).read(Request("query", xpath=xpath), "")) == is_masked


def test_a_transient_secret_cannot_be_matched_by_value():
    with pytest.raises(NotFoundError):
        with_attribute("token").read(Request("query", xpath=f"{TRANSIENT}[@value='hush']"), "")


@pytest.mark.parametrize(
    "element",
    [
        b'<podman options="-e DB_PASSWORD=hush"/>',
        b'<expression attribute="api_token" operation="eq" value="hush"/>',
        b'<lrm_rsc_op exit-reason="cannot mount with password=hush"/>',
    ],
)
def test_secrets_outside_of_nvpairs_are_masked(element):
    document = Document.from_bytes(CIB.to_bytes().replace(b'<podman image="i"/>', element))
    assert b"hush" not in MaskedCib(lambda: document).read(Request("query"), "")


def test_private_and_dampened_attributes_are_masked():
    rows = (("n1", "api_token", "hush"), ("n1", "lsn", "7"))

    async def scene():
        def ask(client, request, *_):
            api.answer(client, asks.PrivateValues(request.id, rows, rows))

        masked, sent = MaskedCib(lambda: CIB), []
        api = ClientApi(masked, ask, None, pytest.fail, masked=masked)
        channel = MachineChannel("db7", 1, SimpleNamespace(queued_bytes=0, send=sent.append))
        channel.put(encode(asks.QueryPrivate(1)))
        serving = asyncio.create_task(api.serve_machine(channel))
        await eventually(lambda: sent)
        channel.close()
        await serving
        return decode_reply(sent[0].payload)

    expected = (("n1", "api_token", "******"), ("n1", "lsn", "7"))
    assert asyncio.run(scene()) == asks.PrivateValues(1, expected, expected)


@pytest.mark.parametrize(("uid", "is_relayed"), [(189, True), (190, False)])
def test_hacluster_is_the_only_member_of_haclient_that_may_use_the_tools(monkeypatch, uid, is_relayed):
    monkeypatch.setattr(pwd, "getpwnam", {"hacluster": SimpleNamespace(pw_uid=189)}.__getitem__)
    requests = AsyncMock(side_effect=[encode(asks.QueryPrivate(1)), None])
    connection = Mock(who=ClientCategory.MEMBER, peer=Credentials(1, uid, 189), receive=requests)
    relay, relayed = ToolRelay(), []
    relay.owner_changed(relayed.append)

    asyncio.run(relay.serve(connection))

    assert (bool(relayed), connection.send.called) == (is_relayed, not is_relayed)


def said(**changes):
    operation = Operation("web:0", AgentName("ocf", "heartbeat", "Dummy"), "start", 0, 1000, {"a": "b\n"})
    done = Finished(
        1, 1, msgspec.structs.replace(operation, **changes), None, 0, OperationStatus.DONE, "", "", 0, 0, 0, 0
    )
    return Results((done,))


def test_valid_executor_reports_are_accepted():
    assert decode_from_machine(msgspec.msgpack.encode(said())) == said()
    assert decode_from_machine(msgspec.msgpack.encode(said(resource="web@b-0"))) == said(resource="web@b-0")
    assert decode_from_machine(msgspec.msgpack.encode(Owned("a\nb\x00"))) == Owned("a b?")


@pytest.mark.parametrize(
    "changes",
    [
        {"resource": "web@bundle-0@db7"},
        {"resource": "web@"},
        {"resource": "a'b"},
        {"transition_key": "\x00"},
        {"interval_ms": 1 << 63},
        {"parameters": {"a": "\x01"}},
        {"agent": AgentName("ocf", "pacemaker", "remote")},
    ],
)
def test_invalid_executor_report_closes_the_connection(changes):
    with pytest.raises(
        ValueError, match=r"invalid (resource|parameter)|too long|out of range|cannot hold a connection"
    ):
        decode_from_machine(msgspec.msgpack.encode(said(**changes)))
