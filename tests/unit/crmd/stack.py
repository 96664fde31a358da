"""Simulated clusters and final assertions that the controller tests share."""

from cib.configuration import node_id
from cib.typed_views.transient_node_attributes import transient_values
from tests.drivers.simulator.scripted_cluster import DEVICE, Stage


def cib(*resources: str, stonith: bool = False, options: str = "", nodes: tuple[str, ...] = ()) -> str:
    """Return a CIB with these resources. `stonith` adds a device that can fence every node."""
    device = (
        f'<primitive id="{DEVICE}" class="stonith" type="fence_sim"><instance_attributes id="fence-p">'
        f'<nvpair id="fence-h" name="pcmk_host_list" value="n1 n2 n3 n4 n5"/>'
        f'<nvpair id="fence-o" name="outlet" value="{DEVICE}"/></instance_attributes></primitive>'
    )
    entries = "".join(f'<node id="{name}" uname="{name}"/>' for name in nodes)
    return (
        '<cib crm_feature_set="3.20.5" validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0">'
        '<configuration><crm_config><cluster_property_set id="cib-bootstrap-options">'
        f'<nvpair id="o1" name="stonith-enabled" value="{str(stonith).lower()}"/>{options}'
        f"</cluster_property_set></crm_config><nodes>{entries}</nodes>"
        f"<resources>{device if stonith else ''}{''.join(resources)}</resources>"
        "<constraints/></configuration><status/></cib>"
    )


def option(name: str, value: str) -> str:
    """A cluster property."""
    return f'<nvpair id="o-{name}" name="{name}" value="{value}"/>'


def dummy(name: str, interval: str = "10s", meta: str = "", op: str = "") -> str:
    """A primitive with a recurring monitor."""
    return (
        f'<primitive id="{name}" class="ocf" provider="pacekeeper" type="Dummy">{meta}<operations>'
        f'<op id="{name}-m" name="monitor" interval="{interval}" timeout="20s"/>{op}</operations></primitive>'
    )


def group(name: str, *members: str) -> str:
    """A group."""
    return f'<group id="{name}">{"".join(members)}</group>'


def running_cluster(*names: str, cib: str, large: bool = False) -> Stage:
    """A cluster whose nodes are all up, joined and idle."""
    cluster = Stage(*names, cib=cib, large=large)
    cluster.boot(*cluster.names)
    cluster.run(20)
    cluster.install(*cluster.names)
    cluster.settle()
    return cluster


STACK = (dummy("a"), group("g", dummy("b"), dummy("c")))


def two(*, stonith: bool = False, options: str = "") -> Stage:
    return running_cluster("n1", "n2", cib=cib(*STACK, stonith=stonith, options=options))


def three(*, stonith: bool = False, options: str = "") -> Stage:
    return running_cluster("n1", "n2", "n3", cib=cib(*STACK, stonith=stonith, options=options))


def everything_runs_once(cluster: Stage, *resources: str) -> None:
    for resource in resources or ("a", "b", "c"):
        assert len(cluster.where(resource)) == 1, f"{resource} runs on {cluster.where(resource)}"
    assert cluster.violations == []


def attributes_of(cluster: Stage, node: str) -> dict[str, str]:
    document = cluster.controller(cluster.acting_dc()).document
    return transient_values(document, node_id(document, node))
