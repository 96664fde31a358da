"""A failure whose own entry has expired can still be cleaned up."""

from cib.requests import Request
from crmd.messages import ApplyCib, CleanupResource, UpdateAttribute
from manage.cib_backend import FileBackend
from manage.resources.operations.failure_cleanup import clean_up_failures
from tests.unit.crmd.stack import cib, dummy, running_cluster


def blocked():
    cluster = running_cluster("n1", "n2", cib=cib(dummy("a")))
    (node,) = cluster.where("a")
    cluster.results[node, "a", "stop"] = (1, 20)
    cluster.ask("n1", UpdateAttribute(1, node, "standby", "on", "forever"))
    cluster.run(1000)
    cluster.results.clear()
    # What the end of failure-timeout takes away.
    counts = (f"//nvpair[@name='{name}-a#stop_0']" for name in ("fail-count", "last-failure"))
    gone = ("//lrm_rsc_op[@id='a_last_failure_0']", *counts)
    cluster.ask("n1", ApplyCib(2, tuple(Request("delete", xpath=path) for path in gone)))
    cluster.run(1000)
    assert cluster.where("a") == [node]
    return cluster, node


def test_cleanup_in_a_cib_file_finds_the_expired_stop(tmp_path):
    cluster, _ = blocked()
    path = tmp_path / "cib.xml"
    path.write_bytes(cluster.controller("n1").document.to_bytes())
    assert "a_stop_0" in path.read_text()

    clean_up_failures(FileBackend(str(path)), "a")

    assert "a_stop_0" not in path.read_text()


def test_cleanup_finds_a_failed_stop_recorded_only_as_the_last_result():
    cluster, node = blocked()

    cluster.ask("n1", CleanupResource(3, "a", "", refresh=False))
    cluster.run(1000)

    assert cluster.where("a") == [other for other in cluster.names if other != node]
