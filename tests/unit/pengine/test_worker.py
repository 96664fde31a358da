"""The scheduler's worker process loads a CIB, applies patches and returns graphs or errors."""

from __future__ import annotations

import subprocess
import sys

import msgspec
import pytest
from lxml import etree

from cib.document import Document
from cib.patchset import diff
from ipc.transport.framing import FrameReader, encode_frame
from pengine import wire
from pengine.document.cluster_state import ClusterState
from pengine.graph import PSEUDO_EVENT, RSC_OP, Action, Graph, ResourceRef, Synapse
from pengine.scheduler import schedule
from pengine.unpack import LiveDocument, unpack
from pengine.wire import ApplyPatch, LoadDocument, Outcome, Refused, Schedule, WireError
from pengine.worker import Worker
from tests.transcripts.pengine.clusters import NOW, build

TEXT = "option stonith-enabled=false\nnode n1\nnode n2\nprimitive vip ocf:heartbeat:IPaddr2 op monitor interval=10s\n"


def document(text: str, epoch: str = "1") -> bytes:
    root = build(text)[0]
    root.set("admin_epoch", "0")
    root.set("epoch", epoch)
    root.set("num_updates", "0")
    return etree.tostring(root)


def ask(worker: Worker, *requests: wire.WorkerRequest) -> list[wire.WorkerReply]:
    answers = [worker.handle(wire.encode_request(request)) for request in requests]
    return [wire.decode_reply(answer) for answer in answers if answer is not None]


def keys(outcome: wire.WorkerReply) -> set[tuple[str, str | None]]:
    assert isinstance(outcome, Outcome)
    return {(action.task_key, action.node_name) for synapse in outcome.graph.synapses for action in synapse.actions}


def test_request_returns_a_graph() -> None:
    (outcome,) = ask(Worker(), LoadDocument(document(TEXT)), Schedule(7, NOW))
    assert keys(outcome) == {
        ("vip_monitor_0", "n1"),
        ("vip_monitor_0", "n2"),
        ("vip_start_0", "n1"),
        ("vip_monitor_10000", "n1"),
    }
    assert isinstance(outcome, Outcome)
    assert outcome.request == 7


def test_patch_gives_the_same_graph_as_the_patched_document() -> None:
    before, after = document(TEXT), document(TEXT.replace("node n1", "node n1 standby=on"), "2")
    patch = diff(Document.from_bytes(before), Document.from_bytes(after))
    patched = ask(Worker(), LoadDocument(before), ApplyPatch(patch), Schedule(1, NOW))
    loaded = ask(Worker(), LoadDocument(after), Schedule(1, NOW))
    assert keys(patched[0]) == keys(loaded[0])
    assert ("vip_start_0", "n2") in keys(patched[0])


def status_patches(before: bytes, count: int) -> list[ApplyPatch]:
    patches = []
    for number in range(count):
        old, new = Document.from_bytes(before), Document.from_bytes(before)
        old.root.set("num_updates", str(number))
        new.root.set("num_updates", str(number + 1))
        patches.append(ApplyPatch(diff(old, new)))
    return patches


def test_patches_are_parsed_once_on_demand(monkeypatch: pytest.MonkeyPatch) -> None:
    """Each result of an operation is a patch; what it touched is read for a decision, not for each of them."""
    read = 0
    original = LiveDocument.state

    def counted(document: LiveDocument) -> ClusterState:
        nonlocal read
        read += 1
        return original(document)

    monkeypatch.setattr(LiveDocument, "state", counted)
    before = document(TEXT)
    worker = Worker()
    ask(worker, LoadDocument(before), *status_patches(before, 200))
    loaded = read
    answers = ask(worker, Schedule(1, NOW), Schedule(2, NOW))
    assert (loaded, read) == (1, 3)
    assert keys(answers[0]) == keys(answers[1]) == keys(ask(Worker(), LoadDocument(before), Schedule(1, NOW))[0])


def test_stale_document_is_not_scheduled() -> None:
    before = document(TEXT)
    asked = Schedule(1, NOW, version=(0, 1, 2))
    (refused,) = ask(Worker(), LoadDocument(before), *status_patches(before, 1), asked)
    assert refused == Refused(1, "the scheduler has CIB version 0.1.1, but version 0.1.2 was requested")
    (answer,) = ask(Worker(), LoadDocument(before), *status_patches(before, 2), asked)
    assert isinstance(answer, Outcome)


def changed(text: str = "node n1 standby=on") -> tuple[bytes, ApplyPatch, str]:
    """A document, a patch of its configuration, and the digest of the result."""
    before = document(TEXT)
    after = Document.from_bytes(document(TEXT.replace("node n1", text), "2"))
    return before, ApplyPatch(diff(Document.from_bytes(before), after)), after.configuration_digest()


def test_mismatched_configuration_is_not_scheduled() -> None:
    before, patch, digest = changed()
    asked = Schedule(1, NOW, version=(0, 2, 0), configuration=digest)
    assert isinstance(ask(Worker(), LoadDocument(before), patch, asked)[0], Outcome)
    other = changed("node n1 standby=off")[1]
    (refused,) = ask(Worker(), LoadDocument(before), other, asked)
    assert refused == Refused(1, "the scheduler's configuration at version 0.2.0 differs from the controller's")


def test_already_applied_patch_is_ignored() -> None:
    """The controller's document may be ahead of the patches that are on their way when it is loaded."""
    _, patch, digest = changed()
    newer = document(TEXT.replace("node n1", "node n1 standby=on"), "2")
    (answer,) = ask(Worker(), LoadDocument(newer), patch, Schedule(1, NOW, version=(0, 2, 0), configuration=digest))
    assert isinstance(answer, Outcome)


def test_request_without_a_document_is_rejected() -> None:
    assert ask(Worker(), Schedule(3, NOW)) == [Refused(3, "no CIB has been loaded")]


def test_invalid_xml_blocks_requests_until_a_valid_document_is_loaded() -> None:
    worker = Worker()
    first, second = ask(worker, LoadDocument(b"<cib"), Schedule(1, NOW), Schedule(2, NOW))
    assert isinstance(first, Refused)
    assert "cannot load the CIB" in first.reason
    assert isinstance(second, Refused)
    (third,) = ask(worker, LoadDocument(document(TEXT)), Schedule(3, NOW))
    assert isinstance(third, Outcome)


def test_patch_for_another_version_blocks_scheduling() -> None:
    older, newer = document(TEXT, "5"), document(TEXT.replace("10s", "20s"), "6")
    patch = diff(Document.from_bytes(older), Document.from_bytes(newer))
    (answer,) = ask(Worker(), LoadDocument(document(TEXT)), ApplyPatch(patch), Schedule(1, NOW))
    assert isinstance(answer, Refused)
    assert "patch" in answer.reason


def test_graph_round_trip() -> None:
    graph = schedule(unpack(Document.from_bytes(document(TEXT))), NOW).graph
    assert wire.decode_reply(wire.encode_reply(Outcome(1, graph))) == Outcome(1, graph)


def test_every_action_field_round_trips() -> None:
    about = ResourceRef("db:1", "ocf", "heartbeat", "pgsql", "clone:db:1", "primitive")
    action = Action(
        7, RSC_OP, "start", "db_start_0", "n1", "1", "router", "db:1_start_0", "cancel", 12, about,
        {"CRM_meta_timeout": "20000"}, [("0id", "value")], ["1", "2"], [("3", "1")],
    )  # fmt: skip
    bare = Action(8, PSEUDO_EVENT, "all_stopped", "all_stopped")
    synapses = (Synapse(0, 1_000_000, (action,), ()), Synapse(1, 0, (bare,), (7,)))
    graph = Graph(3, 60_000, 90_000, "INFINITY", "1", 4, 5, 1_700_000_000, synapses, "1min", "90s")
    assert wire.decode_reply(wire.encode_reply(Outcome(1, graph))) == Outcome(1, graph)


@pytest.mark.parametrize("value", [[], "graph", [1, 2], {"synapses": []}, [0, 0, 0, "", "", 0, 0, None, [[0]], "", ""]])
def test_invalid_graph_is_rejected(value: object) -> None:
    with pytest.raises(WireError, match="invalid scheduler reply"):
        wire.decode_reply(msgspec.msgpack.encode(Outcome(1, value)))


def test_process_replies_on_stdout_and_exits_at_eof() -> None:
    requests = (LoadDocument(document(TEXT)), Schedule(1, NOW))
    frames = b"".join(encode_frame(wire.encode_request(request)) for request in requests)
    done = subprocess.run([sys.executable, "-m", "pengine"], input=frames, capture_output=True, timeout=60, check=True)
    (payload,) = FrameReader().feed(done.stdout)
    assert ("vip_start_0", "n1") in keys(wire.decode_reply(payload))
    assert done.stderr == b""


def test_process_rejects_protocol_violations() -> None:
    done = subprocess.run(
        [sys.executable, "-m", "pengine"], input=encode_frame(b"hello"), capture_output=True, timeout=60, check=False
    )
    assert done.returncode == 76
    assert b"invalid scheduler request" in done.stderr
