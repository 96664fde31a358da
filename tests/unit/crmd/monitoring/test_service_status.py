"""Service status during recovery. A service that runs nowhere is never reported as healthy."""

from crmd.messages import UpdateAttribute
from manage.health.findings.health import ALL_RUN, findings
from manage.state.status.service_status import read_status_with_services
from tests.unit.crmd.stack import three


def told(cluster, name="a"):
    status = read_status_with_services(cluster.controller(cluster.acting_dc()).document.to_bytes())
    (service,) = (each for each in status.services if name in (part.name for part in each.parts))
    assert service.is_served or ALL_RUN not in [each.text for each in findings(status, [], [])]
    return service


def test_starting_service_is_not_reported_as_running():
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


def test_service_that_cannot_start_needs_attention():
    cluster = three()
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (1, 20)
    cluster.ask("n1", UpdateAttribute(1, cluster.where("a")[0], "standby", "on", "forever"))
    cluster.run(5000)
    service = told(cluster)
    assert (service.state, service.text) == ("down", "is down and needs attention")
    assert service.cause.startswith("start of a failed on n")


def test_stopping_service_is_not_confirmed_down_before_the_agent_returns():
    cluster = three()
    (node,) = cluster.where("a")
    cluster.results[node, "a", "stop"] = (0, 5000)
    for name in cluster.names:
        cluster.results[name, "a", "start"] = (1, 20)
    cluster.ask("n1", UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(3000)
    assert (told(cluster).is_served, told(cluster).is_found_down) == (False, False)
    cluster.run(8000)
    assert told(cluster).is_found_down


def without_history(cluster, node, **state):
    """The status as after a node has begun a new life, and before it is probed."""
    document = cluster.controller(cluster.acting_dc()).document.copy()
    (element,) = document.root.iterfind(f"status/node_state[@uname='{node}']")
    element.remove(element.find("lrm"))
    element.attrib.update(state)
    (service,) = (each for each in read_status_with_services(document).services if "a" in each.resources)
    return service


def test_unprobed_service_is_not_reported_as_down():
    cluster = three(stonith=True)
    (node,) = cluster.where("a")
    service = without_history(cluster, node)
    assert service.text.startswith(f"is being probed on {node} and will then be started on ")
    assert not service.is_found_down
    held = without_history(cluster, node, join="pending")
    assert (held.state, held.is_found_down) == ("waits", False)
    assert held.text == f"is considered down until it can be probed on {node}"
