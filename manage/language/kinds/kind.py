"""What there is to know of one kind of line."""

from __future__ import annotations

from collections.abc import Callable
from typing import Generic, TypeVar

from msgspec import Struct

from cib.tree.xml import Element
from manage.language.build import Context
from manage.language.syntax_tree import SyntaxTree
from manage.language.write import Writer

Thing = TypeVar("Thing")


class LineKind(Struct, Generic[Thing], frozen=True):
    """From a line to its object to its element, and back."""

    type: type[Thing]
    symbols: tuple[str, ...]
    """Its start symbols in the grammar."""
    tags: tuple[str, ...]
    """Its elements."""
    parse: Callable[[str, SyntaxTree], Thing]
    """Gets the word that began the line. Raises TransformError."""
    build: Callable[[Thing, Context], Element]
    read: Callable[[Element], Thing]
    """Raises NotExpressible."""
    write: Callable[[Writer, Thing], list[str]]
    """Its first line, and those that continue it."""
