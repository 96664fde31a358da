"""The scheduler's work, measured in function calls, is proportional to resources and nodes."""

import math
from collections.abc import Callable

import pytest

from bench.generated import SITUATIONS, Situation, chain, mixed, shaped
from cib.document import Document
from manage.drill.failover_forecast import Forecaster
from manage.drill.forecast_inputs import Evidence
from pengine import scheduler
from pengine.explain.resource_placement import explain
from pengine.simulation.graph_execution import simulate
from pengine.unpack import unpack
from tests.work import calls_of, lines_of

_EXPONENT_MAX = 1.15
_NOW = 1_700_000_000


def _calls(document: str) -> int:
    state = unpack(Document.from_bytes(document.encode()))
    return calls_of(lambda: scheduler.schedule(state, _NOW))


def _exponent(make: Callable[[int], str], small: int, growth: float) -> float:
    """The exponent of growth from `small` to twice that size, which is `growth` times as much to do."""
    return math.log(_calls(make(2 * small)) / _calls(make(small))) / math.log(growth)


@pytest.mark.parametrize("situation", SITUATIONS)
def test_twice_the_resources_on_twice_the_nodes_take_four_times_the_work(situation: Situation) -> None:
    assert _exponent(lambda nodes: mixed(nodes, 15 * nodes, situation), 6, 4) <= _EXPONENT_MAX


@pytest.mark.parametrize("clones", ["", "promotable"])
def test_a_clone_takes_twice_the_work_on_twice_the_nodes(clones: str) -> None:
    assert _exponent(lambda nodes: _cloned(nodes, clones), 12, 2) <= _EXPONENT_MAX


def test_explaining_a_long_group_takes_constant_work_per_member() -> None:
    def calls(primitives: int) -> int:
        state = unpack(Document.from_bytes(shaped("one-group", primitives).encode()))
        return calls_of(lambda: scheduler.schedule(state, _NOW, complete=True))

    assert math.log2(calls(600) / calls(300)) <= _EXPONENT_MAX


def test_failover_of_a_long_group_takes_at_most_quadratic_work() -> None:
    def calls(primitives: int) -> int:
        document = Document.from_bytes(shaped("one-group", primitives).encode())
        return calls_of(Forecaster(document, Evidence(), _NOW).forecast)

    assert math.log2(calls(129) / calls(69)) <= 2


def test_explaining_every_stopped_resource_takes_constant_work_for_each() -> None:
    def lines(primitives: int) -> int:
        state = unpack(Document.from_bytes(shaped("all-down", primitives).encode()))
        cluster = scheduler.schedule(state, _NOW).cluster
        return lines_of(lambda: [explain(cluster, f"r{number}") for number in range(primitives)])

    assert math.log2(lines(200) / lines(100)) <= _EXPONENT_MAX


def test_ordered_sets_take_constant_work_per_pair_after_node_loss() -> None:
    assert _exponent(_ordered, 60, 4) <= _EXPONENT_MAX


@pytest.mark.parametrize("score", ["INFINITY", "-INFINITY", "1"])
def test_a_chain_of_colocations_takes_constant_work_per_resource(score: str) -> None:
    assert _exponent(lambda length: chain(length, "lost", score), 30, 2) <= _EXPONENT_MAX


@pytest.mark.parametrize("banned", ["r0", "r{last}"])
def test_a_chain_with_an_unrunnable_end_takes_constant_work_per_resource(banned: str) -> None:
    def make(length: int) -> str:
        name = banned.format(last=length - 1)
        bans = "".join(f'<rsc_location id="b{n}" rsc="{name}" node="node{n}" score="-INFINITY"/>' for n in (1, 2, 3))
        return chain(length).replace("<constraints>", f"<constraints>{bans}")

    assert _exponent(make, 40, 2) <= _EXPONENT_MAX


@pytest.mark.slow
def test_a_long_chain_is_not_rejected_as_a_colocation_loop() -> None:
    outcome = scheduler.schedule(unpack(Document.from_bytes(chain(1500).encode())), _NOW)
    assert {place.node for place in outcome.placements.values()} == {"node2"}


def test_graph_simulation_takes_constant_work_per_action() -> None:
    def calls(primitives: int) -> float:
        outcome = scheduler.schedule(unpack(Document.from_bytes(mixed(4, primitives, "cold").encode())), _NOW)
        return calls_of(lambda: simulate(outcome.cluster, outcome.graph)) / len(outcome.graph.synapses)

    assert calls(200) <= calls(100) * 1.1


def _document(nodes: int, resources: str, constraints: str, histories: Callable[[int], str]) -> str:
    states = "".join(
        f'<node_state id="{number}" uname="n{number}" in_ccm="{"false" if number == 2 else "true"}" '
        f'crmd="{"offline" if number == 2 else "online"}" join="{"down" if number == 2 else "member"}" '
        f'expected="member"><lrm id="{number}"><lrm_resources>{histories(number)}</lrm_resources></lrm></node_state>'
        for number in range(1, nodes + 1)
    )
    members = "".join(f'<node id="{number}" uname="n{number}"/>' for number in range(1, nodes + 1))
    return (
        '<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" '
        'have-quorum="1" dc-uuid="1"><configuration><crm_config><cluster_property_set id="options">'
        '<nvpair id="fencing" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>'
        f"<nodes>{members}</nodes><resources>{resources}</resources><constraints>{constraints}</constraints>"
        f"</configuration><status>{states}</status></cib>"
    )


def _started(resource: str, call: int) -> str:
    return _history(resource, "start", 0, call)


def _probed(resource: str, call: int) -> str:
    return _history(resource, "monitor", 7, call)


def _history(resource: str, task: str, code: int, call: int) -> str:
    key = f'transition-key="{call}:1:{code}:u" transition-magic="0:{code};{call}:1:{code}:u"'
    return (
        f'<lrm_resource id="{resource}" class="ocf" provider="pacemaker" type="Stateful"><lrm_rsc_op '
        f'id="{resource}_last_0" operation_key="{resource}_{task}_0" operation="{task}" {key} call-id="{call}" '
        f'rc-code="{code}" op-status="0" interval="0" last-rc-change="1690000000"/></lrm_resource>'
    )


def _primitive(name: str) -> str:
    return f'<primitive id="{name}" class="ocf" provider="pacemaker" type="Stateful"/>'


def _cloned(nodes: int, flag: str) -> str:
    """Two clones, one after and with the other, that run on every node but the second, which is gone."""
    value = "true" if flag else "false"
    clones = "".join(
        f'<clone id="c{number}"><meta_attributes id="m{number}"><nvpair id="p{number}" name="promotable" '
        f'value="{value}"/><nvpair id="i{number}" name="interleave" value="true"/></meta_attributes>'
        f"{_primitive(f'r{number}')}</clone>"
        for number in (1, 2)
    )
    constraints = (
        '<rsc_order id="o" first="c1" then="c2"/><rsc_colocation id="w" rsc="c2" with-rsc="c1" score="INFINITY"/>'
    )
    return _document(nodes, clones, constraints, lambda _: _started("r1", 1) + _started("r2", 2))


def _ordered(length: int) -> str:
    """Resources of which the second half starts after the first, spread over four nodes, one of which is gone."""
    names = [f"r{number}" for number in range(length)]
    sets = "".join(
        f'<resource_set id="s{half}" sequential="false">'
        + "".join(f'<resource_ref id="{name}"/>' for name in names[half * length // 2 : (half + 1) * length // 2])
        + "</resource_set>"
        for half in (0, 1)
    )
    constraint = f'<rsc_order id="o">{sets}</rsc_order>'

    def histories(node: int) -> str:
        return "".join(
            _started(name, call) if call % 4 + 1 == node else _probed(name, call) for call, name in enumerate(names, 1)
        )

    return _document(4, "".join(map(_primitive, names)), constraint, histories)
