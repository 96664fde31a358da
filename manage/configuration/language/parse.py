"""Parse crm configuration lines into objects. The same grammar drives completion and error messages."""

from __future__ import annotations

import os
from functools import cache

from msgspec import Struct

from cib.tree.xml import MalformedXml, parse_xml
from ipc.text.formatting import join_words
from manage.common.crm_syntax_errors import LanguageError, did_you_mean
from manage.configuration.language import grammar_terminals
from manage.configuration.language.constraint_parsing import TransformError
from manage.configuration.language.keywords import KEYWORD_ALIASES, KEYWORDS, OBJECT_WORDS
from manage.configuration.language.lalr_parser import END, Parser, Tables, UnexpectedWord
from manage.configuration.language.parsed_objects import ConfigurationObject, RawXml
from manage.configuration.language.parser_table_cache import kept_in, load_tables
from manage.configuration.language.paste_errors import line_start_hint, starts_foreign_comment, typographic_quote
from manage.configuration.language.syntax_tree import Token
from manage.configuration.language.word_splitting import UnbalancedQuote, Word, split_words
from manage.configuration.language.xml_conversion import to_object


@cache
def _tables() -> Tables:
    with open(os.path.join(os.path.dirname(__file__), "grammar.lark"), encoding="utf-8") as file:
        return load_tables(file.read(), KEYWORDS, *kept_in)


class Expectation(Struct, frozen=True):
    """The terminals that the grammar accepts at one position in a line, for completion."""

    keyword: str
    terminals: tuple[str, ...]
    words: tuple[str, ...]
    """The words before that position, excluding the keyword."""


def parse_line(line: str) -> ConfigurationObject:
    """Parse a configuration line into an object. Raises LanguageError with the position of the error."""
    try:
        words = split_words(line)
    except UnbalancedQuote as error:
        raise LanguageError("", str(error), line, error.column, error.column + 1, syntax=True) from None
    return parse_words(words, line)


def parse_words(words: list[Word], line: str) -> ConfigurationObject:
    """Parse a configuration line that has already been split into words. Raises LanguageError."""
    if not words:
        raise LanguageError("", "the line is empty", syntax=True)
    head = words[0].text.lower()
    if head == "xml":
        return _raw_xml(words, line)
    keyword = KEYWORD_ALIASES.get(head, head)
    if keyword not in KEYWORDS:
        why = line_start_hint(head) or did_you_mean(head, OBJECT_WORDS)
        if head == "crm":
            why = ": remove 'crm configure' from the start of the line"
        message = f"'{words[0].text}' is not an object type{why}"
        raise LanguageError("", message, line, words[0].start, words[0].end, syntax=True)
    parser = Parser(_tables(), keyword)
    for place, word in enumerate(words[1:], 1):
        following = words[place + 1].text if place + 1 < len(words) else ""
        try:
            _feed(parser, keyword, word, following, line)
        except LanguageError:
            _reject_placeholder(words[1 : place + 1], keyword, line)
            _reject_typographic_quote(words[: place + 1], keyword, line)
            raise
    accepted = parser.choices()
    try:
        tree = parser.end()
    except UnexpectedWord:
        message = f"the line ends early: expected {_listed(grammar_terminals.labels(accepted))}"
        raise LanguageError(keyword, message, line, len(line.rstrip()), len(line.rstrip()) + 1, syntax=True) from None
    try:
        return to_object(head, tree)
    except TransformError as error:
        _reject_typographic_quote(words, keyword, line)
        start, end = (error.start, error.end) if error.start >= 0 else (words[0].start, words[0].end)
        raise LanguageError(keyword, str(error), line, start, end, syntax=True) from None


def _feed(parser: Parser, keyword: str, word: Word, following: str, line: str) -> None:
    if word.text.startswith("id=") and "ID" in parser.choices():
        word = Word(word.text.removeprefix("id="), word.start, word.end, word.quoted)
    terminal = grammar_terminals.classify(word.text, following, parser.choices())
    if terminal is not None:
        try:
            parser.feed(Token(terminal.name, word.text, word.start, word.end))
            return
        except UnexpectedWord:
            pass
    message = f"'{word.text}' is not allowed here{_syntax_hint(word.text, parser.accepts())}"
    raise LanguageError(keyword, message, line, word.start, word.end, syntax=True)


def _reject_placeholder(words: list[Word], keyword: str, line: str) -> None:
    """Raise a syntax error if the line contains a placeholder from an example, such as `<instance number>`.

    Without this check, the error would point to the word after the placeholder.
    """
    for word in words:
        if "<" in word.text and ">" not in word.text.partition("<")[2]:
            message = f"'{word.text}' starts a placeholder: replace it with a real value"
            raise LanguageError(keyword, message, line, word.start, word.end, syntax=True) from None


def _reject_typographic_quote(words: list[Word], keyword: str, line: str) -> None:
    """Raise a syntax error if the line contains an opening typographic (curly) quote.

    Without this check, the error would point to a later word that failed to parse because of the quote.
    """
    for word in words:
        value = word.text.partition("=")[2]
        if not word.quoted and (sign := typographic_quote(value)) and not typographic_quote(value.removeprefix(sign)):
            message = f'{sign} is not a valid quotation mark: use "'
            raise LanguageError(keyword, message, line, word.start, word.end, syntax=True) from None


def _syntax_hint(word: str, accepted: list[str]) -> str:
    if word.startswith("#"):
        return ": a comment must be on its own line"
    if starts_foreign_comment(word):
        return ": a comment must start with # and be on its own line"
    if word.startswith("="):
        return ": write NAME=VALUE without spaces"
    why = f": expected {_listed(expected)}" if (expected := grammar_terminals.labels(accepted)) else ""
    why = why or (": expected the end of the line" if END in accepted else "")
    return why + did_you_mean(word, grammar_terminals.literals(accepted))


def _listed(names: list[str], limit: int = 6) -> str:
    return join_words(names[:limit] + (["…"] if len(names) > limit else []), "or")


def _raw_xml(words: list[Word], line: str) -> RawXml:
    if len(words) == 2:
        text = words[1].text
    else:
        text = line[words[0].end :].strip()
    try:
        element = parse_xml(text)
    except MalformedXml as error:
        start = words[1].start if len(words) > 1 else words[0].start
        raise LanguageError("xml", f"not well-formed XML: {error}", line, start, len(line), syntax=True) from None
    return RawXml(text, element.get("id", ""))


def expectation(words: list[Word]) -> Expectation | None:
    """Return the terminals that may follow a partial line, or None if the line is already invalid."""
    if not words:
        return None
    head = words[0].text.lower()
    keyword = KEYWORD_ALIASES.get(head, head)
    if keyword not in KEYWORDS:
        return None
    parser = Parser(_tables(), keyword)
    try:
        for place, word in enumerate(words[1:], 1):
            following = words[place + 1].text if place + 1 < len(words) else ""
            _feed(parser, keyword, word, following, "")
    except LanguageError:
        return None
    return Expectation(keyword, tuple(parser.choices()), tuple(word.text for word in words[1:]))
