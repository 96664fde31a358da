"""Garbage collection is suspended during a scheduler run."""

from __future__ import annotations

import gc

import pytest

from pengine.gc_pause import paused_gc
from pengine.scheduler import schedule
from pengine.unpack import unpack_element
from tests.transcripts.pengine.clusters import build


def test_collection_is_deferred_until_after_the_run() -> None:
    root, now = build("\n".join(["node n1", "node n2", *(f"primitive r{n} ocf:heartbeat:Dummy" for n in range(200))]))
    state = unpack_element(root)
    seen: list[str] = []

    def note(phase: str, _: dict[str, int]) -> None:
        seen.append(phase)

    gc.callbacks.append(note)
    try:
        with paused_gc():
            schedule(state, now)
            during = list(seen)
    finally:
        gc.callbacks.remove(note)
    assert during == []
    assert seen[:2] == ["start", "stop"]


def test_collector_state_is_restored_even_after_an_error() -> None:
    def fail() -> None:
        with paused_gc():
            assert not gc.isenabled()
            raise ValueError("no")

    with pytest.raises(ValueError, match="no"):
        fail()
    assert gc.isenabled()
    gc.disable()
    try:
        with paused_gc():
            pass
        assert not gc.isenabled()
    finally:
        gc.enable()
