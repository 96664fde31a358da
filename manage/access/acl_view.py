"""Annotate the CIB with a user's ACL permissions, for `cibadmin --show-access`.

The formats match Pacemaker's cibadmin. `text` puts a marker line before each element whose permissions differ from its
parent's. `namespace` puts those elements in an XML namespace instead. `color` colours every element.
"""

from __future__ import annotations

from collections.abc import Iterator

from cib.access.acls import NOTHING, Access, Rights, Subject
from cib.document import Document
from cib.editing.query import found_by
from cib.requests import Request
from cib.tree.xml import Element, is_comment, name_of, serialise, shell_of

FORMS = ("text", "color", "namespace")
_DENIED, _READABLE, _WRITABLE = "denied", "readable", "writable"
_LABELS = {_WRITABLE: "WRITABLE", _READABLE: "READABLE", _DENIED: "~DENIED~"}
_COLOURS = {_DENIED: "\x1b[31m", _READABLE: "\x1b[34m", _WRITABLE: "\x1b[32m"}
_PLAIN = "\x1b[0m"
_PREFIX = "pcmk-access-"
_NAMESPACE = "http://clusterlabs.org/ns/pacemaker/access/"


def show_access(document: Document, subject: Subject, request: Request, form: str) -> str:
    """Return the result of a CIB query, annotated with the user's ACL permissions.

    The permissions are shown as if ACLs were enabled, even when they are not. Raises `NotFoundError`.
    """
    view = _View(Access(document, subject), form, children=not request.no_children)
    lines = [f"<!-- ACLs as evaluated for user {subject.user} -->"]
    for element in found_by(document, request):
        lines += view.lines(element)
    return "\n".join(lines) + "\n"


def _access_level(rights: Rights) -> str:
    return _WRITABLE if rights.write else _READABLE if rights.read else _DENIED


class _View:
    def __init__(self, access: Access, form: str, *, children: bool) -> None:
        self._access = access
        self._form = form
        self._children = children

    def lines(self, element: Element) -> Iterator[str]:
        """Yield the XML lines of a top-level element of a CIB query result, annotated with the user's ACL
        permissions.
        """
        rights = NOTHING
        for above in reversed(list(element.iterancestors())):
            rights = self._access.rights(above, rights)
        declared = self._namespace_declarations(element, rights) if self._form == "namespace" else ""
        yield from self._element_lines(element, rights, "", 0, declared)

    def _namespace_declarations(self, element: Element, inherited: Rights) -> str:
        """Return the declarations of all namespaces that are used in an element."""
        used = set(self._access_levels(element, inherited, ""))
        return "".join(f' xmlns:{_PREFIX}{word}="{_NAMESPACE}{word}"' for word in _LABELS if word in used)

    def _access_levels(self, element: Element, inherited: Rights, around: str) -> Iterator[str]:
        rights = self._access.rights(element, inherited)
        word = _access_level(rights)
        if word != around:
            yield word
        for child in element.iterchildren("*") if self._children else ():
            yield from self._access_levels(child, rights, word)

    def _element_lines(
        self, element: Element, inherited: Rights, around: str, depth: int, declared: str
    ) -> Iterator[str]:
        pad = "  " * depth
        if is_comment(element):
            yield pad + serialise(element).decode()
            return
        rights = self._access.rights(element, inherited)
        word = _access_level(rights)
        opening, name, before, after = _start_tag(element), name_of(element), "", ""
        if self._form == "color":
            before, after = _COLOURS[word], _PLAIN
        elif word != around and self._form == "namespace":
            name = f"{_PREFIX}{word}:{name}"
        elif word != around:
            # A blank line shows that the marker belongs to the following element.
            yield from [pad] if depth else []
            yield f"{pad}vvv---[ {_LABELS[word]} ]---vvv"
        head = f"{pad}{before}<{name}{opening}{declared}"
        below = list(element) if self._children else []
        if not below:
            yield f"{head}/>{after}"
            return
        yield f"{head}>"
        for child in below:
            yield from self._element_lines(child, rights, word, depth + 1, "")
        yield f"{pad}{before}</{name}>{after}"


def _start_tag(element: Element) -> str:
    """Return an element's attributes as serialised in its start tag, with a leading space."""
    return serialise(shell_of(element)).decode().removeprefix(f"<{name_of(element)}").removesuffix("/>")
