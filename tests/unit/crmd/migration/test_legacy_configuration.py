"""A configuration from an old version runs without being rewritten."""

from __future__ import annotations

from cib.property_requests import set_property
from crmd.messages import ApplyCib
from tests.drivers.simulator.scripted_cluster import Stage
from tests.unit.crmd.stack import cib, dummy, option


def old_cluster() -> Stage:
    text = cib(dummy("vip"), options=option("expected-quorum-votes", "2"))
    text = text.replace('name="stonith-enabled"', 'name="stonith_enabled"')
    assert "pacemaker-3.9" in text
    assert "stonith_enabled" in text
    return Stage("n1", "n2", cib=text.replace("pacemaker-3.9", "pacemaker-2.10"))


def test_old_configuration_runs_and_ignored_settings_are_reported() -> None:
    cluster = old_cluster()
    cluster.boot("n1", "n2")
    cluster.install("n1", "n2")
    cluster.settle()
    assert len(cluster.where("vip")) == 1
    assert any("expected-quorum-votes=2 is dropped" in text for text in cluster.state("n2").advice)
    document = cluster.controller("n1").document
    assert document.root.get("validate-with") == "pacemaker-2.10"
    assert b'name="stonith_enabled"' in document.to_bytes()


def test_legacy_option_name_takes_effect_at_runtime() -> None:
    cluster = old_cluster()
    cluster.boot("n1", "n2")
    cluster.install("n1", "n2")
    cluster.settle()
    cluster.ask("n1", ApplyCib(1, (set_property("default-resource-stickiness", "100"),)))
    cluster.ask("n1", ApplyCib(2, (set_property("symmetric_cluster", "false"),)))
    cluster.run(5000)
    assert cluster.where("vip") == []
