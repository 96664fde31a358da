"""A read-only protocol for XML elements that is independent of the XML library."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence, Sized
from typing import Protocol, overload


class Attributes(Sized, Protocol):
    """Attributes by name, in document order."""

    def items(self) -> Iterable[tuple[str, str]]: ...
    def __iter__(self) -> Iterator[str]: ...
    def __contains__(self, name: object, /) -> bool: ...


class Element(Protocol):
    """A read-only XML element or comment. Comments occur only as children, and their tag is not a string."""

    @property
    def tag(self) -> object: ...
    @property
    def attrib(self) -> Attributes: ...
    @property
    def sourceline(self) -> int | None:
        """The line number in the source file, or None if unknown."""

    @overload
    def get(self, name: str, /) -> str | None: ...
    @overload
    def get(self, name: str, default: str, /) -> str: ...
    def items(self) -> Iterable[tuple[str, str]]:
        """Return names and values of the attributes."""

    def find(self, name: str, /) -> Element | None:
        """Return the first child with this tag."""

    def findall(self, name: str, /) -> Sequence[Element]:
        """Return all children with this tag."""

    def getparent(self) -> Element | None: ...
    def iter(self, name: str = ..., /) -> Iterator[Element]:
        """Iterate over this element and its descendants in document order.

        Filter by tag, or by `*` to skip comments.
        """

    def iterchildren(self, name: str = ..., /) -> Iterator[Element]:
        """Iterate over the children, with the same filter as `iter`."""

    def __iter__(self) -> Iterator[Element]: ...


def name_of(element: Element) -> str:
    """Return the name of an element."""
    return str(element.tag)


def described(element: Element) -> str:
    """Describe an element for use in messages, such as `<primitive id='web'>`."""
    identity = element.get("id")
    return f"<{name_of(element)} id='{identity}'>" if identity is not None else f"<{name_of(element)}>"
