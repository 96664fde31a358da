"""What a machine may ask, read and say, were it captured."""

import msgspec
import pytest

from cib.document import Document
from cib.errors import NotFoundError
from cib.requests import Request
from crmd import messages as asks
from crmd.peer_messages import Results
from crmd.remote_access.machines import CERTIFICATE_ATTRIBUTE
from crmd.remote_messages import Owned
from crmd.serving import machine_rights
from crmd.serving.machine_rights import of_machine
from crmd.serving.machine_words import decode_from_machine
from crmd.serving.masked_cib import MaskedCib
from lrmd.messages import AgentName, Finished, Operation, OperationStatus

CIB = Document.from_bytes(b"""<cib admin_epoch="0" epoch="1" num_updates="0"><configuration>
<nodes><node id="1" uname="n1"/><node id="db7" uname="db7" type="remote"/></nodes>
<resources><primitive id="p"><instance_attributes id="i"><nvpair id="a" name="Passwd" value="hunter2"/>
<nvpair id="b" name="ip" value="10.0.0.1"/></instance_attributes></primitive></resources>
<alerts><alert id="x"><recipient id="r" value="https://chat.example.com/hunter2"/></alert></alerts></configuration>
<status><node_state id="db7" uname="db7"><transient_attributes id="db7"><instance_attributes id="s">
<nvpair id="s-a" name="a" value="1"/></instance_attributes></transient_attributes></node_state></status></cib>""")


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
def test_what_agents_need_is_carried_out_for_the_right_node(asked, node):
    assert of_machine(asked, "db7", CIB) == msgspec.structs.replace(asked, node=node)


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
def test_all_else_is_refused(asked):
    assert isinstance(of_machine(asked, "db7", CIB), asks.Failed)


def test_a_node_that_has_enough_attributes_gets_no_further_one(monkeypatch):
    monkeypatch.setattr(machine_rights, "ATTRIBUTES_MAX", 1)
    assert isinstance(of_machine(attribute("", "b"), "db7", CIB), asks.Failed)
    assert of_machine(attribute("db7", "a"), "db7", CIB) == attribute("db7", "a")


def test_secret_values_are_neither_read_nor_guessed():
    masked = MaskedCib(lambda: CIB)
    whole = masked.read(Request("query"), "")
    assert (b"hunter2" in whole, b"10.0.0.1" in whole, b"hunter2" in CIB.to_bytes()) == (False, True, True)
    for guess in ("//*[starts-with(@value,'hun')]", "/cib/status/node_state[//@value='hunter2']"):
        with pytest.raises(NotFoundError):
            masked.read(Request("query", xpath=guess), "")


def said(**changes):
    operation = Operation("web:0", AgentName("ocf", "heartbeat", "Dummy"), "start", 0, 1000, {"a": "b\n"})
    done = Finished(
        1, 1, msgspec.structs.replace(operation, **changes), None, 0, OperationStatus.DONE, "", "", 0, 0, 0, 0
    )
    return Results((done,))


def test_what_an_executor_says_is_taken():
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
def test_what_none_says_ends_the_link(changes):
    with pytest.raises(ValueError, match=r"none of|too|no connection"):
        decode_from_machine(msgspec.msgpack.encode(said(**changes)))
