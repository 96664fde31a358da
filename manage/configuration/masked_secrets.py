"""Restore masked secrets when the output of `show` is loaded again, so that the mask is not stored."""

from __future__ import annotations

from cib.tree.xml import Element, children, descendants, find_by_id, parent_of
from manage.language.secret_values import MASK, is_masked, masked_text


def unmask(element: Element, *known: Element) -> list[str]:
    """Replace masked values with the real ones, and return a notice for each.

    `known` lists the documents to search for the previous values, in order.
    """
    notices = []
    identifier = element.get("id", "")
    for pair in descendants(element):
        name, now = pair.get("name", ""), pair.get("value", "")
        if pair.tag != "nvpair" or not (now == MASK or (MASK in now and is_masked("", now))):
            continue
        before = next((value for root in known if (value := _value(root, identifier, pair)) not in (None, now)), None)
        # A saved interrupted edit masks only the password. The text around it may have changed.
        if before is None or (now != MASK and masked_text(before) != now):
            notices.append(
                f"{name} of {identifier} is set to {MASK}, the placeholder that 'show' prints for secrets: "
                "replace it with the real value"
            )
        else:
            pair.set("value", before)
            notices.append(f"{name} of {identifier} was masked in the input and keeps its previous value")
    return notices


def _value(root: Element, identifier: str, pair: Element) -> str | None:
    """Look up the nvpair that corresponds to `pair` in the object `identifier` of another CIB, `root`.

    Return its value, or None.
    """
    element, around = find_by_id(root, identifier), parent_of(pair)
    if element is None or around is None:
        return None
    for content in children(element):
        for other in descendants(content):
            if content.tag == around.tag and other.tag == "nvpair" and other.get("name") == pair.get("name"):
                return other.get("value")
    return None
