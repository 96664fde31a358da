"""An incremental LALR parser that can report at any point which terminals may follow.

It runs on the tables from `parser_table_cache`.
"""

from __future__ import annotations

from manage.configuration.language.syntax_tree import SyntaxTree, Token

END = "$END"
"""The terminal that represents the end of a line."""

Rule = tuple[str, str, int, bool]
"""A grammar rule: its symbol, its tree node name, its length, and whether a single child replaces the node."""
Tables = tuple[tuple[dict[str, int], ...], tuple[Rule, ...], dict[str, int], dict[str, int]]
"""The action table, the rules, and the initial and final state of each start symbol.

An action N >= 0 shifts to state N. A negative action reduces by rule -1 - N.
"""


class UnexpectedWord(Exception):
    """A word is not valid at the current position. The parser's state is unchanged."""


class Parser:
    """Parses one line, word by word, for a given start symbol."""

    def __init__(self, tables: Tables, start: str) -> None:
        self._follow, self._rules, first, last = tables
        self._states = [first[start]]
        self._last = last[start]
        self._found: list[list[Token | SyntaxTree]] = []
        """The value stack. An entry has several items if its rule is inlined into the parent."""

    def choices(self) -> list[str]:
        """Return the terminals that the LALR table lists for the parser's current state.

        Some of them may still turn out to be invalid as the next token. `accepts` returns the exact set.
        """
        return [name for name in self._follow[self._states[-1]] if name.isupper() or name == END]

    def accepts(self) -> list[str]:
        """Return the sorted names of the grammar terminals that are valid as the next token."""
        return sorted(name for name in self.choices() if self._can_accept(name))

    def feed(self, token: Token) -> None:
        """Consume the next token. Raises UnexpectedWord."""
        if not self._can_accept(token.type):
            raise UnexpectedWord
        self._reduce(token.type)
        self._states.append(self._follow[self._states[-1]][token.type])
        self._found.append([token])

    def end(self) -> SyntaxTree:
        """Return the line's syntax tree. Raises UnexpectedWord if the line is incomplete."""
        if not self._can_accept(END):
            raise UnexpectedWord
        self._reduce(END)
        (tree,) = self._found[-1]
        assert isinstance(tree, SyntaxTree)
        return tree

    def _can_accept(self, terminal: str) -> bool:
        """Return whether a terminal would be accepted, by simulating the reductions that it triggers."""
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
        """Perform all reductions that the lookahead terminal triggers."""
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
