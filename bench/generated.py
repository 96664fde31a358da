"""Generates deterministic CIBs of any size for benchmarks.

Among the standalone primitives, every third has a colocation, every fourth an order constraint, and every second a
location preference.
"""

import random
import re
from collections.abc import Callable, Iterator
from hashlib import md5
from itertools import batched
from typing import Literal

_SEED = 20
_DEVICE = '<primitive id="fence" class="stonith" type="fence_dummy"/>'
_STICKY = (
    '<rsc_defaults><meta_attributes id="rsc-options">'
    '<nvpair id="rsc-options-stickiness" name="resource-stickiness" value="1000"/></meta_attributes></rsc_defaults>'
)
_NO_PARAMETERS = md5(b" <parameters/>\n", usedforsecurity=False).hexdigest()

Situation = Literal["idle", "lost", "cold"]
"""The cluster's state: idle, just after the loss of one node, or before any probe or start."""
SITUATIONS: tuple[Situation, ...] = ("idle", "lost", "cold")


def cluster(primitives: int, nodes: int) -> str:
    """Return a CIB with all nodes online and nothing started. Two fifths of the primitives are in groups of four."""
    made = _plain(primitives, nodes)
    return made.document("".join(_node_state(number, name, "") for number, name in enumerate(made.nodes, 1)))


def without(document: str, places: dict[str, str], lost: str) -> str:
    """Return `document` with its resources running on the nodes in `places`, just after the node `lost` has failed."""
    names = dict.fromkeys(line.partition('"')[0] for line in document.split('" uname="')[1:])
    states = "".join(
        _node_state(number, name, "".join(_placed(places, name, 2, digests=False)), lost=name == lost)
        for number, name in enumerate(names, 1)
    )
    return document.partition("<status>")[0] + f"<status>{states}</status></cib>"


def mixed(nodes: int, primitives: int, situation: Situation = "idle", *, fencing: bool = False) -> str:
    """Return a CIB with all common kinds of resource and their history. `fencing` adds a fence device.

    Half of the primitives are standalone, 30% are in groups of three, and 20% are cloned. Every fifth clone is
    promotable, and another fifth contains a group of two.
    """
    made = _Cluster(nodes, runs=True, fencing=fencing)
    alone = primitives // 2
    cloned = alone + primitives * 3 // 10 // 3 * 3
    made.add_alone(range(alone))
    made.add_groups(range(alone, cloned), 3)
    made.add_clones(range(cloned, primitives))
    states = "".join(made.state(number, name, situation) for number, name in enumerate(made.nodes, 1))
    return made.document(states, defaults=_STICKY)


def chain(primitives: int, situation: Situation = "idle", score: str = "INFINITY") -> str:
    """Return a CIB of three nodes in which each primitive is colocated with the previous one."""
    made = _Cluster(3, runs=True, fencing=False)
    made.add_chain(range(primitives), score)
    states = "".join(made.state(number, name, situation) for number, name in enumerate(made.nodes, 1))
    return made.document(states, defaults=_STICKY)


def shaped(shape: str, primitives: int) -> str:
    """Return an idle cluster with a fence device, in which all but nine primitives have one of `SHAPES`.

    Those nine are the same in all shapes, so that commands can name them: the standalone primitives r0 to r3, the group
    g4 of r4 and r5, the clones cl6 and cl7, and the promotable clone cl8.
    """
    made = _Cluster(32 if shape == "many-nodes" else 4, runs=True, fencing=True)
    made.add_alone(range(4))
    made.add_groups(range(4, 6), 2)
    made.add_clones(range(6, 9))
    SHAPES[shape](made, range(9, primitives))
    states = "".join(made.state(number, name, "idle") for number, name in enumerate(made.nodes, 1))
    return made.document(states, defaults=_STICKY)


def with_utilization(document: str, strategy: str) -> str:
    """Add a placement strategy and memory utilization to a generated CIB. Every node has enough capacity."""

    def memory(owner: str, amount: int) -> str:
        pair = f'<nvpair id="{owner}-memory" name="memory" value="{amount}"/>'
        return f'<utilization id="{owner}-utilization">{pair}</utilization>'

    option = f'<nvpair id="opt-strategy" name="placement-strategy" value="{strategy}"/></cluster_property_set>'
    head, _, status = document.replace("</cluster_property_set>", option).partition("<status>")
    head = re.sub(r'(<node id="\d+" uname="(\w+)")/>', lambda at: f"{at[1]}>{memory(at[2], 100_000)}</node>", head)
    head = re.sub(r'<primitive id="(r(\d+))"[^>]*>', lambda at: at[0] + memory(at[1], 1 + int(at[2]) % 7 * 10), head)
    return f"{head}<status>{status}"


def _plain(primitives: int, nodes: int) -> _Cluster:
    made = _Cluster(nodes, runs=False, fencing=False)
    grouped = primitives * 2 // 5 // 4 * 4
    made.add_groups(range(grouped), 4)
    made.add_alone(range(grouped, primitives))
    return made


class _Cluster:
    """A builder for a generated configuration and its resource locations."""

    def __init__(self, nodes: int, *, runs: bool, fencing: bool) -> None:
        self.nodes = [f"node{number}" for number in range(1, nodes + 1)]
        self._runs, self._fencing = runs, fencing
        self._chance = random.Random(_SEED)
        self._resources = [_DEVICE] if fencing else []
        self._constraints: list[str] = []
        self._places: dict[str, str] = {}
        """The node of each primitive that is not cloned."""
        self._cloned: dict[str, bool] = {}
        """For each cloned primitive, whether it is promotable. The first node has the promoted instance."""

    def _place(self) -> str:
        return self._chance.choice(self.nodes) if self._runs else ""

    def add_alone(self, numbers: range) -> None:
        """Add standalone primitives and their constraints."""
        for number in numbers:
            self._resources.append(_primitive(number))
            # Choose a nearby partner, because sets of related resources are small in real clusters.
            partner = number - self._chance.randint(1, 3)
            place = self._place()
            if number % 3 == 0 and partner in numbers:
                place = self._places[f"r{partner}"]
                self._constraints.append(
                    f'<rsc_colocation id="c{number}" rsc="r{number}" with-rsc="r{partner}" score="INFINITY"/>'
                )
            if number % 4 == 0 and partner in numbers:
                self._constraints.append(f'<rsc_order id="o{number}" first="r{partner}" then="r{number}"/>')
            if number % 2 == 0:
                self._constraints.append(
                    f'<rsc_location id="l{number}" rsc="r{number}" node="{self._chance.choice(self.nodes)}" '
                    'score="100"/>'
                )
            self._places[f"r{number}"] = place

    def add_banned(self, numbers: range) -> None:
        """Add stopped primitives that no node may run."""
        for number in numbers:
            self._resources.append(_primitive(number))
            self._places[f"r{number}"] = ""
            self._constraints.append(
                f'<rsc_location id="l{number}" rsc="r{number}"><rule id="l{number}-rule" score="-INFINITY">'
                f'<expression id="l{number}-ping" attribute="ping" operation="not_defined"/></rule></rsc_location>'
            )

    def add_chain(self, numbers: range, score: str) -> None:
        """Add a chain of colocated primitives. They run on node2, or on alternate nodes if the score is negative."""
        for number in numbers:
            self._resources.append(_primitive(number))
            self._places[f"r{number}"] = self.nodes[number % 2 if score.startswith("-") else 1]
        self._constraints += (
            f'<rsc_colocation id="c{number}" rsc="r{number}" with-rsc="r{number - 1}" score="{score}"/>'
            for number in numbers[1:]
        )

    def add_sets(self, numbers: range, size: int) -> None:
        """Add primitives that are ordered and colocated by constraints on sets of `size` members."""
        for members in batched(numbers, size, strict=False):
            self._resources += map(_primitive, members)
            self._places.update(dict.fromkeys((f"r{number}" for number in members), self._place()))
            references = "".join(f'<resource_ref id="r{number}"/>' for number in members)
            for tag, score in (("rsc_order", ""), ("rsc_colocation", ' score="INFINITY"')):
                name = f"{tag}{members[0]}"
                self._constraints.append(
                    f'<{tag} id="{name}"{score}><resource_set id="{name}-set">{references}</resource_set></{tag}>'
                )

    def add_groups(self, numbers: range, size: int) -> None:
        """Add groups with `size` members each. The last group may be smaller."""
        for members in batched(numbers, size, strict=False):
            first = members[0]
            self._resources.append(f'<group id="g{first}">{"".join(map(_primitive, members))}</group>')
            self._places.update(dict.fromkeys((f"r{number}" for number in members), self._place()))

    def add_clones(self, numbers: range) -> None:
        """Add clones with an instance on every node."""
        rest = iter(numbers)
        for count, number in enumerate(rest):
            second = next(rest, None) if count % 5 == 4 else None
            inside, meta = _primitive(number), ""
            promotable = count % 5 == 2
            if second is not None:
                inside = f'<group id="cg{number}">{inside}{_primitive(second)}</group>'
                self._cloned[f"r{second}"] = False
            elif promotable:
                inside = _primitive(number, "Stateful")
                meta = (
                    f'<meta_attributes id="cl{number}-meta"><nvpair id="cl{number}-promotable" name="promotable" '
                    f'value="true"/><nvpair id="cl{number}-unmonitored" name="default-monitor" value="false"/>'
                    "</meta_attributes>"  # Pacemaker adds no monitor for the promoted role.
                )
            self._cloned[f"r{number}"] = promotable
            self._resources.append(f'<clone id="cl{number}">{meta}{inside}</clone>')

    def document(self, states: str, *, defaults: str = "") -> str:
        """Return the complete CIB with the given status section."""
        return (
            '<cib crm_feature_set="3.16.1" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0" '
            'have-quorum="1" dc-uuid="1"><configuration><crm_config><cluster_property_set id="cib-bootstrap-options">'
            f'<nvpair id="opt-fencing" name="stonith-enabled" value="{str(self._fencing).lower()}"/>'
            "</cluster_property_set></crm_config><nodes>"
            + "".join(f'<node id="{number}" uname="{name}"/>' for number, name in enumerate(self.nodes, 1))
            + f"</nodes><resources>{''.join(self._resources)}</resources>"
            f"<constraints>{''.join(self._constraints)}</constraints>{defaults}</configuration>"
            f"<status>{states}</status></cib>"
        )

    def state(self, number: int, name: str, situation: Situation) -> str:
        """Return a node's status: the operations of its active resources, and probes of all others."""
        histories = "" if situation == "cold" else "".join(self._histories(number, name))
        scores = "".join(
            f'<nvpair id="status-{number}-master-{resource}" name="master-{resource}" '
            f'value="{10 if number == 1 else 5}"/>'
            for resource, promotable in self._cloned.items()
            if promotable and situation != "cold"
        )
        attributes = (
            f'<transient_attributes id="{number}"><instance_attributes id="status-{number}">{scores}'
            "</instance_attributes></transient_attributes>"
        )
        return _node_state(number, name, histories, attributes, lost=situation == "lost" and number == 2)

    def _histories(self, number: int, name: str) -> Iterator[str]:
        if self._fencing:
            started = number == len(self.nodes)
            outcome = _result("fence", *(("start", 0, 0) if started else ("monitor", 0, 7)), name, 1, _NO_PARAMETERS)
            yield f'<lrm_resource id="fence" class="stonith" type="fence_dummy">{outcome}</lrm_resource>'
        yield from _placed(self._places, name, 3, digests=True)
        for call, (resource, promotable) in enumerate(self._cloned.items(), len(self._places) + 1):
            if promotable and number == 1:
                operations = [("promote", 0, 0)]
            else:
                operations = [("start", 0, 0), ("monitor", 10_000, 0)]
            yield _history(resource, "Stateful" if promotable else "Dummy", name, 3 * call, operations, digests=True)


SHAPES: dict[str, Callable[[_Cluster, range], None]] = {
    "primitives": _Cluster.add_alone,
    "groups": lambda made, numbers: made.add_groups(numbers, 3),
    "clones": _Cluster.add_clones,
    "sets": lambda made, numbers: made.add_sets(numbers, 5),
    "many-nodes": _Cluster.add_alone,
    "all-down": _Cluster.add_banned,
    "one-group": lambda made, numbers: made.add_groups(numbers, len(numbers)),
    "one-set": lambda made, numbers: made.add_sets(numbers, len(numbers)),
}
"""How each shape of `shaped` adds its primitives."""


def _node_state(number: int, name: str, histories: str, attributes: str = "", *, lost: bool = False) -> str:
    member = 'in_ccm="false" crmd="offline" join="down"' if lost else 'in_ccm="true" crmd="online" join="member"'
    return (
        f'<node_state id="{number}" uname="{name}" {member} expected="member" crm-debug-origin="bench">'
        f"{_lrm(str(number), histories)}{attributes}</node_state>"
    )


def _lrm(identity: str, histories: str) -> str:
    return f'<lrm id="{identity}"><lrm_resources>{histories}</lrm_resources></lrm>'


def _placed(places: dict[str, str], node: str, calls: int, *, digests: bool) -> Iterator[str]:
    """Yield a node's history for the primitives in `places`, reserving `calls` call ids for each."""
    for count, (resource, place) in enumerate(places.items(), 1):
        operations = [("start", 0, 0), ("monitor", 10_000, 0)] if place == node else [("monitor", 0, 7)]
        yield _history(resource, "Dummy", node, calls * count, operations, digests=digests)


def _history(
    resource: str, agent: str, node: str, call: int, operations: list[tuple[str, int, int]], *, digests: bool
) -> str:
    results = "".join(
        _result(resource, *one, node, call + step, _digest(resource, one[1]) if digests else "")
        for step, one in enumerate(operations)
    )
    return f'<lrm_resource id="{resource}" class="ocf" provider="pacemaker" type="{agent}">{results}</lrm_resource>'


def _digest(resource: str, interval: int) -> str:
    timeout = ' CRM_meta_timeout="20000"' if interval else ""
    return md5(f' <parameters{timeout} fake="{resource[1:]}"/>\n'.encode(), usedforsecurity=False).hexdigest()


def _result(resource: str, operation: str, interval: int, code: int, node: str, call: int, digest: str) -> str:
    """Return the history entry of an operation that had its expected result."""
    key = f"{call}:1:{code}:00000000-0000-4000-8000-000000000000"
    name = f"{resource}_{'monitor_10000' if interval else 'last_0'}"
    return (
        f'<lrm_rsc_op id="{name}" operation_key="{resource}_{operation}_{interval}" operation="{operation}" '
        f'crm-debug-origin="bench" crm_feature_set="3.16.1" transition-key="{key}" transition-magic="0:{code};{key}" '
        f'exit-reason="" on_node="{node}" call-id="{call}" rc-code="{code}" op-status="0" interval="{interval}" '
        'last-rc-change="1690000000" exec-time="10" queue-time="0"' + (f' op-digest="{digest}"/>' if digest else "/>")
    )


def _primitive(number: int, agent: str = "Dummy") -> str:
    """Return a primitive named rNUMBER with one parameter and a monitor."""
    return (
        f'<primitive id="r{number}" class="ocf" provider="pacemaker" type="{agent}">'
        f'<instance_attributes id="r{number}-ia"><nvpair id="r{number}-fake" name="fake" value="{number}"/>'
        "</instance_attributes>"
        f'<operations><op id="r{number}-monitor" name="monitor" interval="10s" timeout="20s"/></operations></primitive>'
    )
