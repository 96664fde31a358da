"""A resource keeps its stopped, unmanaged or maintenance state when it leaves a group, clone or bundle."""

import re

import pytest

from crmsh.tools import crm_resource
from manage.configuration.editing.load_objects import replace_objects
from manage.configuration.editing.working_copy import WorkingCopy
from manage.configuration.language.parse import parse_line
from manage.frontend.drafts.delete_and_revert import remove
from tests.unit.crmsh.configuration.test_constraint_retargeting import CLUSTER, configure
from tests.unit.crmsh.destinations import destinations_of
from tests.unit.crmsh.shell import run

STOPPED = "meta target-role=Stopped"
PRIMITIVES = "".join(f"primitive {name} ocf:pacemaker:Stateful\n" for name in "abcd")


@pytest.fixture
def cib(tmp_path):
    (tmp_path / "cib.xml").write_text(CLUSTER)
    return tmp_path / "cib.xml"


def held(cib):
    """Return the primitives that the scheduler would not start."""
    return "".join(name for name in "abcd" if not destinations_of(cib.read_bytes(), name))


def file_with(cib, text):
    path = cib.with_name("new.crm")
    path.write_text(f"property stonith-enabled=false\n{PRIMITIVES}{text}\n")
    return path


@pytest.mark.parametrize("command", ["stop", "unmanage", "maintenance"])
@pytest.mark.parametrize(
    ("lines", "change", "before", "after"),
    [
        (["group top a b"], "delete top", "ab", ""),
        (["clone top a"], "delete top", "a", ""),
        (["group top a b"], "modgroup top remove b", "ab", "a"),
        (["group g a b", "clone top g"], "delete top", "ab", ""),
        (["group g a b", "clone top g"], "delete g", "ab", ""),
        (["group g a b", "clone top g"], "modgroup g remove b", "ab", "a"),
        (["group top a", "clone cl top"], "delete top", "a", ""),
    ],
)
def test_members_keep_the_state_until_the_printed_command(cib, command, lines, change, before, after):
    configure(cib, *lines)
    assert not run(cib, f"resource {command} top").failed
    ran = configure(cib, change)
    assert held(cib) == before
    assert not run(cib, *re.findall(r"until you run 'crm (.+)'", ran.out + ran.err)).failed
    assert held(cib) == after


@pytest.mark.parametrize(
    ("old", "new", "expected"),
    [
        ("group g a b", f"group g a {STOPPED}", "ab"),
        ("group g a b", "group g a b", ""),
        ("group g a b", "group h a b", ""),
        ("group g a b", f"group h a b {STOPPED}", "ab"),
        ("group g a b", "group h a b meta target-role=Started", ""),
        ("bundle g podman image=x primitive a", f"bundle g podman image=x {STOPPED}", "a"),
    ],
)
def test_an_edit_keeps_the_state_unless_it_is_explicit(cib, old, new, expected):
    copy = WorkingCopy.from_bytes(cib.read_bytes())
    copy.enter(f"{old} {STOPPED}")
    replace_objects(copy, [copy.find("g")], [parse_line(new)])
    cib.write_text(copy.text)
    assert held(cib) == expected


def test_the_console_keeps_the_state(cib):
    configure(cib, f"group g a b {STOPPED}")
    copy = WorkingCopy.from_bytes(cib.read_bytes())
    remove(copy, "g")
    cib.write_text(copy.text)
    assert held(cib) == "ab"


def test_crm_resource_reports_the_copy(cib, monkeypatch, capsys):
    configure(cib, f"group g a b {STOPPED}")
    monkeypatch.setenv("CIB_file", str(cib))
    assert crm_resource.main(["--delete", "-r", "g", "-t", "group"]) == 0
    assert "crm resource start a" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("method", "expected", "notice"),
    [("update", "ab", "copied to b"), ("push", "a", "no longer applies to b"), ("replace", "a", "no longer applies")],
)
def test_a_load_keeps_or_reports_the_state(cib, method, expected, notice):
    configure(cib, f"group g a b {STOPPED}")
    ran = configure(cib, f"load {method} {file_with(cib, f'group g a {STOPPED}')}")
    assert notice in ran.out + ran.err
    assert held(cib) == expected


@pytest.mark.parametrize("change", ["delete cl g", "apply {}"])
def test_the_nearest_value_wins(cib, change):
    configure(cib, "group g a b meta target-role=Started", f"clone cl g {STOPPED}")
    assert held(cib) == ""
    assert not run(cib, f"configure {change.format(file_with(cib, ''))}", force=True).failed
    assert held(cib) == ""


def test_members_stay_started_despite_a_default(cib):
    configure(cib, "rsc_defaults target-role=Stopped", "group g a b meta target-role=Started", "commit", "delete g")
    assert held(cib) == "cd"


def test_a_shared_attribute_set_is_not_changed(cib):
    agent = "ocf:pacemaker:Stateful"
    configure(cib, "delete a c", f"primitive a {agent} meta $id=m priority=1", f"primitive c {agent} meta $id-ref=m")
    configure(cib, f"group g a b {STOPPED}", "commit", "delete g")
    assert held(cib) == "ab"


def test_a_demotion_ends_in_a_new_clone(cib):
    configure(cib, "clone cl a meta promotable=true target-role=Unpromoted", "commit", "delete cl")
    assert "Unpromoted" in cib.read_text()
    configure(cib, "clone new a meta promotable=true")
    assert "Unpromoted" not in cib.read_text()


@pytest.mark.parametrize("command", ["stop", "unmanage", "maintenance"])
@pytest.mark.parametrize(
    ("change", "expected"),
    [
        ("group g b a", ""),
        ("clone cl a", "b"),
        ("modgroup other add b", "a"),
        (f"group g a b {STOPPED}", "ab"),
        ("load update {}", ""),
        ("apply {}", ""),
    ],
)
def test_the_copied_state_ends_in_a_new_parent(cib, command, change, expected):
    configure(cib, "group g a b", "group other c")
    assert not run(cib, f"resource {command} g").failed
    configure(cib, "delete g")
    assert not run(cib, f"configure {change.format(file_with(cib, 'group g a b'))}", force=True).failed
    assert held(cib) == expected


@pytest.mark.parametrize("is_before", [True, False])
def test_a_stop_of_the_member_itself_outlasts_the_regrouping(cib, is_before):
    configure(cib, f"group g a b {STOPPED}")
    lines = ["configure delete g", "configure group g a b"]
    lines.insert(0 if is_before else 1, "resource stop b")
    assert not run(cib, *lines).failed
    assert held(cib) == "b"


def test_a_loaded_stop_outlasts_the_regrouping(cib):
    configure(cib, f"group g a b {STOPPED}", "commit", "delete g")
    (path := cib.with_name("new.crm")).write_text(f"primitive b ocf:pacemaker:Stateful {STOPPED}\ngroup g a b\n")
    configure(cib, f"load update {path}")
    assert held(cib) == "b"


@pytest.mark.parametrize(("meta", "expected"), [("", "cd"), (STOPPED, "abcd")])
def test_a_copied_start_yields_only_to_the_new_parent(cib, meta, expected):
    configure(cib, "rsc_defaults target-role=Stopped", "group g a b meta target-role=Started", "commit", "delete g")
    configure(cib, f"group h a b {meta}")
    assert held(cib) == expected


@pytest.mark.parametrize(
    ("first", "change", "notice"),
    [
        ("resource start a", f"clone cl a {STOPPED}", "target-role=Started of a overrides target-role=Stopped of cl"),
        (f"configure group g a {STOPPED}", "modgroup g add b", "target-role=Stopped of g now also applies to b"),
        ("configure group g a meta rule date gt 2020-01-01 maintenance=true", "delete g", "was not copied to a"),
    ],
)
def test_surprising_effects_are_reported(cib, first, change, notice):
    assert not run(cib, first).failed
    ran = configure(cib, change)
    assert notice in ran.out + ran.err
