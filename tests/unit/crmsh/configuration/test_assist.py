"""Tests for `configure assist`."""

from __future__ import annotations

from pathlib import Path

import pytest

from manage.state.command_outcomes.predicted_actions import plan_of
from tests.unit.crmsh.samples import EMPTY, TWO_NODES
from tests.unit.crmsh.shell import run

WEB = "params configfile=/etc/{0}.conf port=80 op monitor interval=10s timeout=20s op start timeout=60s meta priority=1"


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(EMPTY)
    return path


def test_template_extracts_the_common_settings_of_primitives(cib: Path) -> None:
    lines = [f"primitive {name} apache {WEB.format(name)}" for name in ("a", "b")]
    ran = run(cib, "configure", *lines, "assist template a b", "show")
    assert ran.out == (
        "rsc_template template-apache-1 apache \\\n\tparams port=80 \\\n\tmeta priority=1 \\\n"
        "\top monitor interval=10s timeout=20s \\\n\top start timeout=60s interval=0\n"
        'primitive a @template-apache-1 \\\n\tparams configfile="/etc/a.conf"\n'
        'primitive b @template-apache-1 \\\n\tparams configfile="/etc/b.conf"\n'
    )
    assert "template created: template-apache-1" in ran.err


def test_extracting_a_template_does_not_affect_running_resources(cib: Path) -> None:
    cib.write_text(TWO_NODES)
    before = plan_of(TWO_NODES.encode())
    assert plan_of(run(cib, "configure assist template web db").cib.encode()) == before


def test_template_requires_one_agent_and_primitives_without_a_template(cib: Path) -> None:
    lines = ("primitive a Dummy", "primitive b apache", "primitive c Dummy", "group g c", "assist template c")
    said = run(cib, "configure", *lines, *(f"assist template {words}" for words in ("a b", "c a", "g", "x"))).err
    assert "same agent, but they use Dummy, apache" in said
    assert "'c' already uses the template 'template-dummy-1'" in said
    assert "'g' is a group" in said
    assert "there is no primitive 'x'" in said


def test_weak_bond_is_a_colocation_with_a_dummy_resource(cib: Path) -> None:
    ran = run(
        cib, "configure", "primitive a Dummy", "primitive b Dummy", "assist weak-bond a b", "show place-constraint-1"
    )
    assert ran.out == "colocation place-constraint-1 inf: ( a b ) place-dummy-1\n"
    assert "there is no resource 'x'" in run(cib, "configure assist weak-bond a x").err
