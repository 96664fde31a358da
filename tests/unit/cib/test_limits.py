"""Input that exceeds the CIB's size or depth limits is rejected early."""

import pytest

from cib.errors import ParseError
from cib.replica import Replica, ReplicaSettings
from cib.replication.events import ClientWrite, Effect, RoleChanged, WriteDone
from cib.replication.version_history import start
from cib.replication.write_sequencer import COMMIT_TIMER
from cib.tree.xml import MAX_DEPTH, parse
from cib.typed_views.empty_cib import empty_document
from ipc import size_limits
from ipc.time_units import Milliseconds
from ipc.timers import TimerFired
from ipc.transport.framing import FrameReader, FrameTooLarge
from tests.unit.cib.replicas import resource

NOW = Milliseconds(0)


def outcome(effects: list[Effect]) -> WriteDone:
    [done] = [effect for effect in effects if isinstance(effect, WriteDone)]
    return done


def test_a_change_that_makes_the_configuration_too_large_is_refused_with_both_sizes() -> None:
    document = empty_document()
    point = start(document.version, document.configuration_digest())
    replica = Replica(ReplicaSettings("n1", 1, configuration_max=300, apart_from=0), document, point)
    replica.handle(RoleChanged("dc", "n1", 1, 1, ("n1",), ("n1",), True, True, True), NOW)
    before = document.to_bytes()
    replica.handle(ClientWrite(1, (resource("r" * 300),)), NOW)
    refused = outcome(replica.handle(TimerFired(COMMIT_TIMER), NOW)).outcome
    assert refused.rc != 0
    assert "limit of 300. To raise the limit, set PACEKEEPER_CONFIGURATION_MIB_MAX in the daemons'" in refused.text
    assert document.to_bytes() == before


@pytest.mark.parametrize(("text", "mib"), [("", 64), ("100", 100), ("all", 64), ("-1", 64), ("0", 64), ("9999", 2047)])
def test_limits_can_be_set_in_the_environment(text: str, mib: int) -> None:
    found = size_limits.limits_of({size_limits.CONFIGURATION_VARIABLE: text, size_limits.DOCUMENT_VARIABLE: "1000"})
    assert (found.configuration, found.document) == (mib * size_limits.MIB, 1000 * size_limits.MIB)


def test_oversized_frame_is_rejected_by_its_length_header() -> None:
    announced = (size_limits.FRAME_BYTES_MAX + 1).to_bytes(4, "big")
    with pytest.raises(FrameTooLarge):
        FrameReader().feed(announced)
    assert FrameReader().feed(size_limits.FRAME_BYTES_MAX.to_bytes(4, "big")) == []


def test_every_document_fits_into_a_message_and_every_message_into_a_frame() -> None:
    assert size_limits.CONFIGURATION_BYTES_MAX <= size_limits.DOCUMENT_BYTES_MAX < size_limits.MESSAGE_BYTES_MAX
    assert size_limits.MESSAGE_BYTES_MAX < size_limits.FRAME_BYTES_MAX < 2**32


@pytest.mark.parametrize("place", ['<cib x="&a6;"/>', "<cib>&a6;</cib>"])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16"])
def test_entity_expansion_bomb_is_rejected(place: str, encoding: str) -> None:
    """A million times ten characters, from 300 bytes."""
    steps = "".join(f'<!ENTITY a{number} "{f"&a{number - 1};" * 10}">' for number in range(1, 7))
    text = f'<?xml version="1.0" encoding="{encoding}"?><!DOCTYPE cib [<!ENTITY a0 "aaaaaaaaaa">{steps}]>{place}'
    with pytest.raises(ParseError):
        parse(text.encode(encoding))


def test_elements_may_be_nested_as_deep_as_the_limit_and_no_deeper() -> None:
    def nested(depth: int) -> bytes:
        return b"<a>" * depth + b"</a>" * depth

    assert parse(nested(MAX_DEPTH)).tag == "a"
    for depth in (MAX_DEPTH + 1, 100_000):
        with pytest.raises(ParseError):
            parse(nested(depth))
