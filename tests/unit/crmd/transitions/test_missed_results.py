"""Operation results that arrive while their node joins a new DC."""

from __future__ import annotations

from msgspec.structs import replace

from crmd.dc.outbox import DcOutbox, Write
from crmd.dc.result_classification import Judgement
from crmd.dc.results import ResultIntake
from crmd.outbox import take
from lrmd.messages import Finished, ResourceState, ResourceTable
from tests.unit.crmd.daemon.test_cib_view import AGENT, held, result
from tests.unit.crmd.without_remotes import no_routes


class Counting:
    """Whoever ordered them: each is a failure of something that was thought to run."""

    def judge(self, node: str, result: Finished) -> Judgement:
        return Judgement(None, "unexpected", "value++")

    def update_claim(self, node, result):
        return []

    def result_recorded(self, node: str, result: Finished) -> None:
        pass


def test_failure_is_recorded_for_a_node_unknown_to_the_dc() -> None:
    """The DC has taken over a configuration without status. What it writes first is the node's own table."""
    world, outbox = held("n1"), DcOutbox()
    state = ResourceState("a", AGENT, (result(3), result(4, "monitor", 0, 1000)), (), (), unknown=False)
    table = ResourceTable((state,), ("a",), None)
    failure = result(4, "monitor", 7, 1000, changed=9)

    ResultIntake(outbox, world.view, no_routes(), Counting()).missed("n1", (failure,), table)  # type: ignore[arg-type]

    world.write(world.view.member_joined("n1") + world.view.replace_history("n1", table))
    for effect in take(outbox):
        if isinstance(effect, Write):
            world.write(list(effect.requests))
    monitors = [entry for entry in world.view.history("n1", "a") if entry.interval_ms]
    assert 7 in [entry.rc for entry in monitors]


def written(world, outbox) -> int:
    writes = [effect for effect in take(outbox) if isinstance(effect, Write)]
    for effect in writes:
        world.write(list(effect.requests))
    return len(writes)


def test_result_omitted_at_the_join_is_not_recorded_when_resent() -> None:
    """It would stand for the probe that has to find what was started by hand."""
    world, outbox, stop = held("n1"), DcOutbox(), result(4, "stop")
    table = ResourceTable((ResourceState("a", AGENT, (), (), (), unknown=True),), (), None)
    intake = ResultIntake(outbox, world.view, no_routes(), Counting())
    world.write(world.view.member_joined("n1"))

    intake.missed("n1", (stop,), table)
    intake.receive("n1", (stop,), 0)
    intake.process_batch(0)

    assert written(world, outbox) == 1
    assert not world.view.history("n1", "a")


def test_late_result_from_an_earlier_incarnation_is_only_counted() -> None:
    world, outbox = held("n1"), DcOutbox()
    intake = ResultIntake(outbox, world.view, no_routes(), Counting())
    world.write(world.view.member_joined("n1"))

    intake.receive("n1", (replace(result(4, "stop"), outdated=True),), 0)
    intake.process_batch(0)

    assert written(world, outbox) == 1
    assert not world.view.history("n1", "a")
