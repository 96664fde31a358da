"""Every part of a constraint takes effect, is rejected, or is reported as ineffective."""

import pytest

from cib.checks import check
from cib.document import Document
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run


@pytest.fixture
def cib(tmp_path):
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    run(
        path,
        "configure primitive pg ocf:pacekeeper:Stateful",
        "configure clone pgs pg meta promotable=true",
        force=True,
    )
    return path


def test_the_role_of_a_location_with_a_rule_is_shown_as_entered(cib):
    line = "location l pgs role=Promoted rule -inf: #uname eq beta"
    ran = run(cib, f"configure {line}", "configure show l")
    assert not ran.failed
    assert ran.out.replace("\\", "").split() == line.split()


@pytest.mark.parametrize(
    ("line", "error"),
    [
        ("order o ( db pgs sequential=flase ) site", "'flase' is not a value of sequential"),
        ("order o db pgs site require-all=some", "'some' is not a value of require-all"),
        ("order o [ db pgs ] sequential=true ( vip web )", "'sequential=' belongs to no resource set"),
        ("order o db pgs symmetrical=true symmetrical=false", "contradicts 'symmetrical=true'"),
        ("location l pgs role=Promoted 10: beta role=Started", "contradicts 'role=Promoted'"),
        ("location l db resource-discovery=never resource-discovery=always 10: beta", "contradicts"),
    ],
)
def test_an_option_that_would_be_dropped_is_rejected(cib, line, error):
    before = cib.read_text()
    ran = run(cib, f"configure {line}")
    assert (ran.failed, ran.cib) == (True, before)
    assert error in ran.err


@pytest.mark.parametrize(
    ("line", "warning"),
    [
        ("location l pgs role=Unpromoted -inf: beta", "also applies to the promoted instance"),
        ("location l pgs rule $role=Stopped -inf: #uname eq beta", "does not select a node"),
        ("colocation c inf: site [ db pgs ]", "ignores require-all=false"),
    ],
)
def test_the_shell_warns_of_an_ineffective_part(cib, line, warning):
    assert warning in run(cib, f"configure {line}").err


def _set(attributes):
    return f'<resource_set id="s" {attributes}><resource_ref id="db"/><resource_ref id="site"/></resource_set>'


_RULE = '<rule id="r" score="1" {}><expression id="e" attribute="a" operation="defined"/></rule>'


@pytest.mark.parametrize(
    ("tag", "attributes", "content", "warning"),
    [
        ("rsc_order", "", _set('role="Promoted"'), "role=Promoted"),
        ("rsc_colocation", 'score="1"', _set('action="promote"'), "action=promote"),
        ("rsc_colocation", 'score="1" influence="nope"', _set(""), "influence=nope"),
        ("rsc_order", 'first="db" then="site"', f"<lifetime>{_RULE.format('')}</lifetime>", "the lifetime"),
        ("rsc_location", 'rsc="db"', '<rule id="o" score="1">' + _RULE.format('role="Promoted"') + "</rule>", "nested"),
        ("rsc_order", "", _set('action="start" role="Started" require-all="false"'), ""),
    ],
)
def test_verification_reports_an_ineffective_part_in_xml(tag, attributes, content, warning):
    xml = TWO_NODES.replace("</constraints>", f'<{tag} id="x" {attributes}>{content}</{tag}></constraints>')
    found = [each.text for each in check(Document.from_bytes(xml.encode())) if each.code == "setting.ineffective"]
    assert [warning in text for text in found] == [True] * bool(warning)
