"""The help describes every argument, its examples can be pasted, and its references to the source are valid."""

import ast
import re
import shlex
import subprocess
from functools import cache
from pathlib import Path

import pytest

from crmsh.help.program_usage import PROGRAMS, program_help
from crmsh.help.texts import DIRECTORY, TOPICS, command_details, line_page, message_entries, topic_page
from crmsh.invocation.line_wrapping import fitted
from crmsh.levels.framework.command_framework import CHANGE_OPTIONS
from crmsh.levels.framework.command_lookup import find
from crmsh.levels.framework.help import command_description, command_help, levels_below, named_page, object_help
from crmsh.levels.root import LEVEL
from crmsh.shell import crm
from ipc.tool_error import Failure
from manage.configuration.language.keywords import USAGES
from manage.configuration.language.parse import parse_line
from manage.configuration.language.word_splitting import quote
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

ROOT = Path(__file__).parents[4]
PACKAGES = ("cib", "console", "crmd", "crmsh", "heartbeat", "host", "ipc", "lab", "lrmd", "manage", "ocf", "pengine",
            "remoted", "stonith")  # fmt: skip
COMMANDS = [(level, command) for level in levels_below(LEVEL) for command in level.commands.values()]
TOKEN = re.compile(r"-*[A-Za-z][\w-]*")
RESOURCES = """\
property stonith-enabled=false
primitive vip IPaddr2 ip=192.0.2.10
primitive fs Filesystem device=/dev/sdb1 directory=/srv fstype=ext4
primitive web apache
primitive mail Dummy
primitive db ocf:pacemaker:Stateful op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted
clone cl-db db meta promotable=true
primitive ipmi-1 stonith:fence_ipmilan pcmk_host_list=n1 ip=192.0.2.101 username=a
primitive ipmi-2 stonith:fence_ipmilan pcmk_host_list=n2 ip=192.0.2.102 username=a
primitive pdu-a stonith:fence_apc ip=192.0.2.103 username=a
primitive pdu-b stonith:fence_apc ip=192.0.2.104 username=a
"""


def described(text):
    """Return the tokens in the first column of the argument lists that have a description."""
    return set(TOKEN.findall(" ".join(re.findall(r"(?m)^  (\S+(?: \S+)*)(?: {2,}|\n {22,})\S", text))))


def test_every_argument_in_a_usage_line_or_completion_is_described():
    missing = {}
    for level, command in COMMANDS:
        words = set(TOKEN.findall(command.usage)) - {command.name}
        if command.usage not in ("set OPTION VALUE", "show [all|OPTION]"):  # each option has its own page
            words |= set(TOKEN.findall(" ".join(each for each in command.arguments if "|" in each)))
        if absent := words - described(command_description(level, command)):
            missing[level.name, command.name] = absent
    assert missing == {}


def test_every_long_option_that_a_cluster_or_console_command_parses_is_described():
    known = described("\n".join([*command_details("cluster").values(), command_details("")["console"]]))
    files = [path for pattern in ("cluster*.py", "console*.py") for path in (ROOT / "crmsh/levels").rglob(pattern)]
    source = "".join(path.read_text() for path in files)
    without_other_programs = re.sub(r"\b(_run_here|run_on|outputs)\(.*", "", source)
    parsed = set(re.findall(r'"(--[a-z-]+)"', without_other_programs))
    assert parsed
    assert parsed <= known


def test_each_description_belongs_to_a_command_and_each_object_type_has_one():
    for level in levels_below(LEVEL):
        assert command_details(level.name).keys() == level.commands.keys()
    assert [keyword for keyword in USAGES if not line_page(keyword)] == []


def examples(page):
    """Return the example blocks of a page as a user would copy them."""
    blocks = re.findall(r"(?m)^ {4}[^\s<].*\n(?: {4}.*\n)*", page + "\n")
    return [*blocks, *re.findall(r"(?m)^Example: (.*)", page)]


def pasted(block):
    """Run a block in bash with programs that only record their calls. Return each call's input and arguments."""
    recorders = "".join(
        f"{name}() {{ IFS= read -rd '' text || :; printf '%s\\0' \"$text\" {name} \"$@\"; printf '\\1'; }}\n"
        for name in PROGRAMS
    )
    script = f"set -eu; shopt -s failglob; PATH=/nonexistent; TOKEN=token\n{recorders}{block}"
    done = subprocess.run(["bash", "-c", script], input="", capture_output=True, text=True, check=False)
    assert (done.returncode, done.stderr) == (0, ""), block
    assert "…" not in block
    assert not re.search(r"\s#\w", block), f"the shell would discard the rest of the line: {block}"
    return [call.split("\0")[:-1] for call in done.stdout.split("\1")[:-1]]


def check_crm_call(words):
    _, words = crm._split(words)  # noqa: SLF001
    found = find(LEVEL, words)
    assert not found.unknown, words
    if found.keyword:
        parse_line(" ".join(map(quote, words[found.place :])))
    elif found.command:
        count = len([word for word in words[found.place + 1 :] if word not in CHANGE_OPTIONS])
        assert count >= found.command.minimum, words
        assert found.command.maximum is None or count <= found.command.maximum, words
    return found.command


def test_the_examples_of_a_command_call_that_command_when_pasted():
    for level, command in COMMANDS:
        calls = [call for block in examples(command_help(level, command)) for call in pasted(block)]
        assert {check_crm_call(words) for _, _, *words in calls} == {command}


def test_all_other_examples_can_be_pasted():
    pages = [*map(topic_page, TOPICS), *map(object_help, USAGES), *(program_help(name)[1] for name in PROGRAMS)]
    calls = [call for page in pages for block in examples(page) for call in pasted(block)]
    assert {"crm", "crm_simulate", "stonith_admin"} <= {program for _, program, *_ in calls}
    for _, program, *words in calls:
        if program == "crm":
            check_crm_call(words)


@pytest.mark.parametrize(
    "block",
    ["crm status   what's wrong", "crm configure order o ( a b ) c", "crm configure rule #uname eq n1", "ptest"],
)
def test_an_example_that_the_shell_would_mangle_is_detected(block):
    with pytest.raises(AssertionError):
        pasted(block)


def test_a_narrow_terminal_does_not_wrap_examples():
    for page in map(topic_page, TOPICS):
        assert all(block in fitted(page, 64) for block in examples(page))


@pytest.mark.parametrize("name", [*USAGES, *(topic for topic in TOPICS if "    crm configure" in topic_page(topic))])
def test_pasted_configuration_examples_are_accepted(name, tmp_path):
    cib = tmp_path / "cib.xml"
    nodes = "".join(f'<node id="{number}" uname="n{number}"/>' for number in (1, 2, 3))
    cib.write_text(EMPTY.replace("<nodes/>", f"<nodes>{nodes}</nodes>"))
    assert not run(cib, "configure", *RESOURCES.splitlines()).failed
    before = cib.read_text()
    for block in examples(topic_page(name) if name in TOPICS else line_page(name)):
        for text, _, *given in pasted(block):
            words = [word for word in given if word != "--atomic"]
            if words[0] == "configure":
                done = run(cib, " ".join(map(quote, words)), *text.splitlines())
                assert (done.err, done.failed) == ("", False), shlex.join(words)
    assert cib.read_text() != before
    checked = run(cib, "options check-frequency never", "configure verify")  # the agents may not be installed
    assert (checked.err, checked.failed) == ("", False)


@cache
def source_strings():
    """Return the product's string literals, without docstrings, separated by NUL."""
    found = []
    for path in (path for package in PACKAGES for path in (ROOT / package).rglob("*.py")):
        docstrings = set()
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Expr):
                docstrings.add(node.value)
            elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
                found.append(node.value)
    return "\0".join(found)


def test_each_explained_message_occurs_in_the_source():
    source = source_strings().lower()
    assert [each for fragments, _ in message_entries() for each in fragments if each.lower() not in source] == []


def test_commands_quoted_in_the_help_exist():
    text = "\n".join(path.read_text() for path in DIRECTORY.rglob("*.txt"))
    quoted = set(re.findall(r"'crm ([a-z][^']*)'", text))
    assert "resource cleanup RSC" in quoted
    assert [each for each in quoted if find(LEVEL, each.split()).unknown] == []


@pytest.mark.parametrize("manual", [False, True], ids=["built-in", "manual"])
def test_every_reference_to_crm_help_names_a_page(manual):
    kinds = (".txt", ".toml", ".html", ".service")
    files = (path for package in PACKAGES for path in (ROOT / package).rglob("*") if path.suffix in kinds)
    text = "\0".join([source_strings(), *(path.read_text() for path in files)])
    # A reference ends at a quote or with its string. Those with an upper-case placeholder name no particular page.
    found = re.findall(r"(?:crm\s+|')help((?:\s+[a-z][\w.-]*)+)(?=['\"`<)\0])", text)
    references = {tuple(each.rstrip(".").split()) for each in found if (each.split()[0] == "manual") == manual}
    assert references
    broken = []
    for words in sorted(references):
        try:
            page = named_page(LEVEL, list(words))
        except Failure:
            page = ""
        if not page:
            broken.append(" ".join(words))
    assert broken == []
