"""A pair keeps its measured power-off times through restarts, and outside its configuration."""

from cib.requests import Request
from crmd.messages import ApplyCib, CibApplied
from crmd.recorded.fencer_adapter import devices_of
from stonith.events import PowerOffMeasured
from stonith.power_off_times import power_off_ms, published_times
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import option, three, two


def device_of(cluster: Stage, node: str):
    return devices_of(cluster.controller(node).document, concurrent=True).devices[0]


def measure(cluster: Stage, by: str, target: str, took_ms: int, device=None) -> None:
    effect = PowerOffMeasured(device or device_of(cluster, by), target, took_ms)
    cluster.controller(by)._member.local_fencer.measurements.append(effect)  # noqa: SLF001
    cluster.run(2000)


def known(cluster: Stage, target: str) -> list[int | None]:
    """Return the measurement in the CIB of each running node."""
    names = [each.name for each in cluster.live()]
    return [power_off_ms(cluster.controller(name).document, device_of(cluster, name), target) for name in names]


def apply(cluster: Stage, request: Request) -> None:
    cluster.ask("n1", ApplyCib(1, (request,)))
    cluster.run(2000)
    assert isinstance(cluster.answers[-1][2], CibApplied), cluster.answers[-1]


def set_hosts(cluster: Stage, hosts: str) -> None:
    apply(cluster, Request("modify", section="resources", xml=f'<nvpair id="fence-h" value="{hosts}"/>'.encode()))


def stop(cluster: Stage, *names: str) -> None:
    for name in names:
        cluster.stop_node(name)
        cluster.run_until(lambda name=name: not cluster.machines[name].powered)
        cluster.run(2000)


def start(cluster: Stage, *names: str) -> None:
    cluster.boot(*names)
    cluster.run(20)
    cluster.install(*(each.name for each in cluster.live()))
    cluster.run(2000)


def test_either_node_publishes_a_measurement_without_a_new_configuration_or_transition():
    cluster = two(stonith=True)
    before = cluster.controller("n1").document.to_disk_bytes(), len(cluster.graphs)
    measure(cluster, "n1", "n2", 1000)
    measure(cluster, "n2", "n1", 4000)
    assert (known(cluster, "n2"), known(cluster, "n1")) == ([1000, 1000], [4000, 4000])
    assert (cluster.controller("n1").document.to_disk_bytes(), len(cluster.graphs)) == before
    version = cluster.controller("n1").document.version
    measure(cluster, "n1", "n2", 990)
    assert cluster.controller("n1").document.version == version


def test_a_real_fencing_is_measured_without_interrupting_the_recovery():
    cluster = two(stonith=True, options=option("stonith-action", "off"))
    cluster.fence_ms = 1450
    dc = cluster.acting_dc()
    other = "n1" if dc == "n2" else "n2"
    cluster.install(dc, lost=(other,))
    cluster.run(120_000)
    assert known(cluster, other) == [1500]
    assert cluster.told("transition.aborted") == []


def test_a_measurement_waits_for_a_dc():
    cluster = two(stonith=True)
    dc = cluster.acting_dc()
    other = "n1" if dc == "n2" else "n2"
    cluster.power_cut(dc)
    measure(cluster, other, dc, 9000)
    assert known(cluster, dc) == [None]
    cluster.install(other, lost=(dc,))
    cluster.run(2000)
    assert known(cluster, dc) == [9000]


def test_the_newer_measurement_survives_a_restart_of_both_nodes():
    for measurer, target in (("n1", "n2"), ("n2", "n1")):
        cluster = two(stonith=True)
        measure(cluster, measurer, target, 1000)
        stop(cluster, target)
        measure(cluster, measurer, target, 9000)
        stop(cluster, measurer)
        start(cluster, "n1", "n2")
        assert known(cluster, target) == [9000, 9000]


def test_the_target_restores_a_measurement_that_its_peer_has_lost():
    cluster = two(stonith=True)
    measure(cluster, "n1", "n2", 1000)
    stop(cluster, "n1", "n2")
    cluster.machines["n1"].disk.power_off_times = {}
    start(cluster, "n1", "n2")
    assert known(cluster, "n2") == [1000, 1000]


def test_a_discarded_measurement_returns_neither_with_the_old_parameters_nor_with_an_absent_node():
    cluster = two(stonith=True)
    measure(cluster, "n1", "n2", 1000)
    stop(cluster, "n2")
    set_hosts(cluster, "n1 n2")
    assert known(cluster, "n2") == [None]
    set_hosts(cluster, "n1 n2 n3 n4 n5")
    start(cluster, "n2")
    assert known(cluster, "n2") == [None, None]


def test_the_measurement_of_a_device_that_changed_during_the_fencing_is_discarded():
    cluster = two(stonith=True)
    former = device_of(cluster, "n1")
    set_hosts(cluster, "n1 n2")
    measure(cluster, "n1", "n2", 1000, former)
    set_hosts(cluster, "n1 n2 n3 n4 n5")
    assert known(cluster, "n2") == [None, None]


def test_an_earlier_copy_of_the_cib_does_not_restore_a_faster_measurement():
    cluster = two(stonith=True)
    measure(cluster, "n1", "n2", 1000)
    earlier = cluster.controller("n1").document.copy()
    measure(cluster, "n1", "n2", 9000)
    earlier.root.set("epoch", "99")
    apply(cluster, Request("replace", xml=earlier.to_bytes()))
    assert known(cluster, "n2") == [9000, 9000]
    apply(cluster, Request("delete", xpath="/cib/status/power_off_times"))
    assert known(cluster, "n2") == [9000, 9000]


def test_only_a_pair_has_records():
    cluster = three(stonith=True)
    measure(cluster, "n1", "n2", 1000)
    assert not published_times(cluster.controller("n1").document)
    cluster = two(stonith=True)
    measure(cluster, "n1", "n2", 1000)
    apply(cluster, Request("create", section="nodes", xml=b'<node id="3" uname="n3"/>'))
    assert not published_times(cluster.controller("n1").document)
