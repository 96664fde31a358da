"""Tests for storing and applying the shell's preferences."""

from __future__ import annotations

import io
import os
import sys
from collections.abc import Callable
from pathlib import Path
from typing import cast

import pytest

from crmd.client import Client
from crmsh.invocation.preferences import PREFERENCES, checked, load
from crmsh.levels.configuration.configure import enter_line
from crmsh.levels.configuration.configure_commit import review_pending
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.dispatch import run_line
from crmsh.levels.root import LEVEL
from crmsh.shell import crm
from ipc import exit_codes
from manage.cib_backend import FileBackend, LiveBackend
from manage.common.option_parser import UsageError, named_values
from tests.unit.crmsh.samples import TWO_NODES
from tests.unit.crmsh.shell import run

Shell = Callable[..., tuple[int, str, str]]


@pytest.fixture
def cib(tmp_path: Path) -> Path:
    path = tmp_path / "cib.xml"
    path.write_text(TWO_NODES)
    return path


@pytest.fixture
def conf(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The person's crm.conf, which is not there yet."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    return tmp_path / "config/crm/crm.conf"


@pytest.fixture
def shell(cib: Path, conf: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]) -> Shell:
    """The `crm` command with a file as CIB; returns its exit status and what it printed."""
    monkeypatch.setenv("CIB_file", str(cib))

    def call(*arguments: str, stdin: str = "") -> tuple[int, str, str]:
        monkeypatch.setattr(sys, "stdin", io.StringIO(stdin))
        status = crm.main(list(arguments))
        return status, *capsys.readouterr()

    return call


def test_single_command_saves_an_option_and_preserves_the_rest_of_the_file(shell: Shell, conf: Path) -> None:
    conf.parent.mkdir(parents=True)
    conf.write_text("# mine\n[core]\ndebug = false\nwait = true\n\n[report]\ncompress = yes\n")
    assert shell("options", "wait", "off")[0] == 0
    assert shell("options", "set", "color.style", "plain")[0] == 0
    text = "# mine\n[core]\ndebug = false\nwait = no\n\n[report]\ncompress = yes\n[color]\nstyle = plain\n"
    assert conf.read_text() == text
    assert shell("options", "show", "all")[1].startswith("core.add_quotes = yes\n")
    assert shell("options", "show")[1] == "color.style = plain\n"
    assert shell("options", "reset")[0] == 0
    assert conf.read_text() == text.replace("wait = no\n", "").replace("style = plain\n", "")


def test_option_lasts_for_one_session_unless_saved(shell: Shell, conf: Path) -> None:
    shell(stdin="options sort-elements no\n")
    assert not conf.exists()
    shell(stdin="options\nsort-elements no\nsave\n")
    assert conf.read_text() == "[core]\nsort_elements = no\n"


def test_invalid_value_is_rejected(shell: Shell, conf: Path) -> None:
    status, _, err = shell("options", "check-mode", "lax")
    assert status == 1
    assert "check-mode: 'lax' is not one of strict, relaxed" in err
    assert "did you mean 'pager'?" in shell("options", "set", "pagr", "less")[2]
    conf.parent.mkdir(parents=True)
    conf.write_text("[core]\nwait = perhaps\n")
    assert f"{conf}:2: wait: 'perhaps' is neither yes nor no" in shell("options", "show")[2]
    assert shell("--opt", "core.wait=perhaps", "options", "show")[0] == 2


def test_all_defaults_are_valid() -> None:
    for name, preference in PREFERENCES.items():
        assert not preference.default or checked(name, preference.default) == preference.default


def test_the_commands_of_the_rc_file_run_at_each_start(shell: Shell, conf: Path) -> None:
    conf.parent.mkdir(parents=True)
    (conf.parent / "rc").write_text("options sort-elements no\nxyz\n")
    status, out, err = shell("options", "show")
    assert (status, out) == (0, "core.sort_elements = no\n")
    assert "ERROR: 2: xyz: No such command" in err


def test_objects_are_shown_in_the_order_of_the_cib_on_request(shell: Shell) -> None:
    lines = "configure primitive a Dummy\nconfigure show type:primitive\n"
    assert shell(stdin=lines)[1].index("primitive a") < shell(stdin=lines)[1].index("primitive db")
    unsorted = shell("--opt", "sort-elements=no", "configure", "show")[1]
    assert unsorted.index("primitive db") < unsorted.index("primitive a ")


def test_without_add_quotes_arguments_are_split_at_spaces(shell: Shell) -> None:
    words = "configure", "show", "vip web"
    assert shell(*words)[0] == 1
    assert shell("--opt", "add-quotes=no", *words)[0] == 0


def test_operator_can_control_resources_but_not_configure_them(shell: Shell) -> None:
    operator = "--opt", "skill-level=operator"
    assert shell(*operator, "resource", "stop", "db")[0] == 0
    for words in (["configure", "show"], ["configure", "primitive", "x", "Dummy"], ["resource", "move", "db", "beta"]):
        status, _, err = shell(*operator, *words)
        assert status == 1
        assert "this needs the skill level administrator" in err
    assert shell(*operator, "options", "show")[0] == 0


def test_conflicting_member_attributes_are_kept_on_request(shell: Shell, cib: Path) -> None:
    shell("resource", "meta", "vip", "set", "target-role", "Started")
    err = shell("--opt", "manage-children=never", "resource", "stop", "site")[2]
    assert "target-role=Started of 'vip' was kept" in err
    assert 'value="Started"' in cib.read_text()
    assert "was removed" in shell("resource", "stop", "site")[2]


def test_output_highlighting_follows_the_preference(shell: Shell) -> None:
    assert "PRIMITIVE db" in shell("--opt", "output=uppercase", "configure", "show", "db")[1]
    colours = "--opt", "colorscheme=blue,normal,cyan,red,green,magenta"
    out = shell("--opt", "output=color-always", *colours, "configure", "show", "db")[1]
    assert "\x1b[34mprimitive\x1b[0m db" in out


def test_preferred_editor_is_used(shell: Shell, tmp_path: Path, cib: Path) -> None:
    editor = tmp_path / "my editor"
    editor.write_text('#!/bin/sh\nsed -i s/192.0.2.10/192.0.2.99/ "$1"\n')
    editor.chmod(0o755)
    assert shell("--opt", f"editor='{editor}'", "configure", "edit", "vip")[0] == 0
    assert 'value="192.0.2.99"' in cib.read_text()
    assert "the editor '/nowhere/vi' cannot be run" in shell("--opt", "editor=/nowhere/vi", "configure", "edit")[2]


class Screen(io.StringIO):
    """A terminal."""

    def isatty(self) -> bool:
        """It is one."""
        return True


def test_preferred_pager_is_used_for_long_output(cib: Path, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("LINES", "24")
    monkeypatch.setattr(sys, "stdin", Screen())
    pager = tmp_path / "pager"
    pager.write_text(f"#!/bin/sh\ncat > {tmp_path}/paged\n")
    pager.chmod(0o755)
    screen = Screen()
    session = ShellSession(FileBackend(str(cib)), display="plain", out_stream=screen, path=[LEVEL])
    session.set_preference("pager", str(pager))
    session.out("short\n" * 20)
    assert screen.getvalue() == "short\n" * 20
    session.out("long\n" * 30)
    assert (tmp_path / "paged").read_text() == "long\n" * 30
    session.set_preference("pager", "/nowhere/less")
    session.out("long\n" * 30)
    assert screen.getvalue().count("long") == 30


class Live(FileBackend):
    """A live cluster whose CIB is a file, and whose executor has no agents of its own."""

    live = True

    def client(self) -> Client:
        return cast(Client, None)


def test_agent_checks_follow_the_frequency_and_mode_preferences(cib: Path, tmp_path: Path) -> None:
    err = io.StringIO()
    session = ShellSession(Live(str(cib)), display="plain", err_stream=err, interactive=True, path=[LEVEL])

    def said(work: Callable[[], object]) -> str:
        err.seek(err.truncate(0))
        work()
        return err.getvalue()

    line = "primitive own ocf:pacekeeper:IPaddr2"
    assert "the agent needs the parameter 'ip'" in said(lambda: enter_line(session, line))
    assert "'vip'" not in err.getvalue()
    session.set_preference("check-frequency", "on-verify")
    assert said(lambda: enter_line(session, line.replace("own", "other"))) == ""
    assert "ERROR: primitive 'other'" in said(lambda: run_line(session, "configure verify"))
    session.set_preference("check-mode", "relaxed")
    assert "WARNING: primitive 'other'" in said(lambda: run_line(session, "configure verify"))
    session.set_preference("check-frequency", "never")
    assert "other" not in said(lambda: run_line(session, "configure verify"))


def test_agent_checks_run_for_a_cib_file_but_do_not_block_the_commit(cib: Path) -> None:
    err = io.StringIO()
    session = ShellSession(FileBackend(str(cib)), display="plain", err_stream=err, interactive=True, path=[LEVEL])
    enter_line(session, "primitive own ocf:pacekeeper:IPaddr2")
    assert "WARNING: primitive 'own': the agent needs the parameter 'ip'" in err.getvalue()
    assert not review_pending(session).errors


def test_user_and_wait_preferences_apply_immediately(conf: Path) -> None:
    session = ShellSession(LiveBackend(), path=[LEVEL])
    before = session.backend
    run_line(session, "options wait yes")
    assert session.wait
    run_line(session, "options user hacluster")
    assert session.backend is not before
    assert load() == ({}, [])


def test_user_preferences_are_found_without_xdg_variables(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.delenv("XDG_CONFIG_HOME", raising=False)
    monkeypatch.setenv("HOME", str(tmp_path))
    (tmp_path / ".config/crm").mkdir(parents=True)
    (tmp_path / ".config/crm/crm.conf").write_text("[core]\npager = more\n")
    assert load()[0]["pager"] == "more"


def test_failure_to_save_options_is_reported(cib: Path, conf: Path) -> None:
    conf.parent.parent.write_text("in the way")
    assert "cannot save the options to" in run(cib, "options save").err
    assert os.path.isfile(conf.parent.parent)


def test_arguments_are_parsed_as_name_value_pairs() -> None:
    assert named_values(["a=1", "b=x=y", "c="]) == {"a": "1", "b": "x=y", "c": ""}
    for words, text in (
        (["a"], "'a' is not in the form NAME=VALUE"),
        (["=1"], "'=1' is not"),
        (["a=1", "a=2"], "a is given twice"),
    ):
        with pytest.raises(UsageError, match=text) as caught:
            named_values(words)
        assert caught.value.rc == exit_codes.USAGE


def test_typed_ahead_command_does_not_answer_a_prompt() -> None:
    answers = iter(["resource status", "y"])
    err = io.StringIO()
    session = ShellSession(FileBackend("/dev/null"), interactive=True, ask=lambda _: next(answers), err_stream=err)
    assert session.confirm("Commit?")
    assert "Please answer y or n" in err.getvalue()
    session.ask = lambda _: ""
    assert not session.confirm("Commit?")


@pytest.mark.parametrize("name", ["", " "])
def test_blank_shadow_name_is_rejected(shell: Shell, cib: Path, name: str) -> None:
    assert shell("-c", name, stdin="configure property maintenance-mode=true")[0] == 2
    assert cib.read_text() == TWO_NODES
