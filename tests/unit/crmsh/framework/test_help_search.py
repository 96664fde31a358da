"""`crm help` prints the manual, and finds terms, directives and pasted messages."""

import io
import re
import shlex
import subprocess
import sys

import pytest

from crmsh.help import user_manual
from crmsh.levels.framework.command_framework import ShellSession
from crmsh.levels.framework.help import help_for, named_page, search_entries, show_help
from crmsh.levels.root import LEVEL
from crmsh.shell.completion import complete_line
from ipc.tool_error import Failure
from manage.cib_backend import FileBackend

UPGRADE = """\
# Upgrading

Read the changelog first, because a new release can change the defaults that your cluster depends on.

## Rolling upgrade

```sh
# On one node at a time
crm node standby
apt-get install pacekeeper
```

### Checks

The installer may report that the package database is locked by another process.

## Downgrade

### Checks

Compare the versions.
"""


@pytest.fixture(autouse=True)
def manual(tmp_path, monkeypatch):
    directory = tmp_path / "share/pacekeeper/manual"
    directory.mkdir(parents=True)
    (directory / "upgrade.md").write_text(UPGRADE)
    (directory / "clouds.md").write_text("# Public clouds\n\n## AWS\n\nUse an instance profile.\n")
    (directory / "empty.md").write_text("")
    monkeypatch.setattr(user_manual, "CHECKOUT", tmp_path)
    monkeypatch.setattr(sys, "prefix", str(tmp_path))
    return directory


def crm_help(text):
    return help_for(LEVEL, shlex.split(text))


def suggestions(text):
    return re.findall(r"(?m)^    crm help (.*)", crm_help(text))


def test_the_installed_manual_is_listed_and_printed():
    assert re.findall(r"(?m)^  (\S+) +(\S.*)", crm_help("manual")) == [
        ("clouds", "Public clouds"),
        ("upgrade", "Upgrading"),
    ]
    assert crm_help("manual upgrade") == crm_help("manual upgrade.md") == UPGRADE


def test_a_checkout_uses_its_own_pages(tmp_path):
    (tmp_path / "pyproject.toml").touch()
    (tmp_path / "docs/user").mkdir(parents=True)
    (tmp_path / "docs/user/upgrade.md").write_text("# Newer\n")
    assert crm_help("manual upgrade") == "# Newer\n"


def test_a_section_includes_its_code_comments_and_subsections():
    section = UPGRADE[UPGRADE.index("## Rolling") : UPGRADE.index("## Downgrade")]
    assert crm_help("manual upgrade rolling-upgrade") == crm_help("manual upgrade Rolling upgrade") == section
    assert crm_help("manual upgrade checks_1") == "### Checks\n\nCompare the versions.\n"


def test_a_terminal_gets_a_manual_page_unchanged_and_completes_its_name(monkeypatch):
    monkeypatch.setenv("COLUMNS", "40")
    monkeypatch.setenv("TERM", "dumb")
    terminal = io.StringIO()
    terminal.isatty = lambda: True
    session = ShellSession(FileBackend("unused.xml"), out_stream=terminal, path=[LEVEL])
    show_help(session, ["manual", "upgrade"])
    assert terminal.getvalue() == UPGRADE
    assert [each.text for each in complete_line(session, "help manual up")] == ["upgrade"]


@pytest.mark.parametrize(
    ("text", "error"),
    [
        ("manual upgrad", "did you mean 'upgrade'"),
        ("manual ../manual/upgrade", "has no page"),
        ("manual upgrade on-one-node-at-a-time", "has no section.*rolling-upgrade"),
        ("nonsense", "there is no help for 'nonsense'"),
        ("deadtiem", "did you mean 'deadtime'"),
        ("the '*['", "there is no help"),
    ],
)
def test_an_unknown_name_is_an_error(text, error):
    with pytest.raises(Failure, match=error):
        crm_help(text)


def test_the_search_works_without_the_manual(manual):
    manual.rename(manual.with_name("removed"))
    assert suggestions("split brain")[0] == "quorum"
    with pytest.raises(Failure, match="the manual is not installed"):
        crm_help("manual")


@pytest.mark.parametrize(
    ("query", "best"),
    [
        ("rolling upgrade", "manual upgrade rolling-upgrade"),
        ("how do I downgrade?", "manual upgrade downgrade"),
        ("aws", "manual clouds aws"),
        ("'ERROR: db7: the package database is locked by another process'", "manual upgrade checks"),
        ("'Split-Brain'", "quorum"),
        ("stonith", "fencing"),
        ("virtual IP", "getting-started"),
        ("floating IPs", "getting-started"),
        ("fail over", "failover"),
        ("failback", "failover"),
        ("disaster recovery", "cluster restore"),
        ("standby", "node standby"),
    ],
)
def test_the_best_match_comes_first(query, best):
    assert suggestions(query)[0] == best


@pytest.mark.parametrize(
    ("query", "start"),
    [
        ("failover", "Automatic and manual failover"),
        ("deadtime", "deadtime: an ha.cf directive\n\nSyntax: deadtime DURATION\nDefault: 30"),
        ("STOP_GRACE", "stop-grace: an ha.cf directive"),
        ("node", "node: manage nodes"),
        ("ha.cf node", "node: an ha.cf directive"),
        ("resource migrate vip n2", "resource move: "),
        ("property no-quorum-policy", "no-quorum-policy: a cluster property"),
    ],
)
def test_an_exact_name_takes_precedence_over_the_search(query, start):
    assert crm_help(query).startswith(start)


def test_a_pasted_message_is_explained_even_if_it_starts_with_a_help_name():
    assert "crm node clearstate NODE" in crm_help("node n2 is lost and not fenced yet")
    assert crm_help("fencing is disabled").startswith("Message: ")
    assert crm_help("ERROR: the cluster is not running on this node").count("Message: ") == 1


def test_every_search_result_has_a_command_that_displays_it():
    for entry in search_entries():
        words = shlex.split(entry.command)[2:]
        page = help_for(LEVEL, words) if entry.title.startswith("Message: ") else named_page(LEVEL, words)
        assert " ".join(entry.text.split()[-3:]) in " ".join(page.split()), entry.command


def test_other_commands_do_not_load_the_help():
    code = "import sys; from crmsh.shell import crm; crm.main(['options', 'show', 'wait']); print(*sys.modules)"
    loaded = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout.split()
    assert "crmsh.levels.options" in loaded
    assert [name for name in loaded if name.startswith(("crmsh.help", "crmsh.levels.framework.help"))] == []
