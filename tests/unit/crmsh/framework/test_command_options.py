"""Parsing the arguments of a shell command by its usage line."""

import shlex

import pytest

from crmsh.levels.framework.command_framework import CommandError
from crmsh.levels.framework.command_options import parse_options

USAGE = "node wipe [-F|--force] [-q|--quiet] [--ask COMMAND]… [--since TIME] NODE [DISK]"


def test_options_are_accepted_in_any_position_and_may_repeat() -> None:
    given = parse_options(USAGE, shlex.split("--ask 'a -b' n1 -F --ask=c=d --since -2h sda"))
    assert given.given == [("--ask", "a -b"), ("--force", ""), ("--ask", "c=d"), ("--since", "-2h")]
    assert given.words == ["n1", "sda"]


def test_a_repeated_argument_takes_the_remaining_words() -> None:
    assert parse_options("stop RSC…", ["a", "b", "c"]).words == ["a", "b", "c"]


@pytest.mark.parametrize(
    ("line", "problem"),
    [
        ("n1 --forc", "Unknown option --forc; did you mean '--force'?"),
        ("n1 -force", "Unknown option -force; did you mean '--force'?"),
        ("n1 -qF", "Unknown option -qF"),
        ("-- force n1", "Unknown option --"),
        ("- force", "Unknown option -"),
        ("n1 --force=no", "Option --force does not take a value"),
        ("n1 --ask", "Missing argument for --ask"),
        ("n1 --ask ' '", "--ask needs a value, not ' '"),
        ("n1 --ask= sda", "--ask needs a value, not ''"),
        ("n1 --ask --quiet", "--ask needs a value, not '--quiet'"),
        ("-F", "NODE is missing"),
        ("n1 sda sdb", "unexpected argument 'sdb'"),
    ],
)
def test_a_mistyped_line_is_rejected_with_the_usage(line: str, problem: str) -> None:
    with pytest.raises(CommandError) as raised:
        parse_options(USAGE, shlex.split(line))
    assert raised.value.text == f"node wipe: {problem}"
    assert raised.value.details == (f"  usage: {USAGE}",)
