"""What is said of services while a cluster of real controllers recovers: at no moment is well what runs nowhere."""

from crmd.messages import UpdateAttribute
from crmsh.status.health import ALL_RUN, findings
from crmsh.status.served import read_served
from tests.unit.crmd.stack import three


def told(cluster, name="a"):
    status = read_served(cluster.controller(cluster.acting_dc()).document.to_bytes())
    (service,) = (each for each in status.services if name in (part.name for part in each.parts))
    assert service.is_served or ALL_RUN not in [each.text for each in findings(status, [], [])]
    return service


def test_a_start_that_takes_long_is_no_running_service():
    cluster = three()
    (node,) = cluster.where("a")
    assert (told(cluster).state, told(cluster).nodes) == ("runs", (node,))
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (0, 9000)
    cluster.ask("n1", UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(3000)
    service = told(cluster)
    assert (service.state, service.is_served, len(service.targets)) == ("changing", False, 1)
    cluster.results.clear()
    cluster.run(9000)
    cluster.settle()
    assert told(cluster).nodes == service.targets


def test_a_service_of_a_lost_node_waits_for_its_fencing():
    cluster = three(stonith=True)
    cluster.fence_ms = 8000
    (victim,) = cluster.where("b")
    cluster.crash_and_view(victim)
    cluster.run(3000)
    assert (told(cluster, "b").state, told(cluster, "b").awaited) == ("waits", (victim,))
    cluster.run(9000)
    assert told(cluster, "b").state == "runs"


def test_what_can_start_nowhere_needs_somebody():
    cluster = three()
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (1, 20)
    cluster.ask("n1", UpdateAttribute(1, cluster.where("a")[0], "standby", "on", "forever"))
    cluster.run(5000)
    service = told(cluster)
    assert (service.state, service.text) == ("down", "is down, and needs somebody")
    assert service.cause.startswith("start of a failed on n")
