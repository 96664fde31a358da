"""The check of node names in `crm cluster check`."""

import pytest

from heartbeat.file_changes import LinkNow, NodeSnapshot
from manage.health.findings.health_finding import UNSEEN, WRONG
from manage.health.node_checks import setup_checks


@pytest.mark.parametrize(
    ("reported", "levels"), [(("10.0.0.2", "192.0.2.2"), []), (("10.0.0.2", "192.0.2.7"), [WRONG]), ((), [UNSEEN])]
)
def test_name_may_resolve_to_an_address_outside_the_cluster_links(monkeypatch, reported, levels):
    monkeypatch.setattr(setup_checks, "addresses_of", lambda _: ("192.0.2.2",))
    monkeypatch.setattr(setup_checks, "addresses_by_node", lambda _, nodes: dict.fromkeys(nodes, reported))
    peer = NodeSnapshot("1", 0, (), (LinkNow("ucast eth1", "10.0.0.2", (), ()),))
    assert [line.level for line in setup_checks.wrong_names(None, "n1", {"n2": peer})] == levels
