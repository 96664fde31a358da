"""The configuration that a new node writes by itself is not mistaken for an administrator's change."""

import pytest

from cib.property_requests import set_property
from cib.typed_views.empty_cib import empty_document, is_unconfigured
from crmd.messages import ApplyCib
from lab.simulator.scripted_cluster import Stage

pytestmark = pytest.mark.simulation


def test_a_lone_dc_is_unconfigured_until_an_administrator_changes_something():
    stage = Stage("a", cib=empty_document().to_bytes().decode())
    stage.boot("a")
    stage.run(10)
    stage.install("a")
    stage.settle()
    assert b"dc-version" in stage.controller("a").document.to_bytes()
    assert is_unconfigured(stage.controller("a").document)

    stage.ask("a", ApplyCib(1, (set_property("maintenance-mode", "true"),)))
    stage.run(1000)
    assert not is_unconfigured(stage.controller("a").document)
