"""The connectivity test sends small and full-size datagrams in both directions."""

from __future__ import annotations

from collections.abc import Callable

from manage.nodes.joining.link_check import MARKER_BYTES, PathTest, headers_bytes
from manage.nodes.joining.messages import Heard

HEADERS_BYTES = headers_bytes("10.0.0.1")
MARKER = bytes(range(MARKER_BYTES))
MTU = 1500


def play(to_first: Callable[[bytes], bool], to_second: Callable[[bytes], bool]) -> tuple[PathTest, PathTest]:
    """Let two sides talk, over a network that lets through what the functions say."""
    first, second = PathTest(MARKER, 0, [MTU], [HEADERS_BYTES]), PathTest(MARKER, 1, [MTU], [HEADERS_BYTES])
    for _ in range(10):
        for sender, receiver, passes in ((first, second, to_second), (second, first, to_first)):
            for _link, data in sender.round():
                assert len(data) <= MTU - HEADERS_BYTES
                sender.receive(data)  # a broadcast comes back, and is no answer
                if passes(data):
                    receiver.receive(data)
    return first, second


def everything(_data: bytes) -> bool:
    return True


def test_both_sides_detect_success() -> None:
    sides = play(everything, everything)
    assert all(side.is_over for side in sides)
    assert [side.result([True]) for side in sides] == [(Heard(small=True, whole=True, stream=True),)] * 2


def test_one_way_block_is_detected() -> None:
    first, second = play(lambda data: False, everything)
    assert first.result([False]) == (Heard(small=False, whole=False, stream=False),)
    assert second.result([True]) == (Heard(small=True, whole=True, stream=True),)
    assert not first.is_over
    assert not second.is_over


def test_mtu_black_hole_is_detected() -> None:
    first, _ = play(lambda data: len(data) < MTU // 2, everything)
    assert first.result([True]) == (Heard(small=True, whole=False, stream=True),)


def test_unrelated_packets_are_ignored() -> None:
    test = PathTest(MARKER, 0, [MTU], [HEADERS_BYTES])
    for data in (b"", b"PK\x01", bytes(MARKER_BYTES) + bytes(9), MARKER + b"\x01", MARKER + b"\x01\x09\x03\x03"):
        test.receive(data)
    assert test.result([False]) == (Heard(small=False, whole=False, stream=False),)
