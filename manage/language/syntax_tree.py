"""What the parser makes of a line: a tree with its words as leaves."""

from __future__ import annotations

import msgspec


class Token(str):
    """A word of a line, with the terminal of the grammar that it stands for and its columns (from 0)."""

    __slots__ = ("end_pos", "start_pos", "type")

    def __new__(cls, type_: str, text: str, start_pos: int, end_pos: int) -> Token:
        """Return the word."""
        token = super().__new__(cls, text)
        token.type = type_
        token.start_pos = start_pos
        token.end_pos = end_pos
        return token

    type: str
    start_pos: int
    end_pos: int


class SyntaxTree(msgspec.Struct, eq=False):
    """What a rule of the grammar was found to be made of. `data`: the rule's name, or that of the alternative."""

    data: str
    children: list[Token | SyntaxTree]
