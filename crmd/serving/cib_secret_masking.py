"""Provides the CIB to remote nodes and containers, with values that look like secrets masked.

Queries run on a masked copy. Masking only the result would let an XPath test a secret one character at a time.
"""

from __future__ import annotations

import re
from collections.abc import Callable

from msgspec.structs import replace

from cib.access.acls import Subject
from cib.access.masking import find_secrets, is_secret_for_remote, without_secrets
from cib.access.protected_secrets import find_digests
from cib.access.user_permission_summary import Part
from cib.document import Document
from cib.operations import read
from cib.requests import Request
from cib.tree.xml import Element, select_marked
from crmd.messages import PrivateValues
from ipc.access.secret_masking import MASK

_TEST = r"(?:\.\./)?@(?:id|uname|name) ?= ?(?:'[^']*'|\"[^\"]*\")"
_IN_STATUS = re.compile(rf"/cib/status(?:/\w+(?:\[{_TEST}(?: (?:or|and) {_TEST})*\])*)+")
"""Matches agents' frequent status queries. They cannot test a secret, so they need the copy only if they return one."""


class MaskedCib:
    """A `LocalCib` with secrets masked. The masked copy is cached until the CIB changes."""

    def __init__(self, document: Callable[[], Document]) -> None:
        self._document = document
        self._copy: Document | None = None

    @property
    def original(self) -> Document:
        """The unmasked CIB."""
        return self._document()

    def changed(self) -> None:
        """Discard the cached copy after a CIB change."""
        self._copy = None

    def read(self, query: Request, user: str) -> bytes:
        """Return the XML that matches a query, with secrets masked, or raise `CibError`."""
        if _IN_STATUS.fullmatch(query.xpath) and not self._selects_secret(query.xpath):
            return read(self.original, query, Subject.of(user))
        if self._copy is None:
            self._copy = Document(_masked_copy(self.original.root))
        return read(self._copy, query, Subject.of(user))

    def private_values(self, reply: PrivateValues) -> PrivateValues:
        """Return private and dampened node attributes with their secrets masked."""
        cib = self.original.root
        values, waiting = (
            tuple((node, name, MASK if is_secret_for_remote(name, value, cib) else value) for node, name, value in rows)
            for rows in (reply.values, reply.waiting)
        )
        return replace(reply, values=values, waiting=waiting)

    def _selects_secret(self, xpath: str) -> bool:
        selected = select_marked(self.original.root, xpath)
        return any(any(find_digests(each)) or find_secrets(each, for_remote=True) for each in selected)

    def limits(self, user: str) -> bool:
        """Return True for every user, as if ACLs restricted them all.

        A restricted subscriber receives the whole masked CIB after each change instead of a patch. Patches are not
        masked and would reveal secrets.
        """
        return True

    def part(self, user: str) -> Part | None:
        """Always return None, which means that the user may read every CIB element.

        This class masks secret values but hides no elements.
        """
        return None

    def version(self) -> tuple[int, int, int]:
        """Version of the document."""
        version = self.original.version
        return (version.admin_epoch, version.epoch, version.num_updates)


def _masked_copy(cib: Element) -> Element:
    """Return a copy without secrets, and without the parameter digests with which a weak password could be guessed."""
    copy = without_secrets(cib, for_remote=True)
    for place in find_digests(copy):
        place.write(MASK)
    return copy
