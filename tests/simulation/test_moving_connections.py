"""A failure at any step of moving a remote node's connection does not affect the remote node."""

from itertools import count

import pytest

from tests.simulation.test_remote_nodes import MEMBERS, fenced, running

pytestmark = pytest.mark.simulation

LOSSES = {
    "controller": lambda stage, member: stage.kill_controller(member),
    "power": lambda stage, member: stage.crash_and_view(member),
}
WATCHED = (
    "crmd/dc/remote/",
    "crmd/dc/remote_lifecycle/",
    "crmd/member/remote_connections.py",
    "pengine/status/migration_history.py",
)


def ordered(stage, words):
    return sum(words in each for each in stage.told("order"))


def moving():
    stage = running(("r1",))
    source, dc = stage.remotes["r1"].owner, stage.acting_dc()
    target = next(name for name in MEMBERS if name not in (source, dc))
    stage.clients.prefer("r1", target)
    stage.run_until(lambda: ordered(stage, "r1_migrate_to_0"))
    return stage, source, target


def notices_nothing(stage, lost):
    stage.run(15_000)
    story = "\n".join(line for line in stage.trace[-120:] if " fsa: " not in line)
    assert set(fenced(stage)) <= {lost}, story
    assert (stage.where("db"), stage.started("db"), stage.violations) == (["r1"], 1, []), story
    assert stage.is_settled(), story

    stage.cut_links("r1")  # whoever holds it now watches it
    stage.run_until(lambda: "r1" in fenced(stage))


@pytest.mark.long(seconds=3, watches=WATCHED)
@pytest.mark.parametrize("loss", LOSSES)
@pytest.mark.parametrize("who", ["source", "target"])
def test_a_member_fails_during_the_move(who, loss):
    for after_ms in count():
        stage, source, target = moving()
        stage.run(after_ms)
        is_over = ordered(stage, f"r1_monitor_30000 on {target}")
        lost = source if who == "source" else target
        LOSSES[loss](stage, lost)
        notices_nothing(stage, lost)
        if is_over:
            break
    assert after_ms > 2


@pytest.mark.long(seconds=1, watches=WATCHED)
@pytest.mark.parametrize("after_ms", range(6))
def test_the_second_attempt_is_also_interrupted(after_ms):
    stage, _, target = moving()
    probe = f"r1_monitor_0 on {target}"
    before = ordered(stage, probe)
    stage.kill_controller(target)
    stage.run_until(lambda: ordered(stage, probe) > before)
    stage.run(after_ms)

    stage.clients.prefer("db", "r1")  # any change ends the transition

    notices_nothing(stage, target)
