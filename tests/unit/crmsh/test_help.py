"""Every command has a page with an example that it would take."""

from __future__ import annotations

from pathlib import Path

import pytest

from crmsh.help.options import option_names
from crmsh.help.texts import TOPICS, line_page, messages, topic_page
from crmsh.levels.command_lookup import find
from crmsh.levels.framework import Command, CommandError, Level
from crmsh.levels.help import command_help, help_for
from crmsh.levels.root import LEVEL
from crmsh.shell.manual import levels_below
from manage.language.keywords import OBJECT_WORDS, is_object_word
from manage.language.parse import parse_line
from manage.language.word_splitting import split_words
from tests.unit.crmsh.samples import EMPTY
from tests.unit.crmsh.shell import run

ROOT = Path(__file__).parents[3]
PAGES = [(level, command) for level in levels_below(LEVEL) for command in level.commands.values()]


@pytest.mark.parametrize(("level", "command"), PAGES, ids=[f"{level.name}.{command.name}" for level, command in PAGES])
def test_the_example_of_a_command_is_one_that_it_takes(level: Level, command: Command) -> None:
    words = [word.text for word in split_words(command.example or command.name)]
    assert words[0] in (command.name, *command.aliases)
    assert len(words) > command.minimum
    assert command.maximum is None or len(words) - 1 <= command.maximum
    assert f"Example: crm {level.name}" in command_help(level, command)


@pytest.mark.parametrize("topic", TOPICS)
def test_what_a_topic_tells_to_type_means_something(topic: str) -> None:
    typed = [line.strip().partition("   ")[0] for line in topic_page(topic).splitlines() if line.startswith("    ")]
    for line in typed:
        words = line.split()
        if words[0] == "crm":
            assert not find(LEVEL, [word for word in words[1:] if word not in ("…", "-F")]).unknown, line
        elif "NAME" not in words and is_object_word(words[0]):
            parse_line(line)


CLUSTER = """\
property stonith-enabled=false
primitive vip IPaddr2 ip=192.0.2.10
primitive fs Filesystem device=/dev/sdb1 directory=/srv fstype=ext4
primitive web apache
primitive mail Dummy
primitive db ocf:pacemaker:Stateful op monitor interval=10s role=Promoted op monitor interval=11s role=Unpromoted
clone cl-db db meta promotable=true
primitive ipmi-1 stonith:fence_ipmilan ip=192.0.2.101 username=a
primitive ipmi-2 stonith:fence_ipmilan ip=192.0.2.102 username=a
primitive pdu-a stonith:fence_apc ip=192.0.2.103 username=a
primitive pdu-b stonith:fence_apc ip=192.0.2.104 username=a
"""
"""What the examples speak of."""


@pytest.mark.parametrize("keyword", [word for word in OBJECT_WORDS if line_page(word)])
def test_the_examples_of_a_kind_of_line_are_taken_as_they_stand(keyword: str, tmp_path: Path) -> None:
    cib = tmp_path / "cib.xml"
    nodes = "".join(f'<node id="{number}" uname="n{number}"/>' for number in (1, 2, 3))
    cib.write_text(EMPTY.replace("<nodes/>", f"<nodes>{nodes}</nodes>"))
    text = tmp_path / "cluster.crm"
    text.write_text(CLUSTER)
    assert not run(cib, f"configure load update {text}").failed
    page = help_for(LEVEL, ["configure", keyword])
    examples = [line.strip().removeprefix("crm ") for line in page.splitlines() if line.startswith("    crm configure")]
    assert examples
    for example in examples:
        done = run(cib, example)
        assert (done.err, done.failed) == ("", False), example
    checked = run(cib, "options check-frequency never", "configure verify")  # the agents may not be installed
    assert (checked.err, checked.failed) == ("", False)


def test_an_option_is_explained_by_any_of_its_names() -> None:
    for name in option_names():
        assert help_for(LEVEL, [name]).startswith(f"{name}: ") or name in (*LEVEL.commands, *LEVEL.below)
    assert "Also called: fencing-enabled" in help_for(LEVEL, ["stonith-enabled"])


def test_a_message_leads_to_what_to_do_about_it() -> None:
    printed = "node n2 is lost and not fenced yet; fencing of n2 has failed"
    assert "stonith_admin --confirm=NODE" in help_for(LEVEL, printed.split())
    with pytest.raises(CommandError, match="there is no help for 'nonsense'"):
        help_for(LEVEL, ["nonsense"])


@pytest.mark.parametrize("part", messages())
def test_each_message_that_is_explained_is_one_that_is_printed(part: str) -> None:
    sources = (
        path
        for package in ("crmsh", "manage", "host", "crmd", "cib", "heartbeat")
        for path in (ROOT / package).rglob("*.py")
    )
    assert any(part in path.read_text() for path in sources)
