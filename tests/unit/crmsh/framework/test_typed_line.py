"""Tests for the error marks and hints that the shell shows during typing."""

from __future__ import annotations

import io
import threading
from pathlib import Path

import pytest

from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell.interactive import BackgroundMetadataCache, SecretFilteringHistory
from crmsh.shell.syntax_hints import LINES_MAX, hint_for, spans
from lab.namespaces.waiting import wait_for
from manage.cib_backend import FileBackend
from manage.resources.agents.metadata import AgentMetadata
from tests.unit.crmsh.samples import TWO_NODES


@pytest.fixture
def session(tmp_path: Path) -> ShellSession:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    session = ShellSession(FileBackend(str(path)), out_stream=io.StringIO(), err_stream=io.StringIO())
    session.path = [LEVEL]
    return session


@pytest.mark.parametrize(
    ("line", "word", "text"),
    [
        ("rezource ", "rezource", "'rezource' is not a command at this level; did you mean 'resource'?"),
        ("resource move vpi ", "vpi", "there is no resource 'vpi'; did you mean 'vip'?"),
        ("node standby gamma ", "gamma", "there is no node 'gamma'"),
        ("history session save a b c ", "b", "too many arguments"),
        ("configure colocation c db site ", "db", "'db' is not allowed here"),
        ("configure primitive p Dummy params a=1 op monitor role=Mastr ", "role=Mastr", "did you mean 'Master'?"),
    ],
)
def test_the_first_mistake_is_marked(session: ShellSession, line: str, word: str, text: str) -> None:
    said = hint_for(session, line)
    assert said.is_mistake
    assert line[said.start :].startswith(word)
    assert text in said.text
    assert [line[span.start : span.end] for span in spans(session, line) if span.style == "error"] == [word]


@pytest.mark.parametrize(
    ("line", "text"),
    [
        ("resou", ""),
        ("resource move vpi", "move RSC [NODE]"),
        ("resource move vip ", "move RSC [NODE]"),
        ("resource locate web:0 ", "locate RSC"),
        ("configure primitive p IPaddr2 ip=", "ip: IPv4 or IPv6 address (required)"),
        ("configure primitive p IPaddr2 ip=192.0.2.1", "ip: IPv4 or IPv6 address (required)"),
        (
            "configure property no-quorum-policy=",
            "Selects how a partition reacts when it loses quorum (default stop; one of",
        ),
        (
            "configure primitive p Dummy op monitor on-fail=",
            "on-fail: Selects how the cluster reacts when the operation fails (one of restart, ",
        ),
        ("configure primitive p Dummy op monitr interval=1s ", "did you mean 'monitor'?"),
        ("configure group g ", "group ID RESOURCE…"),
        ("configure group 'g ", "group ID RESOURCE…"),
        ("# configure frob x", ""),
        ("", ""),
    ],
)
def test_valid_line_shows_a_hint_for_the_current_word(session: ShellSession, line: str, text: str) -> None:
    said = hint_for(session, line)
    assert not said.is_mistake
    assert text in said.text
    assert bool(text) == bool(said.text)


def test_lines_that_a_backslash_joins_are_one_line(session: ShellSession) -> None:
    run_line(session, "configure")
    text = "primitive p Dummy \\\n op monitor \\\n role=Mastr interval=1s \nrsc_defaults x=1"
    styles = {text[span.start : span.end]: span.style for span in spans(session, text)}
    assert styles["role=Mastr"] == "error"
    assert styles["op"] == styles["primitive"] == styles["rsc_defaults"] == "keyword"
    assert styles["x=1"] == "name"
    many = "frobnicate a b\n" * (LINES_MAX + 1)
    assert "error" not in {span.style for span in spans(session, many)}


def test_slow_agent_does_not_block_typing(monkeypatch: pytest.MonkeyPatch) -> None:
    known = AgentMetadata("x", "1", "", "", (), ())

    may_answer = threading.Event()

    def slow(*_: str) -> AgentMetadata:
        assert may_answer.wait(60)
        return known

    monkeypatch.setattr("manage.resources.agents.metadata.read_metadata", slow)
    ready: list[bool] = []
    ask = BackgroundMetadataCache(lambda: ready.append(True))
    assert ask("ocf", "test", "Slow") is None
    may_answer.set()
    wait_for("the answer is ready", lambda: ready, 60)
    assert ask("ocf", "test", "Slow") is known
    assert len(ready) == 1


def test_working_copy_is_refreshed_unless_modified(session: ShellSession, tmp_path: Path) -> None:
    assert "new" not in session.copy.names()
    (tmp_path / "cib.xml").write_text(TWO_NODES.replace('id="db"', 'id="new"'))
    session.expire_copy(age_s=60)
    assert "new" not in session.copy.names()
    session.expire_copy()
    assert "new" in session.copy.names()
    run_line(session, "configure")
    run_line(session, "primitive x Dummy")
    session.expire_copy()
    assert "x" in session.copy.names()


def test_lines_with_secrets_are_not_saved_in_the_history(tmp_path: Path) -> None:
    history = SecretFilteringHistory(str(tmp_path / "history"))
    lines = [
        "primitive f stonith:fence_x password=geheim",
        "resource secret f set login geheim",
        "resource param f set passwd geheim",
        "resource secret f stash password",
        "status",
    ]
    for line in lines:
        history.append_string(line)
    kept = (tmp_path / "history").read_text()
    assert "geheim" not in kept
    assert "stash password" in kept
    assert "status" in kept
    assert history.get_strings() == lines
