"""Status and health report a failed scheduler run, until a run succeeds."""

from manage.health.findings.health_finding import WRONG
from manage.health.runner import assess, read_state


def test_status_and_health_report_a_failed_scheduler_run(make_nodes):
    nodes = make_nodes("primitive web ocf:pacekeeper:Dummy")

    def reported():
        backend = nodes.context().backend
        data, status = read_state(backend)
        levels = [each.level for each in assess(backend, status, data, ()) if each.code == "notices.scheduler-failed"]
        return levels, "The scheduler failed" in nodes.crm("status").out

    for machine in nodes.cluster.machines.values():
        machine.worker_deaths = 10**6
    nodes.succeeds("resource stop web")
    nodes.cluster.run(3000)
    assert reported() == ([WRONG], True)

    for machine in nodes.cluster.machines.values():
        machine.worker_deaths = 0
    nodes.cluster.run(10_000)
    assert reported() == ([], False)
