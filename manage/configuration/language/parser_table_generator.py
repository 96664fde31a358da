"""Generate LALR parser tables with Lark. This module is imported only if no cached tables exist."""

from __future__ import annotations

from collections.abc import Iterator

from lark import Lark, Token
from lark.lexer import Lexer
from lark.parsers.lalr_analysis import Shift

from manage.configuration.language.lalr_parser import Rule, Tables


def make_tables(grammar: str, starts: tuple[str, ...]) -> Tables:
    """Compile a grammar with Lark and return its LALR tables as plain data."""

    class NoLexer(Lexer):
        """A dummy lexer for Lark.

        No real lexer is needed, because the `grammar_terminals` module turns words into tokens.
        """

        __future_interface__ = True

        def __init__(self, conf: object) -> None: ...
        def lex(self, *args: object) -> Iterator[Token]:
            return iter(())

    table = Lark(grammar, start=list(starts), parser="lalr", lexer=NoLexer).parser.parser.parser.parse_table
    rules: dict[object, int] = {}
    described: list[Rule] = []
    follow: list[dict[str, int]] = []
    for state in range(len(table.states)):
        follow.append({})
        for symbol, (action, result) in table.states[state].items():
            if action is not Shift and result not in rules:
                rules[result] = len(rules)
                name = str(result.origin.name)
                is_transparent = bool(result.options.expand1 and not result.alias)
                described.append((name, str(result.alias or name), len(result.expansion), is_transparent))
            follow[state][str(symbol)] = result if action is Shift else -1 - rules[result]
    return tuple(follow), tuple(described), _by_name(table.start_states), _by_name(table.end_states)


def _by_name(states: dict[str, int]) -> dict[str, int]:
    return {str(name): state for name, state in states.items()}
