"""Provides the CIB to remote nodes and containers, with values that look like secrets masked.

Queries run on a masked copy. Masking only the result would let an XPath test a secret one character at a time.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator

from msgspec.structs import replace

from cib.access.acls import Subject
from cib.access.user_permission_summary import Part
from cib.document import Document
from cib.operations import read
from cib.requests import Request
from cib.tree.xml import Element, clone, finder, select_marked
from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, PROMOTION_SCORE, START_RETRIES, base_name
from crmd.messages import PrivateValues

MASK = "******"
_SECRET = re.compile("passw|passphrase|secret|key|token|credential|community", re.IGNORECASE)
_HAS_SECRET = re.compile(
    r"(?:pass|secret|token)\w{0,16}=|user\w{0,4}=[^,%]{1,128}%|://[^/@]{0,256}:[^/@]{1,256}@", re.I
)
"""Matches credentials embedded in a value, such as mount options or a URL."""
_FREE_TEXT = ("value", "options", "run-command", "description", "exit-reason")
"""XML attributes in which a secret may be embedded."""
_WITH_TEXT = finder(f"descendant-or-self::*[{' or '.join(f'string(@{name})' for name in _FREE_TEXT)}]")
_WITH_ERROR_OUTPUT = finder("descendant-or-self::lrm_rsc_op[@error-output]")
"""Finds the agents' error output, which is masked so that one service cannot read another's log."""
_PRIMITIVES = finder("configuration/resources//primitive")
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
            root = clone(self.original.root)
            for element, attribute in self._secrets(root):
                element.set(attribute, MASK)
            self._copy = Document(root)
        return read(self._copy, query, Subject.of(user))

    def private_values(self, reply: PrivateValues) -> PrivateValues:
        """Return private and dampened node attributes with their secrets masked."""
        values, waiting = (
            tuple((node, name, MASK if self._is_secret_attribute(name, value) else value) for node, name, value in rows)
            for rows in (reply.values, reply.waiting)
        )
        return replace(reply, values=values, waiting=waiting)

    def _selects_secret(self, xpath: str) -> bool:
        return any(any(self._secrets(each)) for each in select_marked(self.original.root, xpath))

    def _secrets(self, top: Element) -> Iterator[tuple[Element, str]]:
        """Yield each (element, attribute name) whose value must be masked as a secret.

        Alert recipients are included, because they often contain an access token.
        """
        yield from ((element, "error-output") for element in _WITH_ERROR_OUTPUT(top))
        for element in _WITH_TEXT(top):
            yield from ((element, name) for name in _FREE_TEXT if _HAS_SECRET.search(element.get(name, "")))
            name, value = element.get("name") or element.get("attribute", ""), element.get("value")
            if value is None or not (element.tag == "recipient" or _SECRET.search(name)):
                continue
            is_parameter = next(element.iterancestors("status", "nodes", "crm_config"), None) is None
            if is_parameter or self._is_secret_attribute(name, value):
                yield element, "value"

    def _is_secret_attribute(self, name: str, value: str) -> bool:
        """Return whether a node attribute or cluster property appears to hold a secret.

        Names that agents derive from a resource ID are exempt, because the agents must be able to read them. For
        example, `master-keydb` and `keydb_REPL_INFO` are not secrets, although they contain "key".
        """
        if _HAS_SECRET.search(value):
            return True
        if not value or not _SECRET.search(name):
            return False
        if name.startswith((FAIL_COUNT, LAST_FAILURE, START_RETRIES)):
            return False
        for primitive in _PRIMITIVES(self.original.root):
            resource = primitive.get("id", "")
            if base_name(name) == PROMOTION_SCORE + resource:
                return False
            if name.startswith((f"{resource}-", f"{resource}_")) and not _SECRET.search(name, len(resource)):
                return False
        return True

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
