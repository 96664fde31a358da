"""The results of the failover checks determine the entries of the attribute `not-ready`."""

import pytest

from manage.cib_backend import LiveBackend
from manage.health.failover_readiness.not_ready_attribute import mark_ready, publish_readiness, updated_entries
from manage.health.runner import read_state
from manage.state.status.failover_readiness import DIFFERENCE, UNREADY_ACTIVE, FailoverReason, ServiceFailover
from tests.unit.fake_nodes import FakeNodes

ADDED, KEPT, REMOVED = (True, True), (False, True), (False, False)


def outcome(node, results):
    """Return whether the service is listed afterwards, if it was not listed before and if it was."""
    return tuple("g" in updated_entries(node, old, results, {"mail": ("g",)}) for old in ([], ["g"]))


@pytest.mark.parametrize(
    ("node", "effect", "kind", "expected"),
    [
        ("passive", "blocks", "unit", ADDED),
        ("passive", "blocks", DIFFERENCE, ADDED),
        ("passive", "blocks", "data", REMOVED),
        ("passive", "blocks", "fencing", REMOVED),
        ("passive", "warns", "next-start", REMOVED),
        ("passive", "not-checked", "shared-storage", REMOVED),
        ("passive", "not-checked", "inspection", KEPT),
        ("active", "warns", UNREADY_ACTIVE, ADDED),
        ("active", "warns", DIFFERENCE, REMOVED),
    ],
)
def test_only_obstacles_on_the_node_itself_are_listed(node, effect, kind, expected):
    reasons = (FailoverReason(effect, kind, "", nodes=(node,)),)
    results = [ServiceFailover("mail", "ready", ("active",), ("good",), blocked=("passive",), reasons=reasons)]
    assert (outcome(node, results), outcome("good", results), outcome("banned", results)) == (expected, REMOVED, KEPT)


def test_a_stopped_service_keeps_its_entries():
    assert outcome("passive", []) == KEPT


def test_the_attribute_is_written_only_when_it_changes(monkeypatch, tmp_path):
    FakeNodes(monkeypatch, tmp_path, "primitive web Dummy", "primitive db Dummy")
    backend = LiveBackend()
    backend.client().update_attribute("not-ready", "db deleted", node="n2", lifetime="reboot")
    reason = FailoverReason("blocks", "unit", "", nodes=("n2",))
    results = [ServiceFailover("web", "blocked", ("n1",), blocked=("n2",), reasons=(reason,))]

    def values():
        return backend.parsed().root.xpath("status//nvpair[@name='not-ready']/@value")

    publish_readiness(backend, read_state(backend)[1], results)
    assert values() == ["db web"]
    written = backend.read()
    publish_readiness(backend, read_state(backend)[1], results)
    mark_ready(backend, "n1", "web")
    assert backend.read() == written
    mark_ready(backend, "n2", "web")
    assert values() == ["db"]
    mark_ready(backend, "n2", "db")
    assert values() == []
