"""The loser of an SBD fence race does not fence the winner while its own reset is pending."""

import pytest

from ipc.timers import SetTimer, TimerFired
from stonith.device import Device
from stonith.events import FenceRequested
from tests.unit.stonith.bench import SECOND_OPENS, WALL, Bench, race


def reading_own_slot() -> Bench:
    bench = Bench()
    bench.configure(Device("sbd", "fence_sbd", {"pcmk_host_list": "n1 n2"}))
    bench.give(FenceRequested(1, "n2", "reboot", 60_000, "crmd", WALL, race=race(held=False)))
    bench.wait()
    assert (bench.run().action, bench.run().parameters["port"]) == ("status", "n1")
    return bench


@pytest.mark.parametrize("exit_code", [0, 1, None])
def test_clear_or_unreadable_slot_does_not_hold_up_fencing(exit_code) -> None:
    bench = reading_own_slot()
    bench.answer(exit_code)
    assert (bench.run().action, bench.run().parameters["port"]) == ("reboot", "n2")


def test_message_in_own_slot_postpones_fencing_once() -> None:
    bench = reading_own_slot()
    bench.answer(2)
    assert not bench.runs()
    assert SetTimer("fence:delay:1", bench.now + 60_000) in bench.out
    bench.give(TimerFired("fence:delay:1"))
    assert bench.run().action == "reboot"


def test_own_slot_is_also_read_if_the_window_is_already_open() -> None:
    bench = Bench(now=SECOND_OPENS)
    bench.configure(Device("sbd", "fence_sbd", {"pcmk_host_list": "n1 n2"}))
    bench.lose(race=race(held=False))
    assert (bench.run().action, bench.run().parameters["port"]) == ("status", "n1")
