"""`rsc-pattern` is a POSIX extended regular expression that cannot stall the scheduler."""

from __future__ import annotations

import pytest
from lxml import etree

from cib.values.rules import passes
from pengine.scheduler import schedule
from pengine.unpack import unpack_element

CIB = """<cib crm_feature_set="3.16.0" have-quorum="1" dc-uuid="1" validate-with="pacemaker-3.9">
<configuration><crm_config><cluster_property_set id="o">
<nvpair id="o1" name="stonith-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"><instance_attributes id="a"><nvpair id="a1" name="weight-db" value="70"/>
</instance_attributes></node><node id="2" uname="n2"/></nodes>
<resources><primitive id="{name}" class="ocf" provider="pacemaker" type="Dummy"/></resources>
<constraints>{constraint}</constraints></configuration><status>
<node_state id="1" uname="n1" in_ccm="true" crmd="online" join="member" expected="member"/>
<node_state id="2" uname="n2" in_ccm="true" crmd="online" join="member" expected="member"/></status></cib>"""


def places(constraint: str, name: str = "db1") -> tuple[list[str], list[str]]:
    """The nodes to which the resource is started, and the notes."""
    outcome = schedule(unpack_element(etree.fromstring(CIB.format(name=name, constraint=constraint))), 1_700_000_000)
    actions = [item for synapse in outcome.graph.synapses for item in synapse.actions]
    starts = [item.node_name or "" for item in actions if item.task_key == f"{name}_start_0"]
    return starts, list(outcome.notes)


def ban(pattern: str) -> str:
    return f'<rsc_location id="l" rsc-pattern="{pattern}" node="n1" score="-INFINITY"/>'


def test_character_classes_and_word_boundaries_follow_posix() -> None:
    for pattern in ("^db[[:digit:]]$", "\\&lt;db1\\&gt;", "!^web", "d{1}b"):
        assert places(ban(pattern))[0] == ["n2"], pattern
    assert places(ban("\\D"))[0] == ["n1"], "an escaped letter is that letter"


def test_catastrophic_backtracking_is_avoided() -> None:
    assert places(ban("^(d+)+$"), "d" * 200 + "x")[0] == ["n1"]


def test_invalid_pattern_is_ignored_and_reported() -> None:
    starts, notes = places(ban("db[[:number:]]"))
    assert starts == ["n1"]
    assert any("there is no class [:number:]" in note for note in notes)


def test_capture_groups_expand_in_rule_attributes() -> None:
    rule = '<rule id="r" score-attribute="weight-%1"><expression id="e" attribute="#uname" operation="defined"/></rule>'
    starts, _ = places(f'<rsc_location id="l" rsc-pattern="^([[:alpha:]]+)[0-9]$">{rule}</rsc_location>'
                       '<rsc_location id="m" rsc="db1" node="n2" score="60"/>')  # fmt: skip
    assert starts == ["n1"], "70 by the pattern, 60 on the other node"


@pytest.mark.parametrize(
    ("score", "expression", "banned", "evaluations"),
    [
        ('score="-INFINITY"', 'attribute="weight-db" operation="defined"', {"db", "web"}, 2),
        ('score="-INFINITY"', 'attribute="weight-%0" operation="defined"', {"db"}, 4),
        ('score="-INFINITY"', 'attribute="#uname" operation="eq" value="avoid" value-source="meta"', {"web"}, 4),
        ('score-attribute="weight-%0"', 'attribute="#uname" operation="defined"', {"db"}, 4),
    ],
)
def test_a_rule_is_evaluated_for_each_resource_only_if_needed(monkeypatch, score, expression, banned, evaluations):
    calls = []
    monkeypatch.setattr("pengine.placement.locations.passes", lambda *given: calls.append(1) or passes(*given))
    rule = f'<rule id="r" {score}><rule id="inner"><expression id="e" {expression}/></rule></rule>'
    web = (
        '<primitive id="web" class="ocf" provider="pacemaker" type="Dummy">'
        '<meta_attributes id="m"><nvpair id="m1" name="avoid" value="n1"/></meta_attributes></primitive></resources>'
    )
    cib = CIB.format(name="db", constraint=f'<rsc_location id="l" rsc-pattern=".+">{rule}</rsc_location>')
    cib = cib.replace("</resources>", web).replace('"70"', '"-INFINITY"')

    cluster = schedule(unpack_element(etree.fromstring(cib)), 1_700_000_000).cluster

    assert {each.resource.id for each in cluster.locations if each.scores.get(0, 0) < 0} == banned
    assert len(calls) == evaluations
