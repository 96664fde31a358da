"""On a terminal, a one-line change names its interruptions. Only a person in the editor is asked."""

import io
import sys

import pexpect
import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import leave_all, run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.external_programs import _SCRIPTED_EDITOR
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.staged import backend_of, cluster_with, crm

SITE = ("primitive a ocf:pacekeeper:Dummy fake=1", "primitive b ocf:pacekeeper:Dummy", "group site a b")


class Terminal(io.StringIO):
    def isatty(self):
        return True


def on_terminal(cluster, *lines):
    screen = Terminal()
    session = ShellSession(backend_of(cluster), display="plain", out_stream=screen, err_stream=screen, path=[LEVEL])
    session.ask = pytest.fail
    for line in lines:
        assert run_line(session, line), screen.getvalue()
    leave_all(session)
    return screen.getvalue()


@pytest.mark.parametrize(
    ("script", "effect"),
    [
        ("configure location net site rule -inf: not_defined pindg", "stop"),
        ("configure set a.fake 2", "restart"),
        ("configure; set a.fake 2; commit", "restart"),
        ("configure apply site.crm", "restart"),
        ("resource param a set fake 2", "restart"),
        ("cib new x; configure set a.fake 2; cib commit", "restart"),
    ],
)
def test_interruption_is_named_only_on_a_terminal(script, effect, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("CIB_shadow_dir", str(tmp_path))
    monkeypatch.setattr("crmsh.levels.framework.command_progress._report_briefly", lambda *_: None)
    cluster = cluster_with(*SITE)
    monkeypatch.setattr("crmsh.invocation.cib_selection.live_backend", lambda *_: backend_of(cluster))
    (tmp_path / "site.crm").write_text(crm(cluster, "configure show").out.replace("fake=1", "fake=2"))
    assert on_terminal(cluster, *script.split("; ")).count(f"this change interrupts site: {effect} on n1 (a, b)") == 1
    assert "interrupts" not in crm(cluster_with(*SITE), *script.split("; "), force=True).err


def test_harmless_change_prints_nothing():
    assert on_terminal(cluster_with(*SITE), "configure property batch-limit=3") == ""


@pytest.mark.parametrize(("types", "answer"), [(True, "y"), (True, "n"), (False, "")])
def test_only_a_person_in_the_editor_is_asked(tmp_path, monkeypatch, types, answer):
    (cib := tmp_path / "cib.xml").write_text(TWO_NODES)
    (editor := tmp_path / "editor").write_text(
        f"{'echo editing; read keys' * types}\nsed -i 's/ Dummy/ Dummy meta target-role=Stopped/' $1"
    )
    for name in ("HOME", "XDG_CONFIG_HOME", "XDG_CACHE_HOME", "XDG_STATE_HOME"):
        monkeypatch.setenv(name, str(tmp_path))
    monkeypatch.setenv("CIB_file", str(cib))
    monkeypatch.setenv("EDITOR", f"sh {editor}")
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.delenv("NO_COLOR", raising=False)
    child = pexpect.spawn(sys.executable, ["-m", "crmsh.shell.crm", "configure", "edit", "web"], timeout=120)
    if types:
        child.expect("editing")
        child.sendline(":wq")
        child.expect(r"(?s)target-role=Stopped.*Affected services.*site  stop on alpha.*Commit\? \(y/n\)")
        child.sendline(answer)
        assert b"\\x1b" not in child.before + child.after, "the colours of the diff were escaped"
    child.expect(pexpect.EOF)
    assert (child.wait(), "Stopped" in cib.read_text()) == ((1, False) if answer == "n" else (0, True))
    assert (b"your changes are not lost" in child.before) == (answer == "n")


@pytest.mark.parametrize(
    ("editor", "is_scripted"),
    [("vim -c %s/a/b/ -c wq", True), ("nvim '+%s/a/b/|x'", True), ("vi -s keys", True), ("vim -c 'set nu'", False)],
)
def test_scripted_vi_is_recognised(editor, is_scripted):
    assert bool(_SCRIPTED_EDITOR.search(editor)) == is_scripted
