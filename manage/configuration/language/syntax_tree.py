"""The syntax tree and token types that the parser produces."""

from __future__ import annotations

import msgspec


class Token(str):
    """A word of a configuration line, with the grammar terminal that it matches and its zero-based start and end
    columns.
    """

    __slots__ = ("end_pos", "start_pos", "type")

    def __new__(cls, type_: str, text: str, start_pos: int, end_pos: int) -> Token:
        token = super().__new__(cls, text)
        token.type = type_
        token.start_pos = start_pos
        token.end_pos = end_pos
        return token

    type: str
    start_pos: int
    end_pos: int


class SyntaxTree(msgspec.Struct, eq=False):
    """A node of the syntax tree. `data` is the name or alias of the grammar rule that matched."""

    data: str
    children: list[Token | SyntaxTree]
