"""A cleanup erases only the history of resources that failed."""

import pytest

from cib.status import is_recorded_failure
from crmd.messages import CleanupResource
from manage.cib_backend import FileBackend
from manage.resources.operations.failure_cleanup import clean_up_failures
from tests.unit.crmd.stack import cib, dummy, running_cluster


def found_running():
    """Return a cluster in which a probe has found the resource `a` running."""
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a")))
    cluster.ask("n1", CleanupResource(1, "a", refresh=True))
    cluster.run(1000)
    assert b"a_last_failure_0" in cluster.controller("n1").document.to_bytes()
    return cluster


def orders_after(cluster, request):
    before = len(cluster.told("order"))
    cluster.ask("n1", request)
    cluster.run(1000)
    return cluster.told("order")[before:]


@pytest.mark.parametrize("resource", ["a", ""])
def test_a_probe_that_found_the_resource_running_is_kept(resource):
    assert orders_after(found_running(), CleanupResource(2, resource, refresh=False)) == []


def test_the_probe_is_kept_in_a_file_too(tmp_path):
    path = tmp_path / "cib.xml"
    before = found_running().controller("n1").document.to_bytes()
    path.write_bytes(before)

    clean_up_failures(FileBackend(str(path)), "a")

    assert path.read_bytes() == before


def test_a_cleanup_of_one_operation_keeps_the_failures_of_others():
    cluster = found_running()
    cluster.process_dies(cluster.where("a")[0], "a")
    cluster.run_until(lambda: cluster.started("a") == 2)
    cluster.settle()

    assert not orders_after(cluster, CleanupResource(2, "a", refresh=False, operation="start"))
    assert not orders_after(cluster, CleanupResource(3, "a", refresh=False, operation="monitor", interval_ms=7))
    assert orders_after(cluster, CleanupResource(4, "a", refresh=False, operation="monitor"))


@pytest.mark.parametrize(
    ("interval_ms", "rc", "status", "is_failure"),
    [
        (0, 0, 0, False),
        (0, 7, 0, False),
        (0, 8, 0, False),
        (0, 1, 0, True),
        (0, 5, 0, True),
        (0, 9, 0, True),
        (0, 190, 0, True),
        (0, 0, 2, True),
        (1000, 0, 0, True),
        (1000, 8, 0, True),
    ],
)
def test_which_unexpected_monitor_results_are_failures(interval_ms, rc, status, is_failure):
    assert is_recorded_failure("a_last_failure_0", "monitor", interval_ms, rc, status) is is_failure
