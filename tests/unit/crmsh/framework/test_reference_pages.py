"""The man pages and the generated pages of the manual are complete and current."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from crmsh.help.program_usage import program_help
from crmsh.shell.manual import write_pages
from docs import make_reference
from heartbeat.config.ha_cf_reference import DIRECTIVES
from ipc import exit_codes
from manage.installation.commands import COMMANDS, HOST_COMMANDS

ROOT = Path(__file__).parents[4]


@pytest.fixture(scope="module")
def man_pages(tmp_path_factory):
    directory = tmp_path_factory.mktemp("man")
    write_pages(directory)
    return {path.name: path for path in directory.glob("man?/*")}


def test_every_command_and_ha_cf_has_a_man_page(man_pages):
    assert man_pages.keys() == {"ha.cf.5", "pacekeeper.8", *(f"{name}.8" for name in COMMANDS)}
    for name, path in man_pages.items():
        assert re.search(r"\.SH NAME\n\S+ \\- \w", path.read_text()), name


def test_every_man_page_that_a_unit_names_exists(man_pages):
    files = [*ROOT.glob("*/*.service"), *ROOT.glob("manage/**/*.py")]
    named = {".".join(found) for path in files for found in re.findall(r"man:([\w.-]+)\((\d)\)", path.read_text())}
    assert "heartbeat.8" in named
    assert named <= man_pages.keys()


@pytest.mark.skipif(shutil.which("man") is None, reason="man is not installed")
@pytest.mark.parametrize(
    ("page", "texts"),
    [
        ("crm.8", ["Example: crm resource move vip n2", "rule 100: '#uname' eq n1"]),
        ("heartbeat.8", ["--foreground", "ha.cf(5)"]),
        ("pacekeeper.8", ["Usage: pacekeeper take-back"]),
        ("pacekeeper-remoted.8", ["--port PORT"]),
        ("ha.cf.5", ["Default: 30", *(each.name for each in DIRECTIVES)]),
    ],
)
def test_man_renders_a_page_without_warnings(man_pages, page, texts):
    environment = {"PATH": "/usr/bin:/bin", "MANWIDTH": "120", "LC_ALL": "C.UTF-8", "MANROFFOPT": "-c"}
    command = ["man", "-l", "--warnings", str(man_pages[page])]
    shown = subprocess.run(command, capture_output=True, text=True, check=True, env=environment)
    assert shown.stderr == ""
    assert [text for text in texts if text not in shown.stdout] == []


def test_collecting_help_does_not_start_corosyncs_own_tools(monkeypatch):
    monkeypatch.setattr("crmsh.tools.corosync_cfgtool.main", lambda _: pytest.fail("this can replace the process"))
    assert "Usage: corosync-cfgtool" in program_help("corosync-cfgtool")[1]


def pacekeeper(*arguments):
    command = [sys.executable, "-c", "from crmsh.warm.alone import main; main()", *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def test_pacekeeper_lists_its_commands_and_prints_its_version():
    done = pacekeeper("--help")
    assert (done.returncode, done.stderr) == (0, "")
    assert {*COMMANDS, *HOST_COMMANDS} <= set(re.findall(r"  (\S+)", done.stdout))
    assert pacekeeper("--version").stdout.startswith("Pacekeeper ")
    wrong = pacekeeper("nonsense")
    assert (wrong.returncode, "pacekeeper --help" in wrong.stderr) == (exit_codes.USAGE, True)


def test_the_generated_pages_are_current():
    # Whitespace is ignored because argparse wraps lines differently in each Python version.
    pages = make_reference.pages().items()
    stale = [name for name, text in pages if (make_reference.DIRECTORY / name).read_text().split() != text.split()]
    assert stale == [], "run: python -m docs.make_reference"


def test_help_text_becomes_markdown():
    text = "A node's <id> or\n'a*b'.\n\nArguments:\n  -a, -b X   Like --all\n             [too].\n\n    crm  # now\n"
    assert list(make_reference.markdown_blocks(text)) == [
        "A node's &lt;id> or `a*b`.",
        "Arguments:",
        r"- `-a, -b X`: Like `--all` \[too\].",
        "```text\ncrm  # now\n```",
    ]
