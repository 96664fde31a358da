"""Tests for wrapping long text to the terminal width."""

from __future__ import annotations

from crmsh.invocation.line_wrapping import fitted, wrapped


def test_wrapping_keeps_words_and_quoted_commands_intact() -> None:
    text = "it can't be relied on: 'crm resource stop sbd-fencing' until it can"
    assert wrapped(text, 40) == "it can't be relied on:\n'crm resource stop sbd-fencing' until it\ncan"
    assert wrapped("a 'longer command than fits' b", 10) == "a\n'longer command than fits'\nb"
    assert wrapped("short\nlines", 40) == "short\nlines"


PAGE = """\
Usage: copy FILE
Also: cp

A paragraph that was filled for a wide window
and goes on.

  copy      give others the same file
  a         short
    a command with many words to copy"""


def test_paragraphs_are_reflowed_and_tables_keep_their_columns() -> None:
    assert fitted(PAGE, 50) == PAGE
    assert (
        fitted(PAGE, 30)
        == """\
Usage: copy FILE
Also: cp

A paragraph that was filled
for a wide window and goes on.

  copy      give others the
            same file
  a         short
    a command with many words to copy"""
    )
