"""The prompt never commits or discards changes unasked, and `--atomic` scripts commit everything or nothing."""

import io
import re
from types import SimpleNamespace

import pytest

from crmsh.levels.configuration import configure_undo
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.command_lookup import find
from crmsh.levels.root import LEVEL
from crmsh.shell.crm import main
from crmsh.shell.prompt_loop import PromptLoop
from manage.cib_backend import FileBackend
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

NEW, REJECTED = "primitive new Dummy", "location never new -inf alpha"


@pytest.fixture
def cib(tmp_path, monkeypatch):
    for name in ("XDG_CONFIG_HOME", "XDG_CACHE_HOME", "CIB_shadow_dir"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("CIB_file", str(path := tmp_path / "cib.xml"))
    path.write_text(TWO_NODES)
    return path


def dialogue(cib, *inputs):
    """Type commands and answers, call the functions among them, then hang up. Return the transcript."""
    screen, left = io.StringIO(), iter(inputs)
    session = ShellSession(FileBackend(str(cib)), display="plain", out_stream=screen, err_stream=screen, path=[LEVEL])
    session.preferences["check-frequency"] = "never"

    def read(prompt):
        screen.write(prompt)
        for each in left:
            if not callable(each):
                screen.write(f"{each}\n")
                return each
            each()
        raise EOFError

    PromptLoop(session, lambda: read(session.prompt), read).run()
    assert "unexpected error" not in screen.getvalue()
    return screen.getvalue()


def saved_as(transcript):
    return re.search(r"saved: run '(recover \w+)'", transcript)[1]


@pytest.mark.parametrize("line", [REJECTED, "locatoin never new -inf: alpha", "modgroup sit add new"])
def test_commit_after_a_rejected_line_shows_the_change_and_asks(cib, line):
    shown = dialogue(cib, "configure", line, f"{NEW}\ncommit --dry-run\ncommit force", "")
    for part in (f"+{NEW}", "new  start on alpha", f"this line was rejected: {line}", "still pending"):
        assert part in shown
    assert cib.read_text() == TWO_NODES


def test_only_rejected_edits_of_this_commit_cause_a_question(cib):
    shown = dialogue(cib, "configure", NEW, REJECTED, "commit", "y", "show typo", "primitive next Dummy", "commit")
    assert shown.count("(y/n)") == 1
    assert "committed the changes to next" in shown


@pytest.mark.parametrize(
    "line",
    ["up", "cd /", "quit", "refresh", "crm resource", "cib new x", "crm cib use live", "crm script run virtual-ip a=b"],
)
def test_enter_keeps_the_pending_changes(cib, line):
    assert f"configure*# show new\n{NEW}" in dialogue(cib, "configure", NEW, line, "", "show new")
    assert cib.read_text() == TWO_NODES


def test_a_commit_that_fails_on_quit_keeps_the_session(cib):
    shown = dialogue(cib, "configure", "location l nosuch 5: alpha", "quit", "y", "", "quit", "n")
    assert shown.endswith("discarded the changes to l\n")
    assert "another session" not in dialogue(cib)


@pytest.mark.parametrize("level", ["configure", "ra", "cluster"])
@pytest.mark.parametrize("prefix", ["", "crm "])
def test_reports_work_at_every_level(cib, level, prefix):
    status = "crm status" if level == "cluster" else f"{prefix}status"
    shown = dialogue(
        cib, level, status, f"{prefix}explain vip beta", f"{prefix}health -q", f"{prefix}cluster health -q"
    )
    assert "Online: [ alpha ]" in shown
    assert "vip is not on beta" in shown
    assert shown.count(run(cib, "cluster health -q").out.splitlines()[0]) == 2
    assert shown.endswith(f"{level}# ")


def test_a_leading_crm_neither_commits_nor_discards_pending_changes(cib):
    shown = dialogue(cib, "configure", NEW, "crm configure delete db-first", "crm resource stop db", "diff")
    assert f"+{NEW}" in shown
    assert "-order db-first" in shown
    assert [word in cib.read_text() for word in ('"new"', "db-first", "Stopped")] == [False, True, True]
    assert run(cib, "crm configure erase").failed


def test_show_accepts_wildcards_and_a_pipe(cib, capfd):
    shown = dialogue(cib, "configure", "show db-* | grep -v location | tr a-z A-Z", "show x*")
    assert capfd.readouterr().out == "ORDER DB-FIRST DB SITE\n"
    assert "there is no object 'x*'" in shown


def test_an_ordering_loop_is_an_error_at_the_prompt(cib):
    shown = dialogue(cib, "configure", "order back site db", "ptest", "commit", "")
    assert re.findall(r"(\w+): rsc_order \S+ ordering loop", shown) == ["WARNING", "ERROR"]
    assert cib.read_text() == TWO_NODES


def test_a_script_commits_an_ordering_loop_only_with_force(cib):
    assert "not committed" in run(cib, "configure order back site db").err
    assert cib.read_text() == TWO_NODES
    assert '"back"' in run(cib, "configure order back site db", force=True).cib


def test_a_script_may_commit_a_colocation_loop(cib):
    ran = run(cib, "configure", NEW, "colocation one inf: new db", "colocation two inf: db new", "commit")
    assert "colocation loop" in ran.err
    assert not ran.failed


@pytest.fixture
def checkpoint(cib, monkeypatch):
    old = cib.with_name("old.xml")
    old.write_text(TWO_NODES)
    run(old, "resource stop site")
    monkeypatch.setattr(configure_undo, "_versions", lambda _: [None, SimpleNamespace(path=str(old), version="0.4")])


@pytest.mark.usefixtures("checkpoint")
@pytest.mark.parametrize("lines", [["configure checkpoints 1"], ["configure", "checkpoints 1", "commit"]])
@pytest.mark.parametrize("reply", ["", "y"])
def test_a_rollback_is_reviewed(cib, lines, reply):
    shown = dialogue(cib, *lines, reply)
    assert "+\tmeta target-role=Stopped" in shown
    assert "site  stop on alpha (vip, web)" in shown
    assert ("Stopped" in cib.read_text()) == ("INFO: committed" in shown) == (reply == "y")


@pytest.mark.usefixtures("checkpoint")
def test_a_scripted_rollback_commits_and_says_so(cib):
    ran = run(cib, "configure checkpoints 1")
    assert (ran.err, "Stopped" in ran.cib) == ("INFO: version 0.4 was restored\n", True)


def test_a_shadow_commit_shows_the_later_commits_that_it_would_revert(cib):
    assert f"-{NEW}" in dialogue(cib, "cib new x", lambda: run(cib, f"configure {NEW}"), "cib commit x", "")
    assert '"new"' in cib.read_text()


@pytest.mark.parametrize(("reply", "address"), [("mine", "192.0.2.11"), ("t", "192.0.2.12")])
def test_a_conflict_is_resolved_for_one_object(cib, reply, address):
    edits = ("configure", NEW, "set vip.ip 192.0.2.11", lambda: run(cib, "configure set vip.ip 192.0.2.12"))
    shown = dialogue(cib, *edits, "commit -y", "commit", "", "commit", reply, "y")
    assert len(re.findall(r"(?s)Conflict: primitive vip .*?Theirs.*?2\.12 .*?Mine.*?2\.11 ", shown)) == 3
    assert shown.count("(mine/theirs)") == 2
    assert address in cib.read_text()
    assert '"new"' in cib.read_text()


@pytest.mark.parametrize(
    ("line", "theirs", "value"),
    [
        ("property batch-limit=3 stonith-enabled=false", "property stonith-enabled=true", 'enabled" value="false"'),
        ("set vip.ip 192.0.2.10", "set vip.ip 192.0.2.12", "192.0.2.10"),
        ("filter 'sed s/2.1[0-9]/2.10/' vip", "set vip.ip 192.0.2.12", "192.0.2.10"),
    ],
)
def test_a_typed_value_that_equals_the_outdated_one_takes_effect(cib, line, theirs, value):
    shown = dialogue(cib, "configure", NEW, lambda: run(cib, f"configure {theirs}", force=True), line, "commit", "y")
    assert "another commit changed" in shown
    assert [each in cib.read_text() for each in (value, '"new"')] == [True, True]


def test_undo_and_redo_reach_across_another_commit(cib):
    edits = ("configure", NEW, lambda: run(cib, "configure primitive later Dummy"), "# note", "primitive last Dummy")
    shown = dialogue(cib, *edits, "undo", "undo", "redo", "redo", "commit")
    assert re.findall(r"(..done): primitive (\w+)", shown) == [
        ("undone", "last"), ("undone", "new"), ("redone", "new"), ("redone", "last"),
    ]  # fmt: skip
    assert all(word in cib.read_text() for word in ('"new"', '"later"', '"last"', "note"))


def test_editing_during_a_conflict_warns_about_the_outdated_values(cib):
    edits = ("configure", "set vip.ip 192.0.2.11", lambda: run(cib, "configure set vip.ip 192.0.2.12"), NEW)
    assert "another commit also changed vip" in dialogue(cib, *edits)


def test_lost_changes_are_recovered_on_top_of_later_commits(cib):
    command = saved_as(dialogue(cib, "configure", NEW, "delete db-first"))
    run(cib, "configure primitive later Dummy")
    assert "db-first, new" in run(cib, "configure recover").out
    assert "another session has uncommitted" in dialogue(cib, f"configure {command}", "")
    dialogue(cib, "configure", command, "commit", "y")
    assert [word in cib.read_text() for word in ('"new"', "later", "db-first")] == [True, True, False]
    assert run(cib, "configure recover").out == ""


def test_changes_are_saved_while_the_shell_still_runs_and_only_for_their_cib(cib):
    other, listed = cib.with_name("other.xml"), []
    other.write_text(TWO_NODES)
    dialogue(cib, "configure", NEW, lambda: listed.extend(run(each, "configure recover").out for each in (cib, other)))
    assert ["new" in each for each in listed] == [True, False]


def test_secrets_are_not_saved_and_lost_ones_are_named(cib):
    run(cib, "configure", "primitive a Dummy password=hidden1 fake=1", "primitive b Dummy password=hidden2")
    edits = ("set a.fake 2", "set b.password hidden3", f"{NEW} password=hidden4", "primitive a Dummy password=hidden5")
    command = saved_as(dialogue(cib, "configure", *edits))
    (file,) = cib.parent.glob("crm/pending-*/*")
    assert ("hidden" in file.read_text(), file.stat().st_mode & 0o077) == (False, 0)
    assert run(cib, f"configure {command}").failed
    shown = dialogue(cib, f"configure {command}", "y")
    assert re.findall(r"password of (\w+) is a secret", shown) == ["b", "new"]
    assert re.findall(r'name="(?:password|fake)" value="(.*?)"', cib.read_text()) == ["hidden1", "2", "hidden2"]


def test_a_damaged_file_is_reported_and_can_be_discarded(cib):
    command = saved_as(dialogue(cib, "configure", NEW))
    (file,) = cib.parent.glob("crm/pending-*/*")
    file.write_text("{")
    assert "is damaged" in run(cib, f"configure {command}").err
    run(cib, f"configure recover discard {file.stem}")
    assert not file.exists()


def test_editing_continues_with_one_warning_if_nothing_can_be_saved(cib):
    cib.with_name("crm").touch()
    assert dialogue(cib, "configure", NEW, "delete db-first", "commit").count("cannot be recovered") == 1
    assert '"new"' in cib.read_text()


def script(cib, lines, *options):
    cib.with_name("script").write_text("\n".join(lines))
    return main([*options, "-f", str(cib.with_name("script"))])


@pytest.mark.parametrize(
    "ending",
    [
        [REJECTED, "commit force"],
        ["commit", REJECTED],
        ["up", f"configure {REJECTED}"],
        ["commit", "up", "resource stop db"],
        ["colocation one inf: new db", "colocation two inf: db new"],
    ],
)
def test_only_an_atomic_script_commits_nothing_after_a_failure(cib, ending):
    assert script(cib, ["configure", NEW, *ending], "--atomic") == 1
    assert cib.read_text() == TWO_NODES
    script(cib, ["configure", NEW, *ending])
    assert '"new"' in cib.read_text()


@pytest.mark.parametrize(
    "lines", [[NEW, REJECTED, "commit"], [NEW, "locaton x new 1: alpha"], [REJECTED, NEW, "commit", "commit", "up"]]
)
def test_a_script_does_not_commit_changes_that_lack_a_failed_line(cib, capsys, lines):
    assert script(cib, ["configure", *lines]) == 1
    assert cib.read_text() == TWO_NODES
    assert re.search("not committed: .* line [23] failed", capsys.readouterr().err)


@pytest.mark.parametrize("lines", [["show nothing"], [REJECTED, "commit"], [REJECTED, "up", "configure"]])
def test_other_failures_do_not_prevent_a_commit(cib, lines):
    assert script(cib, ["configure", *lines, NEW, "commit"]) == 1
    assert '"new"' in cib.read_text()


def test_an_atomic_script_makes_one_commit(cib, capsys):
    lines = [
        f"configure {NEW}",
        "configure",
        "commit",
        "# comment",
        "order back site db",
        "commit force",
        "quit",
    ]
    assert script(cib, lines, "--atomic", "--dry-run") == 0
    assert (f"+{NEW}" in capsys.readouterr().out, cib.read_text()) == (True, TWO_NODES)
    assert script(cib, lines, "--atomic") == 0
    assert all(word in cib.read_text() for word in ('"new"', '"back"', ' epoch="6"'))
    assert main(["--atomic", "resource", "stop", "db"]) == 2


@pytest.mark.parametrize(
    ("ending", "code", "is_committed"),
    [
        (["commit --dry-run", "commit"], 0, True),
        (["commit", "commit --dry-run"], 0, True),
        (["commit --dry-run"], 0, False),
        (["commit check"], 1, False),
    ],
)
@pytest.mark.parametrize("options", [["--atomic"], []])
def test_a_preview_neither_commits_nor_cancels_a_commit(cib, capsys, options, ending, code, is_committed):
    assert script(cib, ["configure", NEW, *ending], *options) == code
    assert ('"new"' in cib.read_text()) == is_committed
    assert is_committed or re.search("nothing (is committed|was changed)", capsys.readouterr().err)


def test_abbreviations_of_crmsh_are_accepted():
    expected = {"configure ref": "refresh", "cib dif": "diff", "cib dt": "delete", "cib det": "delete"}
    assert {line: find(LEVEL, line.split()).command.name for line in expected} == expected
    assert find(LEVEL, ["configure", "ro"]).keyword == "role"
