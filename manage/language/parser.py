"""An LALR parser that is fed word by word, and can tell at any time which words may follow.

It works with the tables that `grammar_tables` has made of a grammar.
"""

from __future__ import annotations

from manage.language.syntax_tree import SyntaxTree, Token

END = "$END"
"""Stands for the end of a line."""

Rule = tuple[str, str, int, bool]
"""The symbol that it makes; its name in the tree; of how many parts; whether a single child stands for the whole."""
Tables = tuple[tuple[dict[str, int], ...], tuple[Rule, ...], dict[str, int], dict[str, int]]
"""By state and symbol what follows: a state (from 0), or below 0 the rule that is complete (-1: the first); the rules;
by start symbol the first state, and the last one."""


class UnexpectedWord(Exception):
    """A word that can't stand where it was fed; the parser is as before."""


class Parser:
    """Reads one line that has to be what a start symbol of the grammar says."""

    def __init__(self, tables: Tables, start: str) -> None:
        self._follow, self._rules, first, last = tables
        self._states = [first[start]]
        self._last = last[start]
        self._found: list[list[Token | SyntaxTree]] = []
        """By state but the first what its symbol amounts to: one thing, or several that are parts of what is around."""

    def choices(self) -> list[str]:
        """Return the terminals for which the present state has an action, some of which may lead nowhere."""
        return [name for name in self._follow[self._states[-1]] if name.isupper() or name == END]

    def accepts(self) -> list[str]:
        """Return the terminals that can really follow, by name."""
        return sorted(name for name in self.choices() if self._leads_on(name))

    def feed(self, token: Token) -> None:
        """Take the next word. Raises UnexpectedWord."""
        if not self._leads_on(token.type):
            raise UnexpectedWord
        self._reduce(token.type)
        self._states.append(self._follow[self._states[-1]][token.type])
        self._found.append([token])

    def end(self) -> SyntaxTree:
        """Return the tree of the whole line. Raises UnexpectedWord where it can't end here."""
        if not self._leads_on(END):
            raise UnexpectedWord
        self._reduce(END)
        (tree,) = self._found[-1]
        assert isinstance(tree, SyntaxTree)
        return tree

    def _leads_on(self, terminal: str) -> bool:
        """Say whether a terminal can be taken after all rules that it completes."""
        states = self._states[:]
        while (following := self._follow[states[-1]].get(terminal)) is not None and following < 0:
            symbol, _, size, _ = self._rules[-1 - following]
            if size:
                del states[-size:]
            states.append(self._follow[states[-1]][symbol])
            if terminal == END and states[-1] == self._last:
                return True
        return following is not None and terminal != END

    def _reduce(self, terminal: str) -> None:
        """Put together what a terminal completes."""
        while (following := self._follow[self._states[-1]][terminal]) < 0:
            symbol, name, size, is_transparent = self._rules[-1 - following]
            children: list[Token | SyntaxTree] = []
            if size:
                children = [child for found in self._found[-size:] for child in found]
                del self._states[-size:]
                del self._found[-size:]
            self._states.append(self._follow[self._states[-1]][symbol])
            is_part = symbol.startswith("_") or (is_transparent and len(children) == 1)
            self._found.append(children if is_part else [SyntaxTree(name, children)])
            if terminal == END and self._states[-1] == self._last:
                return
