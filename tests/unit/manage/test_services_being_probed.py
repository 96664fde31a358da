"""After maintenance mode, a service that waits for its probes is not reported as down."""

from manage.state.status.service_status import read_status_with_services
from tests.unit.crmsh.staged import cluster_with, crm


def test_running_services_are_only_being_probed():
    cluster = cluster_with("primitive a Dummy", "primitive b Dummy", "clone copies b")
    crm(cluster, "maintenance on")
    cluster.settle()
    crm(cluster, "maintenance off")
    seen = set()
    for _ in range(150):
        services = read_status_with_services(cluster.controller("n1").document.copy()).services
        seen |= {(each.text, each.is_presumed_up, each.targets) for each in services if each.state == "changing"}
        cluster.run(1)
    assert seen == {("is being probed, and was running before", True, ())}
