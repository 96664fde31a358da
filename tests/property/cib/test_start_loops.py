"""An ordering loop is reported exactly when the scheduler cannot start all resources."""

from __future__ import annotations

from random import Random

from cib.checking.ordering_loops import ordering_loops
from cib.document import Document
from pengine.graph import RSC_OP, Graph
from pengine.scheduler import schedule
from pengine.unpack import unpack
from tests.seeds import BULK, try_seeds

CONFIGURATIONS = 5_000 if BULK else 400
NAMES = "abcde"
NOW = 1_800_000_000
HEAD = """<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0"
 have-quorum="1" dc-uuid="1"><configuration><crm_config><cluster_property_set id="o">
 <nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
 <nodes><node id="1" uname="alpha"/></nodes>"""
TAIL = """</configuration><status><node_state id="1" uname="alpha" in_ccm="true" crmd="online" join="member"
 expected="member"><lrm id="1"><lrm_resources/></lrm></node_state></status></cib>"""


def configuration(chance: Random) -> Document:
    """Five resources, some in a group or a clone, and a few orders between all of them."""
    primitives = [f'<primitive id="{name}" class="ocf" provider="pacemaker" type="Dummy"/>' for name in NAMES]
    names = list(NAMES)
    inside = chance.randrange(4)
    resources = "".join(primitives[inside:])
    if inside > 1:
        resources += f'<group id="g">{"".join(primitives[:inside])}</group>'
        names.append("g")
    elif inside:
        resources += f'<clone id="k">{primitives[0]}</clone>'
        names[0] = "k"
    orders = "".join(order(f"o{number}", names, chance) for number in range(chance.randint(1, 4)))
    tag = f'<tags><tag id="t"><obj_ref id="{names[1]}"/><obj_ref id="{names[2]}"/></tag></tags>'
    text = f"{HEAD}<resources>{resources}</resources><constraints>{orders}</constraints>{tag}{TAIL}"
    return Document.from_bytes(text.encode())


def order(identifier: str, names: list[str], chance: Random) -> str:
    kind = chance.choice(("", "", 'kind="Optional"', 'kind="Serialize"', 'symmetrical="false"'))
    if chance.randrange(3):
        first, then = chance.sample([*names, "t"], 2)
        return f'<rsc_order id="{identifier}" first="{first}" then="{then}" {kind}/>'
    chosen = chance.sample(names, chance.randint(2, 4))
    if "g" in chosen:  # a member of it in the same set would be behind what it is in, which means nothing
        chosen = [name for name in chosen if name in "deg"]
    cut = chance.randint(1, len(chosen))
    sets = "".join(
        f'<resource_set id="{identifier}-{number}" {chance.choice(("", CHOICE, ALL))}>'
        f"{''.join(f'<resource_ref id={chr(34)}{name}{chr(34)}/>' for name in part)}</resource_set>"
        for number, part in enumerate((chosen[:cut], chosen[cut:]))
        if part
    )
    return f'<rsc_order id="{identifier}" {kind}>{sets}</rsc_order>'


CHOICE = 'sequential="false"'
ALL = 'sequential="true"'


def started(graph: Graph) -> int:
    """How many resources the graph starts, leaving out what would wait for itself."""
    left = {synapse.actions[0].id: set(synapse.inputs) for synapse in graph.synapses}
    while ready := {action for action, inputs in left.items() if inputs.isdisjoint(left)}:
        left = {action: inputs for action, inputs in left.items() if action not in ready}
    actions = [synapse.actions[0] for synapse in graph.synapses if synapse.actions[0].id not in left]
    return sum(action.kind == RSC_OP and action.task == "start" for action in actions)


def test_reported_loops_match_the_scheduler() -> None:
    def agrees(seed: int) -> int:
        document = configuration(Random(seed))
        sections = [document.section(name) for name in ("resources", "constraints", "tags")]
        is_told = bool(ordering_loops(*sections))
        starts = started(schedule(unpack(document), NOW).graph)
        assert is_told == (starts < len(NAMES)), document.to_bytes().decode()
        return is_told

    assert CONFIGURATIONS / 10 < try_seeds(agrees, CONFIGURATIONS) < CONFIGURATIONS
