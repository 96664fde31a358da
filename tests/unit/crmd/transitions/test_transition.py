"""A transition executes each action once, in dependency order, and starts no new action after an abort."""

from crmd.dc.in_flight_load import PROBES_MAX, Load, limits_of
from crmd.dc.transition import ACTION_TIMER, Completed, Fire, Progress, Transition
from crmd.outbox import Outbox, take
from ipc.time_units import Milliseconds
from ipc.timers import SetTimer
from pengine.graph import CRM_EVENT, NODE_JOBS_MAX, PSEUDO_EVENT, RSC_OP, Action, Busy, Graph, ResourceRef, Synapse

T0 = Milliseconds(0)


def operation(identity: int, task: str, node: str = "n1", **meta: str) -> Action:
    attributes = {f"CRM_meta_{name}": value for name, value in meta.items()}
    return Action(
        identity,
        RSC_OP,
        task,
        f"r_{task}_0",
        node,
        node,
        resource=ResourceRef(f"r{identity}", "ocf", "pacekeeper", "Dummy"),
        attributes=attributes,
    )


def pseudo(identity: int) -> Action:
    return Action(identity, PSEUDO_EVENT, "done", f"pseudo{identity}")


def graph(
    *steps: tuple[Action, tuple[int, ...]],
    batch_limit: int = 0,
    migration_limit: int = 0,
    priorities: dict[int, int] | None = None,
) -> Graph:
    synapses = tuple(
        Synapse(number, (priorities or {}).get(action.id, 0), (action,), inputs)
        for number, (action, inputs) in enumerate(steps)
    )
    return Graph(1, 60_000, 60_000, "INFINITY", "INFINITY", batch_limit, migration_limit, None, synapses)


class Run:
    """A transition that hands out what it asks for."""

    def __init__(self, number: int, graph: Graph, uuid: str) -> None:
        self.outbox = Outbox()
        self.transition = Transition(self.outbox, number, graph, uuid)

    def __getattr__(self, name: str) -> object:
        return getattr(self.transition, name)

    def start(self, *arguments: object) -> list:
        self.transition.start(*arguments)
        return take(self.outbox)

    def confirm(self, *arguments: object) -> list:
        self.transition.confirm(*arguments)
        return take(self.outbox)

    def fail(self, *arguments: object) -> list:
        self.transition.fail(*arguments)
        return take(self.outbox)

    def abort(self, *arguments: object) -> list:
        self.transition.abort(*arguments)
        return take(self.outbox)


def fired(effects: list) -> list[int]:
    return [effect.action.id for effect in effects if isinstance(effect, Fire)]


def test_an_action_starts_when_all_its_inputs_are_confirmed() -> None:
    transition = Run(
        3, graph((operation(1, "stop"), ()), (operation(2, "stop"), ()), (operation(3, "start"), (1, 2))), "u"
    )

    assert fired(transition.start(T0)) == [1, 2]
    assert fired(transition.confirm(1, T0)) == []
    assert fired(transition.confirm(2, T0)) == [3]
    assert Completed(3, "", 0) in transition.confirm(3, T0)


def test_failed_transition_with_only_pseudo_actions_done_made_no_progress() -> None:
    transition = Run(1, graph((pseudo(1), ()), (operation(2, "monitor"), (1,)), (operation(3, "stop"), ())), "u")
    transition.start(T0)
    assert not transition.in_vain
    transition.fail(2, T0)
    assert transition.in_vain
    transition.confirm(3, T0)
    assert not transition.in_vain


def test_a_pseudo_action_is_done_at_once() -> None:
    transition = Run(1, graph((pseudo(1), ()), (pseudo(2), (1,)), (operation(3, "start"), (2,))), "u")

    assert fired(transition.start(T0)) == [3]
    assert transition.progress(2) is Progress.CONFIRMED


def test_dependents_of_a_failed_action_never_start() -> None:
    transition = Run(1, graph((operation(1, "start"), ()), (operation(2, "start"), (1,))), "u")
    transition.start(T0)

    effects = transition.fail(1, T0)

    assert fired(effects) == []
    assert Completed(1, "", 2) in effects


def test_abort_starts_nothing_new_and_awaits_in_flight_actions() -> None:
    transition = Run(
        1, graph((operation(1, "stop"), ()), (operation(2, "stop"), ()), (operation(3, "start"), (1,))), "u"
    )
    transition.start(T0)

    assert transition.abort("configuration changed", T0) == []
    assert fired(transition.confirm(1, T0)) == []
    assert transition.confirm(2, T0)[-1] == Completed(1, "configuration changed", 1)


def test_abort_allows_actions_with_at_least_its_priority() -> None:
    transition = Run(
        1,
        graph((operation(1, "stop"), ()), (operation(2, "notify"), (1,)), priorities={2: 1_000_000}),
        "u",
    )
    transition.start(T0)
    transition.abort("x", T0)

    assert fired(transition.confirm(1, T0)) == [2]


def test_batch_limit_restricts_in_flight_actions() -> None:
    transition = Run(1, graph(*((operation(n, "monitor"), ()) for n in range(1, 6)), batch_limit=2), "u")

    assert fired(transition.start(T0)) == [1, 2]
    assert fired(transition.confirm(2, T0)) == [3]


def probes(count):
    return [(operation(n, "monitor", f"n{n % 100}"), ()) for n in range(count)]


def test_probes_of_a_large_cluster_are_paced_by_their_results_and_delay_no_other_action() -> None:
    others = (operation(9000, "start"), ()), (operation(9001, "monitor", interval="10000"), ())
    transition = Run(1, graph(*probes(5000), *others), "u")

    assert fired(transition.start(T0)) == [*range(PROBES_MAX), 9000, 9001]
    assert fired(transition.confirm(9000, T0)) == []
    assert fired(transition.confirm(3, T0)) == [PROBES_MAX]


def test_batch_limit_replaces_the_limit_on_probes() -> None:
    assert len(fired(Run(1, graph(*probes(2000), batch_limit=1000), "u").start(T0))) == 1000


def test_a_result_does_not_revisit_all_actions_that_wait_for_batch_limit(monkeypatch) -> None:
    visited = []
    monkeypatch.setattr("crmd.dc.transition.limits_of", lambda action: visited.append(action) or limits_of(action))
    transition = Run(1, graph(*probes(1000), batch_limit=10), "u")
    transition.start(T0)

    for identity in range(1000):
        transition.confirm(identity, T0)

    assert transition.over
    assert len(visited) <= 4 * 1000


def test_a_free_slot_passes_to_the_next_action_if_another_limit_blocks_the_first() -> None:
    moves = ((operation(n, "migrate_to", "n1", migrate_target="n2"), ()) for n in (2, 3))
    steps = (operation(1, "start"), ()), *moves, (operation(4, "start"), ())
    transition = Run(1, graph(*steps, batch_limit=2, migration_limit=1), "u")

    assert fired(transition.start(T0)) == [1, 2]
    assert fired(transition.confirm(1, T0)) == [4]
    assert fired(transition.confirm(2, T0)) == [3]


def test_per_node_limit_does_not_delay_other_nodes() -> None:
    steps: list[tuple[Action, tuple[int, ...]]] = [(operation(n, "monitor"), ()) for n in range(NODE_JOBS_MAX + 2)]
    transition = Run(1, graph(*steps, (operation(999, "monitor", "n2"), ())), "u")

    started = fired(transition.start(T0))

    assert len(started) == NODE_JOBS_MAX + 1
    assert 999 in started
    assert fired(transition.confirm(0, T0)) == [NODE_JOBS_MAX]


def test_migration_limit_counts_source_and_target() -> None:
    first = operation(1, "migrate_to", "n1", migrate_source="n1", migrate_target="n2")
    second = operation(2, "migrate_to", "n3", migrate_source="n3", migrate_target="n2")
    transition = Run(1, graph((first, ()), (second, ()), migration_limit=1), "u")

    assert fired(transition.start(T0)) == [1]
    assert fired(transition.confirm(1, T0)) == [2]


def test_a_result_that_comes_twice_counts_once() -> None:
    transition = Run(1, graph((operation(1, "start"), ()), (operation(2, "monitor"), (1,))), "u")
    transition.start(T0)
    assert fired(transition.confirm(1, T0)) == [2]

    assert transition.confirm(1, T0) == []
    assert transition.fail(1, T0) == []


def test_action_timer_is_its_timeout_plus_cluster_delay() -> None:
    transition = Run(1, graph((operation(1, "start", timeout="10000", start_delay="500"), ())), "u")

    assert ACTION_TIMER.of(1, 1).at(5_070_500) in transition.start(Milliseconds(5_000_000))
    assert ACTION_TIMER.of(1, 1).off() in transition.confirm(1, T0)


def test_fencing_action_has_no_transition_timer() -> None:
    fence = Action(1, CRM_EVENT, "stonith", "stonith-n2-reboot", "n2", "n2")
    transition = Run(1, graph((fence, ()), (operation(2, "start"), (1,))), "u")

    effects = transition.start(T0)

    assert fired(effects) == [1]
    assert not any(isinstance(effect, SetTimer) for effect in effects)


def test_clearing_a_fail_count_is_not_waited_for() -> None:
    clear = Action(1, CRM_EVENT, "clear_failcount", "r_clear_failcount_0", "n1", "n1")
    transition = Run(1, graph((clear, ()), (operation(2, "start"), (1,))), "u")

    assert fired(transition.start(T0)) == [1, 2]


def test_an_input_that_is_not_in_the_graph_keeps_an_action_from_starting() -> None:
    transition = Run(1, graph((operation(1, "start"), (99,))), "u")

    assert transition.start(T0) == [Completed(1, "", 1)]


def test_an_empty_graph_is_over_at_once() -> None:
    assert Run(1, graph(), "u").start(T0) == [Completed(1, "", 0)]


def test_the_transition_key_names_action_transition_expected_code_and_controller() -> None:
    transition = Run(17, graph((operation(4, "monitor", op_target_rc="7"), ())), "uuid")

    effect = transition.start(T0)[0]

    assert isinstance(effect, Fire)
    assert effect.key == "4:17:7:uuid"


def test_limits_include_actions_from_other_transitions() -> None:
    load = Load()
    outbox = Outbox()
    older = Transition(outbox, 1, graph((operation(1, "start"), ())), "u", load)
    newer = Transition(outbox, 2, graph((operation(2, "stop"), ()), batch_limit=1), "u", load)
    older.start(T0)
    take(outbox)
    newer.start(T0)
    assert fired(take(outbox)) == []
    assert not newer.over

    older.confirm(1, T0)
    newer.resume(T0)

    assert fired(take(outbox)) == [2]


def test_actions_that_may_start_after_an_abort_are_pending() -> None:
    steps = (
        (operation(1, "start"), ()),
        (operation(2, "start"), (1,)),
        (pseudo(3), (1,)),
        (operation(4, "notify"), (3,)),
    )
    transition = Run(1, graph(*steps, priorities={3: 1_000_000, 4: 1_000_000}), "u")
    transition.start(T0)
    transition.abort("x", T0)

    assert transition.busy == {Busy("r1", "n1"), Busy("r4", "n1")}
    transition.confirm(1, T0)
    assert transition.busy == {Busy("r4", "n1")}


def test_fencing_is_not_scoped_to_resources() -> None:
    transition = Run(1, graph((Action(1, CRM_EVENT, "stonith", "stonith-n2", "n2"), ())), "u")
    transition.start(T0)

    assert transition.busy is None


def test_migration_involves_both_nodes() -> None:
    migration = operation(1, "migrate_to", migrate_source="n1", migrate_target="n2")
    transition = Run(1, graph((migration, ())), "u")
    transition.start(T0)

    assert transition.busy == {Busy("r1", "n1"), Busy("r1", "n2")}


def test_abort_before_the_start_blocks_all_priorities() -> None:
    transition = Run(1, graph((operation(1, "start"), ()), priorities={1: 1_000_000}), "u")

    assert fired(transition.abort("x", T0)) == []
    assert transition.over
