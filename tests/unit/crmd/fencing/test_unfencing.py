"""A node is unfenced before it runs resources: once per incarnation, and again after a device changes."""

from cib.requests import Request
from crmd.messages import ApplyCib
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import STACK, attributes_of, cib, everything_runs_once, running_cluster

OFF, ON = (f'name="stonith-enabled" value="{value}"' for value in ("false", "true"))


def fabric(name: str, **parameters: str) -> str:
    """A device that cuts nodes off from disks; its `on` is unfencing."""
    given = {"pcmk_host_list": "n1 n2 n3", "outlet": name} | parameters
    pairs = "".join(f'<nvpair id="{name}-{key}" name="{key}" value="{value}"/>' for key, value in given.items())
    return (
        f'<primitive id="{name}" class="stonith" type="fence_fabric"><meta_attributes id="{name}-m">'
        f'<nvpair id="{name}-provides" name="provides" value="unfencing"/></meta_attributes>'
        f'<instance_attributes id="{name}-p">{pairs}</instance_attributes></primitive>'
    )


def started(*devices: str) -> Stage:
    return running_cluster("n1", "n2", "n3", cib=cib(*devices, *STACK).replace(OFF, ON))


def let_in(cluster: Stage) -> list[str]:
    """Which device let which node in, in order."""
    return [line.split(None, 1)[1] for line in cluster.trace if " lets " in line]


def test_every_device_unfences_each_node_before_any_start() -> None:
    cluster = started(fabric("san-a"), fabric("san-b"))
    assert sorted(let_in(cluster)) == [f"san-{each} lets n{node} in" for each in "ab" for node in (1, 2, 3)]
    everything_runs_once(cluster)
    for node in cluster.names:
        mine = [line for line in cluster.trace if f" lets {node} in" in line or f"{node} agent " in line]
        assert " lets " in mine[0]
        assert " lets " in mine[1]
        assert attributes_of(cluster, node)["#digests-all"].count("fence_fabric") == 2
    assert int(attributes_of(cluster, "n1")["#node-unfenced"]) > 0


def test_node_is_unfenced_once_per_incarnation() -> None:
    cluster = started(fabric("san"))
    cluster.trace.clear()
    cluster.run(1000)
    cluster.kill_controller(cluster.acting_dc())
    cluster.run(5000)
    cluster.settle()
    assert let_in(cluster) == [], "another DC reads that it was done"

    cluster.stop_node("n3")
    cluster.run_until(lambda: not cluster.machines["n3"].powered)
    cluster.settle()
    cluster.boot("n3")
    cluster.install(*cluster.names)
    cluster.run(1000)
    cluster.settle()
    assert let_in(cluster) == ["san lets n3 in"]


def test_device_parameter_change_unfences_all_nodes_again() -> None:
    cluster = started(fabric("san"))
    cluster.trace.clear()
    other_key = (
        b'<primitive id="san"><instance_attributes id="san-p"><nvpair id="san-key" name="devices" value="/dev/sdc"/>'
        b"</instance_attributes></primitive>"
    )
    cluster.ask("n1", ApplyCib(5, (Request("modify", section="resources", xml=other_key),)))
    cluster.run(3000)
    cluster.settle()
    assert sorted(let_in(cluster)) == [f"san lets n{node} in" for node in (1, 2, 3)]
    everything_runs_once(cluster)


def test_last_node_unfences_itself() -> None:
    """Nobody else is there who could tell the device."""
    document = cib(fabric("san"), *STACK, nodes=("n1",)).replace(OFF, ON)
    cluster = running_cluster("n1", cib=document)
    assert let_in(cluster) == ["san lets n1 in"]
    everything_runs_once(cluster)
