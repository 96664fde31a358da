"""Today's commands keep the exit codes and output shapes that the last release had for CIB files."""

import pytest

from lab.namespaces.node import COMMANDS
from tests.lab import released
from tests.transcripts.releases import running, transcript
from tests.transcripts.releases.comparison import BREAKS, Break, problems
from tests.transcripts.releases.shapes import Result, Shape


@pytest.fixture(scope="module")
def run():
    with running.offline(COMMANDS) as run_case:
        yield run_case


@pytest.mark.slow
@pytest.mark.parametrize("path", transcript.OFFLINE, ids=lambda path: path.stem)
def test_offline(run, path):
    results = ((each, run(each)) for each in transcript.read(path) if each.is_case)
    if found := problems(results, is_repeatable=True):
        pytest.fail(f"These cases no longer behave as released:\n{found}", pytrace=False)


def test_every_case_and_script_is_recorded():
    cases = [each for path in transcript.ALL for each in transcript.read(path) if each.is_case]
    assert [each.line for each in cases if not each.facts] == []
    assert {case for each in BREAKS.values() for case in each.cases} <= {each.line[2:] for each in cases}
    scripts = {each.commands[0][0] for each in transcript.read(transcript.SCRIPTS) if each.is_case}
    assert scripts == {path.name for path in transcript.HERE.glob("scripts/*")}


def test_the_changelog_lists_every_break():
    newest_section = (released.ROOT / "CHANGELOG.md").read_text().split("\n## ")[1]
    text = " ".join(newest_section.split())
    assert [title for title, each in BREAKS.items() if each.changelog not in text] == []


@pytest.mark.parametrize(
    ("code", "pattern", "expected"),
    [
        (0, "", ""),
        (2, "", "$ crm status\n  exit 0 -> 2"),
        (2, "exit 0 -> 2", ""),
        (0, "exit 0 -> 2", "$ crm status\n  the entry 'strict' of breaks.toml is unnecessary"),
    ],
)
def test_a_break_must_be_listed_and_a_listed_break_must_occur(code, pattern, expected):
    case = transcript.Entry("$ crm status", {"exit 0"})
    breaks = {"strict": Break("a reason", "a phrase", {"crm status": pattern})}
    assert problems([(case, Result([code], "", ""))], is_repeatable=True, breaks=breaks) == expected


@pytest.mark.parametrize(
    ("old", "new", "is_kept_offline", "is_kept_live"),
    [
        ('{"a": 1}', '{"a": 2.5, "b": 1}', True, True),
        ('{"a": null, "b": []}', '{"a": {"x": 1}, "b": [1]}', True, True),
        ('{"a": null}', "{}", False, False),
        ('{"a": 1}', '{"a": "1"}', False, False),
        ('{"a": 1}', 'note\n{"a": 1}', False, False),
        ('{"a": [{"x": 1}]}', '{"a": [{"y": 1}]}', False, False),
        ('{"a": [{"x": 1}]}', '{"a": []}', False, True),
        ('{"a": ["x", 1]}', '{"a": ["x", 1, 1]}', False, False),
        ('{"kind": "x"}', '{"kind": "y"}', False, True),
        ("<a><b/></a>", '<a><b x="1"/><c/></a>', True, True),
        ("<a><b/></a>", "<a><c><b/></c></a>", False, False),
        ('<a x="1"/>', "<a/>", False, False),
        ('# TYPE m gauge\nm{a="1"} 1', '# TYPE m gauge\nm{a="2"} 3\nn 1', True, True),
        ('# TYPE m gauge\nm{a="1"} 1', '# TYPE m gauge\nm{b="1"} 1', False, False),
        ("a,b\n1,2", "a,b,c", True, True),
        ("a,b\n1,2", "a,c,b", False, False),
    ],
)
def test_additions_are_compatible_and_other_changes_are_not(old, new, is_kept_offline, is_kept_live):
    options = ["csv"] if old[0].isalpha() else []
    for is_repeatable, expected in ((True, is_kept_offline), (False, is_kept_live)):
        before, after = (Shape(Result([0], text, ""), options, is_repeatable=is_repeatable) for text in (old, new))
        assert all(map(after.keeps, before.facts)) == expected
