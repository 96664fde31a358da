"""References are updated when a resource joins or leaves a group or clone. Ineffective constraints are reported."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from crmsh.tools import crm_resource, crm_verify
from manage.cib_backend import FileBackend
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.frontend.drafts.text_editing import replace_from_text
from manage.health.runner import examine
from manage.state.command_outcomes.predicted_actions import plan_of
from tests.pacemaker import PEER, needs_peer
from tests.unit.crmsh.shell import Ran, run

NODE = '<node_state id="{0}" uname="{0}" in_ccm="true" crmd="online" join="member" expected="member"/>'
CLUSTER = f"""\
<cib crm_feature_set="3.15.0" validate-with="pacemaker-3.9" epoch="1" num_updates="0" admin_epoch="0" have-quorum="1"
     dc-uuid="n1">
  <configuration>
    <crm_config><cluster_property_set id="cib-bootstrap-options">
      <nvpair id="fencing" name="stonith-enabled" value="false"/>
    </cluster_property_set></crm_config>
    <nodes><node id="n1" uname="n1"/><node id="n2" uname="n2"/></nodes>
    <resources>{"".join(f'<primitive id="{n}" class="ocf" provider="pacemaker" type="Stateful"/>' for n in "abcd")}
    </resources>
    <constraints/>
  </configuration>
  <status>{NODE.format("n1")}{NODE.format("n2")}</status>
</cib>
"""
REFERRING = "type:location type:colocation type:order type:rsc_ticket type:tag"
ALL_KINDS = (
    "location l {0} -inf: n1",
    "location ls {{ {0} d }} 5: n2",
    "colocation with inf: {0} c",
    "order after Mandatory: c {0}",
    "order chain Mandatory: c {0} d",
    "rsc_ticket site T: {0}",
    "tag t {0} d",
    "location lt t 7: n2",
)


@pytest.fixture
def cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(CLUSTER)
    monkeypatch.setenv("CIB_file", str(path))
    return path


def configure(cib: Path, *lines: str) -> Ran:
    ran = run(cib, "configure", *lines)
    assert not ran.failed, ran.err
    return ran


def shown(cib: Path) -> set[str]:
    return set(run(cib, f"configure show {REFERRING}").out.splitlines())


def typed(name: str) -> list[str]:
    return [line.format(name) for line in ALL_KINDS]


def about(name: str) -> set[str]:
    return set(typed(name))


def with_xml(cib: Path, resources: str, constraints: str, tags: str = "") -> None:
    text = CLUSTER.replace("</resources>", f"{resources}</resources>")
    cib.write_text(text.replace("<constraints/>", f"<constraints>{constraints}</constraints><tags>{tags}</tags>"))


@pytest.mark.parametrize("cloning", ["clone cl {}", "ms cl {}", "clone cl {} meta promotable=true"])
@pytest.mark.parametrize(("named", "cloned"), [("a", "a"), ("g", "g"), ("b", "g")])
def test_cloning_retargets_all_references_to_the_clone(cib: Path, cloning: str, named: str, cloned: str) -> None:
    configure(cib, *(["group g a b"] if cloned == "g" else []), *typed(named))
    ran = configure(cib, cloning.format(cloned))
    assert f"location l now refers to cl instead of {named}" in ran.err
    assert shown(cib) == about("cl")
    assert crm_verify.main(["-x", str(cib)]) == 0
    configure(cib, "delete site")
    starts = [each for each in plan_of(cib.read_bytes()) if each.startswith("will start a")]
    assert starts
    assert not any("n1" in each for each in starts)


@needs_peer
def test_pacemaker_finds_no_invalid_constraint_after_cloning(cib: Path) -> None:
    configure(cib, "group g a b", *typed("g"), "location lb b 1: n1", "commit", "clone cl g")
    cib.write_bytes(PEER.convert(cib.read_bytes()))
    done = PEER.run("crm_verify", "-x", cib)
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("way", ["filter", "update", "push", "replace", "xml"])
def test_loading_a_text_with_a_new_clone_retargets_references(cib: Path, tmp_path: Path, way: str) -> None:
    configure(cib, "group g a b", *typed("g"))
    text = tmp_path / "text"
    text.write_text(("" if way == "update" else run(cib, "configure show").out) + "clone cl g\n")
    if way == "xml":
        group = WorkingCopy.from_bytes(cib.read_bytes())
        group.enter("clone cl g")
        whole = group.text
        clone = whole[whole.index("<clone") : whole.index("</clone>")] + "</clone>"
        text.write_text(f"<configuration><resources>{clone}</resources></configuration>")
    lines = {"filter": f"filter '{shutil.which('cat')} {text}'", "xml": f"load xml update {text}"}
    configure(cib, lines.get(way, f"load {way} {text}"))
    assert shown(cib) == about("cl")


def test_draft_forms_and_texts_retarget_references(cib: Path) -> None:
    configure(cib, "group g a b", "location l g -inf: n1")
    by_form, by_text = (WorkingCopy.from_bytes(cib.read_bytes()) for _ in range(2))
    by_form.put(parse_line("clone cl g"))
    replace_from_text(by_text, "group g a b\nclone cl g", by_text.find_all("g"))
    assert by_form.notices == by_text.notices == ["location l now refers to cl instead of g"]


def test_joining_a_cloned_group_retargets_the_members_constraints(cib: Path) -> None:
    configure(cib, "group g b", "clone cl g", *typed("a"), "commit", "modgroup g add a")
    assert shown(cib) == about("cl")


def test_new_constraint_on_a_cloned_resource_targets_the_clone(cib: Path) -> None:
    ran = configure(cib, "clone cl a", "tag t a", "commit", "location l a -inf: n1", "location lt t 1: n1")
    assert "location l now refers to cl instead of a" in ran.err
    assert shown(cib) == {"location l cl -inf: n1", "tag t cl", "location lt t 1: n1"}


def test_a_tag_that_no_constraint_names_keeps_its_members(cib: Path) -> None:
    configure(cib, "group g a b", "tag t b", "commit", "clone cl g")
    assert shown(cib) == {"tag t b"}


def test_cloning_a_group_removes_constraints_that_it_implies(cib: Path) -> None:
    configure(cib, "group g a b", "order o Mandatory: a b", "colocation w inf: b a", "order s Mandatory: c a b d")
    assert "order o removed: cl already implies it" in configure(cib, "clone cl g").err
    assert shown(cib) == {"order s Mandatory: c cl d"}


@pytest.mark.parametrize("line", ["order o Mandatory: b a", "order o Mandatory: a c b", "colocation o -inf: a b"])
def test_constraint_that_cannot_be_retargeted_blocks_the_commit(cib: Path, line: str) -> None:
    assert not run(cib, "configure", "group g a b", line, "commit force").failed
    ran = run(cib, "configure clone cl g")
    assert ran.failed
    assert "o cannot be updated automatically" in ran.err
    assert "<clone" not in ran.cib


def test_template_and_pattern_references_cannot_be_retargeted(cib: Path) -> None:
    configure(cib, "rsc_template tp ocf:pacemaker:Dummy", "primitive e @tp", "order o Mandatory: c tp")
    configure(cib, "location p /^a/ -inf: n1")
    assert (
        "order o cannot be updated automatically: it refers to the template of e"
        in run(cib, "configure clone cl e").err
    )
    assert (
        "location p cannot be updated automatically: its pattern matches a, but not x"
        in configure(cib, "rename a x").err
    )
    assert "location p now also applies to all" in configure(cib, "group all x").err


def test_members_of_a_group_keep_their_own_constraints(cib: Path) -> None:
    configure(cib, *typed("a"), "commit", "group g a b")
    assert shown(cib) == about("a")


def test_constraint_between_a_group_and_a_joining_member(cib: Path) -> None:
    configure(cib, "group g a b", "order o Mandatory: c g", "colocation w inf: g c")
    assert "order o cannot be updated automatically" in run(cib, "configure", "modgroup g add c", "refresh").err
    configure(cib, "modgroup g add c before a")
    assert shown(cib) == set()


def test_member_leaving_a_group_keeps_its_dependencies(cib: Path) -> None:
    configure(cib, "group g a b", *typed("g"), "order later Mandatory: g d", "colocation near inf: d g")
    before = shown(cib)
    ran = configure(cib, "modgroup g remove b")
    assert shown(cib) - before == {
        "location l-b b -inf: n1",
        "location ls-b { b } 5: n2",
        "colocation with-b inf: b c",
        "order after-b Mandatory: c b",
        "rsc_ticket site-b T: b",
    }
    for stays in (
        "order later still refers to g",
        "colocation near still refers to g",
        "location lt still refers to tag t",
    ):
        assert f"{stays} and no longer applies to b" in ran.err
    assert not [each for each in plan_of(cib.read_bytes()) if each.startswith("will start b")]  # no ticket
    configure(cib, "modgroup g add b before a")
    assert shown(cib) == before


def test_leaving_member_keeps_its_chain_predecessors_even_in_a_new_group(cib: Path) -> None:
    configure(cib, "group g a b", "order chain Mandatory: c g d", "commit", "modgroup g remove b", "group h b")
    assert shown(cib) == {"order chain Mandatory: c g d", "order chain-b Mandatory: c b"}


@pytest.mark.parametrize("way", ["load push", "load update", "filter"])
def test_text_that_removes_a_member_reports_the_lost_constraints(cib: Path, tmp_path: Path, way: str) -> None:
    configure(cib, "group g a b", "rsc_ticket site T: g")
    (tmp_path / "text").write_text(run(cib, "configure show").out.replace("group g a b", "group g a"))
    ran = configure(cib, f"filter 'cat {tmp_path}/text'" if way == "filter" else f"{way} {tmp_path}/text")
    assert "rsc_ticket site still refers to g and no longer applies to b" in ran.err
    assert shown(cib) == {"rsc_ticket site T: g"}


@pytest.mark.parametrize("is_cloned", [False, True])
def test_members_inherit_the_constraints_of_a_deleted_group(cib: Path, is_cloned: bool) -> None:
    configure(cib, "group g a b", *typed("g"), "colocation near inf: d g", *(["clone cl g"] if is_cloned else []))
    configure(cib, "delete g")
    assert shown(cib) == {
        *("location l a -inf: n1", "location l-b b -inf: n1", "location ls { a b d } 5: n2"),
        *("colocation with inf: a c", "colocation with-b inf: b c", "colocation near inf: d a"),
        *("order after Mandatory: c a", "order after-b Mandatory: c b", "order chain Mandatory: c a b d"),
        *("rsc_ticket site T: a", "rsc_ticket site-b T: b", "tag t a b d", "location lt t 7: n2"),
    }


def test_deleting_a_clone_returns_constraints_to_its_child(cib: Path) -> None:
    configure(cib, "group g a b", *typed("g"), "clone cl g", "commit", "delete cl")
    assert shown(cib) == about("g")


@pytest.mark.parametrize("names", ["g l", "l g", "g a b", "a b g l", "a l g b"])
def test_objects_deleted_together_leave_no_references(cib: Path, names: str) -> None:
    configure(cib, "group g a b", "location l g -inf: n1", "commit", f"delete {names}")
    assert shown(cib) == set()


@pytest.mark.parametrize("line", ["rename g h", "filter 'sed s/g.a/h\\ a/' g"])
def test_renamed_group_keeps_all_references(cib: Path, line: str) -> None:
    configure(cib, "group g a b", *typed("g"), "commit", line)
    assert shown(cib) == about("h")


def test_acl_permissions_are_retargeted(cib: Path) -> None:
    role = "role r deny ref:g write xpath:\"//primitive[@id='c']\" read ref:d"
    configure(cib, "group g a b", role, "acl_target alice r", "commit", "rename c e", "rename r few", "delete g d")
    text = " ".join(run(cib, "configure show type:role type:acl_target").out.replace("\\", "").split())
    assert text == "role few deny ref:a write xpath:\"//primitive[@id='e']\" deny ref:b acl_target alice few"


CLONED = (
    '<clone id="cl"><group id="g"><primitive id="p" class="ocf" provider="pacemaker" type="Dummy"/></group></clone>'
)
TAGS = '<tag id="t"><obj_ref id="p"/></tag><tag id="u"><obj_ref id="fencing"/></tag><tag id="v"><obj_ref id="a"/></tag>'


@pytest.mark.parametrize(
    ("constraint", "reason"),
    [
        ('<rsc_location id="x" rsc="g" node="n1" score="1"/>', "'g' is inside clone 'cl'. Refer to 'cl' instead"),
        ('<rsc_order id="x" first="a" then="p"/>', "'p' is inside clone 'cl'"),
        (
            '<rsc_ticket id="x" ticket="T"><resource_set id="s"><resource_ref id="p"/></resource_set></rsc_ticket>',
            "'cl'",
        ),
        ('<rsc_location id="x" rsc="t" node="n1" score="1"/>', "'t' expands to 'p', and 'p' is inside clone 'cl'"),
        (
            '<rsc_location id="x" rsc="u" node="n1" score="1"/>',
            "'u' expands to 'fencing', and the referenced object is",
        ),
        ('<rsc_colocation id="x" rsc="v" with-rsc="v" score="1"/>', "both sides of the colocation are tags"),
        ('<rsc_location id="x" rsc-pattern="^p$" node="n1" score="1"/>', "resource pattern matches 'p'"),
    ],
)
def test_ineffective_constraint_never_passes_the_checks(
    cib: Path, capsys: pytest.CaptureFixture[str], constraint: str, reason: str
) -> None:
    with_xml(cib, CLONED, constraint, TAGS)
    assert crm_verify.main(["-V", "-x", str(cib)]) == 78
    assert reason in capsys.readouterr().err
    assert reason in run(cib, "configure verify").err
    told = [each.text for each in examine(FileBackend(str(cib)))[1]]
    assert "the configuration is valid" not in told
    assert [reason in each for each in told if "ignored" in each] == [True]


def test_scheduler_reports_why_a_constraint_is_ignored(cib: Path) -> None:
    with_xml(cib, CLONED, '<rsc_location id="x" rsc="g" node="n1" score="1"/>')
    assert "note: constraint x is ignored: 'g' is inside 'cl'. Refer to 'cl' instead" in plan_of(cib.read_bytes())


@pytest.mark.parametrize("name", ["g", "p"])
def test_ban_on_a_cloned_resource_applies_and_is_reported(
    cib: Path, capsys: pytest.CaptureFixture[str], name: str
) -> None:
    with_xml(cib, CLONED, "")
    assert f"'{name}' is inside clone 'cl'" in run(cib, f"resource ban {name} n1").err
    assert shown(cib) == {f"location cli-ban-{name}-on-n1 cl role=Started -inf: n1"}
    run(cib, "resource clear cl")
    assert crm_resource.main(["--ban", "-r", name, "-N", "n1"]) == 0
    assert f"'{name}' is inside clone 'cl'" in capsys.readouterr().err
    assert "will start p:0 on n1" not in plan_of(cib.read_bytes())
    assert crm_resource.main(["--clear", "-r", name]) == 0
    assert shown(cib) == set()


def test_constraint_on_an_impossible_role_is_ineffective(cib: Path) -> None:
    assert crm_resource.main(["--ban", "--promoted", "-r", "a", "-N", "n1"]) == 2
    configure(cib, "ms cl a", "location l cl role=Promoted -inf: n1", "commit")
    assert "'a' is not part of a promotable clone" in configure(cib, "delete cl").err
    assert crm_verify.main(["-x", str(cib)]) == 78


def test_move_constraint_is_cleared_under_the_new_name(cib: Path) -> None:
    run(cib, "resource ban a n1", "resource move b n1", "configure rename a x", "configure clone cl b")
    run(cib, "resource clear x", "resource move cl n2")
    assert shown(cib) == {"location cli-prefer-cl cl role=Started inf: n2"}
