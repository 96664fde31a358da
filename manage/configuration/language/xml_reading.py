"""Check whether an XML element can be expressed in crm syntax. Other elements are shown as raw XML."""

from __future__ import annotations

from cib.tree.xml import Element, children, descendants, is_comment, tag_of
from ipc.text.control_characters import has_controls
from manage.configuration.language.constraint_parsing import ROLES, is_score_word


class NotExpressible(Exception):
    """An XML element cannot be expressed in crm syntax."""


_MEMBERS = ("primitive", "group")
_MAY_BE_EMPTY = (("nvpair", "value"), ("expression", "value"))
"""The attributes for which crm syntax can express an empty value."""


def check_values(element: Element) -> None:
    """Raise NotExpressible if an XML element contains values that crm syntax cannot represent.

    These are empty values, values with a newline or another control character, invalid scores, and `id-ref` elements
    that also have their own ID or children. The members of a group or clone are separate objects, and do not count.
    """
    parts = (part for child in children(element) if child.tag not in _MEMBERS for part in descendants(child))
    for each in (element, *parts):
        if "id-ref" in each.attrib and ("id" in each.attrib or children(each)):
            raise NotExpressible(
                f"crm syntax cannot express {tag_of(each)} with both an id-ref and its own id or content"
            )
        if (score := each.get("score")) and not is_score_word(score):
            raise NotExpressible(f"{tag_of(each)}@score")
        if each.tag in ("alert", "recipient") and each.get("path", each.get("value")) in ("{", "}"):
            raise NotExpressible("crm syntax reads a lone brace as punctuation")
        for name, value in each.items():
            if (not value and (each.tag, name) not in _MAY_BE_EMPTY) or has_controls(value):
                raise NotExpressible(f"{tag_of(each)}@{name}")


def require_only(element: Element, *names: str, tags: tuple[str, ...] = ()) -> None:
    """Check that an XML element has only the attributes in `names`, only children with the given `tags`, and no text.

    Raises NotExpressible otherwise.
    """
    for name in element.keys():  # noqa: SIM118 - an element iterates over its children
        if name not in names:
            raise NotExpressible(f"{tag_of(element)}@{name}")
    for child in element:
        if child.tag not in tags and not is_comment(child):
            raise NotExpressible(f"{tag_of(element)}/{tag_of(child)}")
    if (element.text or "").strip():
        raise NotExpressible(f"text in {tag_of(element)}")


def check_role(element: Element) -> None:
    """Raise NotExpressible if an element has an unknown role."""
    if element.get("role", ROLES[0]).lower() not in (role.lower() for role in ROLES):
        raise NotExpressible("an unknown role")
