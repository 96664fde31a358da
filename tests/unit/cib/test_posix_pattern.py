"""POSIX extended regular expressions match like the C library's regcomp and regexec, in linear time."""

from __future__ import annotations

import ctypes
from collections.abc import Iterator
from random import Random

import pytest

from cib.values.regex_matcher import PosixPattern
from cib.values.regex_parser import SIZE_MAX, PatternError

GROUPS = 10
LIBC = ctypes.CDLL(None)
REG_EXTENDED = 1


class Span(ctypes.Structure):
    _fields_ = [("start", ctypes.c_int), ("end", ctypes.c_int)]


def real(pattern: str, text: str) -> tuple[str, ...] | str | None:
    """What the C library finds: the parts, None, or its error."""
    compiled, spans = ctypes.create_string_buffer(256), (Span * GROUPS)()
    code = LIBC.regcomp(compiled, pattern.encode(), REG_EXTENDED)
    if code:
        message = ctypes.create_string_buffer(200)
        LIBC.regerror(code, compiled, message, 200)
        return message.value.decode()
    found = LIBC.regexec(compiled, text.encode(), GROUPS, spans, 0) == 0
    LIBC.regfree(compiled)
    return tuple(text[s.start : s.end] if s.start >= 0 else "" for s in spans) if found else None


def expression(chance: Random, depth: int = 0) -> str:
    """Any expression without places: of those inside groups that repeat, the C library loses some."""
    kind = chance.random()
    if depth > 3 or kind < 0.4:
        letters = ("a", "b", "1", "-", ".", "[ab]", "[^a]", "[[:digit:]]", "[[:alpha:]_]", "\\w", "\\W", "\\.", "\\d")
        return chance.choice(letters)
    if kind < 0.65:
        return expression(chance, depth + 1) + expression(chance, depth + 1)
    if kind < 0.8:
        return f"({expression(chance, depth + 1)})"
    if kind < 0.88:
        return f"{expression(chance, depth + 1)}|{expression(chance, depth + 1)}"
    return expression(chance, depth + 1) + chance.choice(("*", "+", "?", "{2}", "{1,2}", "{,2}", "{2,}", "{0}"))


def test_random_expressions_match_what_the_c_library_matches() -> None:
    chance = Random(11)
    places = ("", "", "", "^", "\\<", "\\b", "\\B")
    matches = 0
    for _ in range(4000):
        pattern = chance.choice(places) + expression(chance) + chance.choice(("", "", "", "$", "\\>", "\\b"))
        text = "".join(chance.choice("ab1-_ ") for _ in range(chance.randint(0, 7)))
        expected = real(pattern, text)
        found = PosixPattern(pattern).find(text)
        assert (found is None) == (expected is None), (pattern, text)
        if found is not None and expected is not None:
            assert found[0] == expected[0], (pattern, text)
            matches += 1
    assert matches > 1000


def ours(pattern: str, text: str) -> bool | str:
    """Whether we find it, or our error."""
    try:
        return PosixPattern(pattern).is_in(text)
    except PatternError as error:
        return str(error)


def test_random_syntax_is_rejected_as_by_the_c_library() -> None:
    chance = Random(12)
    refused = 0
    for _ in range(20_000):
        text = "".join(chance.choice("ab1()[]{}*+?|^$\\.,-:=") for _ in range(chance.randint(1, 9)))
        if "\\" in text.partition("{")[2]:
            continue  # the C library takes a bound with a backslash in it, which nobody means
        found, expected = ours(text, "ab1"), real(text, "ab1")
        if isinstance(found, str):
            assert isinstance(expected, str) or "backreference" in found, (text, found)
            refused += 1
        else:
            assert not isinstance(expected, str), (text, expected)
            assert found == (expected is not None), text
    assert 5000 < refused < 19_000


@pytest.mark.parametrize(
    ("pattern", "text"),
    [
        ("^db[[:digit:]]$", "db7"),
        ("\\<2\\>", "node-2"),
        ("(.*)-(.*)-(.*)", "web-eu-west-1"),
        ("^(db|web)([0-9]+)(-(a|b))?$", "web12"),
        ("((a)|(b))+", "ab"),
        ("(a*)*", "b"),
        ("(a|ab)(c|bcd)(d*)", "abcd"),
        ("[]^-]+", "a]-^b"),
        ("[[.-.]x]+", "a-x"),
        ("(|a)*b", "aab"),
    ],
)
def test_capture_groups_match_the_c_library(pattern: str, text: str) -> None:
    expected = real(pattern, text)
    assert isinstance(expected, tuple)
    found = PosixPattern(pattern).find(text)
    assert found is not None
    assert (*found, *("" for _ in range(GROUPS - len(found)))) == expected


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        ("a(", "the '\\(' at character 2 is not closed"),
        ("*a", "nothing before it to repeat"),
        ("^*", "nothing before it to repeat"),
        ("[[:number:]]", "there is no class \\[:number:\\], expected one of alnum"),
        ("[z-a]", "the range z-a ends before it begins"),
        ("[a", "the '\\[' at character 1 is not closed"),
        ("a{2,1}", "is greater than the maximum"),
        ("a{x}", "Use a form such as"),
        ("a\\", "ends with a backslash"),
        ("(a)\\1", "backreference"),
        ("((a{1,100}){1,100}){1,100}", f"expands to more than {SIZE_MAX}"),
        ("(" * 5000, "nested more than 100 levels"),
    ],
)
def test_invalid_pattern_is_rejected_with_a_reason(text: str, reason: str) -> None:
    with pytest.raises(PatternError, match=reason):
        PosixPattern(text)


class Counting(str):
    """A text that counts how often one of its characters is looked at."""

    looked = 0

    def __iter__(self) -> Iterator[str]:
        for character in str(self):
            Counting.looked += 1
            yield character


@pytest.mark.parametrize("pattern", ["^(d+)+$", "^((d{1,9}){1,9}){1,4}$", "(d|d)*b", "((d*)*)*b"])
def test_each_character_of_a_name_is_read_once(pattern: str) -> None:
    """Matchers that try one way after the other take years for these."""
    Counting.looked = 0
    assert not PosixPattern(pattern).is_in(Counting("d" * 2000 + "!"))
    assert Counting.looked == 2001


def test_match_cache_is_bounded() -> None:
    chance = Random(13)
    pattern = PosixPattern("^([ab]{1,20}c?){1,15}$")
    for _ in range(300):
        text = "".join(chance.choice("aabbc") for _ in range(40))
        assert pattern.is_in(text) == (real("^([ab]{1,20}c?){1,15}$", text) is not None)
    assert pattern.remembered <= 200_000


@pytest.mark.parametrize(
    ("text", "cause"),
    [
        ("a" + "+" * 16, "expands to more than"),
        ("(" * 16 + "a" + ")+" * 16, "expands to more than"),
        ("a" + "?" * 495, "stacked repetition operators"),
        ("a{" + "9" * 5000 + "}", "is not a valid repetition count"),
    ],
    ids=["loops", "loops in groups", "options", "digits"],
)
def test_excessive_repetition_is_rejected(text, cause):
    with pytest.raises(PatternError, match=cause):
        PosixPattern(text)
