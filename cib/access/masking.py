"""Finds and masks the secrets in a CIB. All reports, displays and restricted views use `find_secrets`.

Every attribute and comment is searched, so a new schema element needs no change here.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import takewhile
from typing import NamedTuple

from cib.tree.xml import Element, clone, is_comment, make_comment, parent_of, tag_of, text_of_comment
from cib.values.attribute_names import FAIL_COUNT, LAST_FAILURE, PROMOTION_SCORE, START_RETRIES, base_name
from ipc.access.placeholders import MARK
from ipc.access.secret_masking import (
    MASK,
    PATTERNS,
    SUSPECT_PATTERNS,
    embedded_secrets,
    is_masked,
    is_secret,
    masked_text,
    masked_url,
    shown,
)

SECRETS_MASKED = "secrets-masked"
"""The attribute of `status` that marks a restricted user's copy of the CIB in which secrets are masked."""
_REMOTE_SETTING = re.compile(r"(?:pass|secret|token)\w{0,16}=|user\w{0,4}=[^,%]{1,128}%", re.IGNORECASE)
_VALUES = ("value", "target-value")
_NAMED_BY = {"nvpair": "name", "expression": "attribute", "fencing-level": "target-attribute"}
"""For each element that holds a named value, the XML attribute that holds the name."""
_AGENT_OUTPUT = ("exit-reason", "error-output")
_PROSE = ("", "description", *_AGENT_OUTPUT)
"""Only prose is searched for `password: x`. Elsewhere, a colon belongs to a name such as `secrets:0`."""
_MAY_EMBED = re.compile(r"[= ]|://")
_MASK = re.compile(rf"(?<!\*){re.escape(MASK)}(?!\*)")
_HAS_MASK = f"boolean(.//@*[contains(., '{MASK}')] | .//comment()[contains(., '{MASK}')])"
_NESTED_OBJECTS = ("primitive", "group", "clone", "master", "bundle")


class Place(NamedTuple):
    """An XML attribute, or the text of a comment if `attribute` is empty."""

    element: Element
    attribute: str

    @property
    def value(self) -> str:
        return self.element.get(self.attribute, "") if self.attribute else text_of_comment(self.element)

    @property
    def name(self) -> str:
        """The name for messages, such as `password`, `recipient` or `description`."""
        if self.attribute not in _VALUES:
            return self.attribute or "comment"
        return _given_name(self) or tag_of(self.element)

    @property
    def is_prose(self) -> bool:
        """Whether only people read the text."""
        return self.attribute in _PROSE

    @property
    def owner(self) -> Element:
        """The configuration object that contains this place, or else its section."""
        around = [each for each in (self.element, *self.element.iterancestors()) if not is_comment(each)]
        inner = list(takewhile(lambda each: each.tag != "configuration", around)) or around[:1]
        outermost = inner[-1] if inner[-1].tag == "fencing-topology" else inner[-2:][0]
        return next((each for each in inner if each.tag in _NESTED_OBJECTS), outermost)

    @property
    def key(self) -> str:
        """The identity of this place across versions of a CIB, masked or not. For an nvpair's value, this is its ID."""
        if self.attribute == "value":
            return self.element.get("id", "")
        return f"{_identity(self.element)}@{self.attribute}"

    def write(self, value: str) -> None:
        if self.attribute:
            self.element.set(self.attribute, value)
        else:
            self.element.text = make_comment(value).text


def find_secrets(top: Element, patterns: tuple[str, ...] = PATTERNS, *, for_remote: bool = False) -> dict[Place, str]:
    """Return the masked text for each place in a subtree that holds a secret, or the mask of one.

    `patterns` matches the names of secret values. With no patterns, nothing is secret. `for_remote` selects the
    stricter rule for remote nodes and containers, which masks whole texts, all recipients and all error output.
    """
    found = {}
    for place, value in _texts(top) if patterns else ():
        if (masked := _masked(place, value, patterns, for_remote)) is not None:
            found[place] = masked
    return found


def without_secrets(top: Element, patterns: tuple[str, ...] = PATTERNS, *, for_remote: bool = False) -> Element:
    """Return a copy of an element or document with its secrets masked."""
    copy = clone(top)
    if found := find_secrets(top, patterns, for_remote=for_remote):
        holders = {place.element for place in found}
        copies = {each: other for each, other in zip(top.iter(), copy.iter(), strict=True) if each in holders}
        for place, masked in found.items():
            Place(copies[place.element], place.attribute).write(masked)
    return copy


def has_masked_secrets(cib: Element) -> bool:
    """Return whether a CIB is a restricted user's copy in which secrets are masked."""
    return cib.find(f"status[@{SECRETS_MASKED}]") is not None


def find_masks(top: Element) -> list[Place]:
    """Return the places in a subtree whose secret has been replaced by the mask."""
    if not is_comment(top) and not top.xpath(_HAS_MASK):
        return []
    return [place for place, value in _texts(top) if MASK in value and _is_mask(place, value)]


def find_urls(top: Element) -> list[Place]:
    """Return the places in a subtree that contain a URL."""
    return [place for place, value in _texts(top) if "://" in value]


def masked_value(place: Place) -> str | None:
    """Return the masked form of a place's text, or None if the text holds no secret."""
    return _masked(place, place.value, PATTERNS, for_remote=False)


def values_by_key(top: Element) -> dict[str, str]:
    """Return the text of every place in a subtree that could hold a secret, by `Place.key`."""
    return {place.key: value for place, value in _texts(top)}


def is_secret_for_remote(name: str, value: str, cib: Element) -> bool:
    """Return whether remote nodes must not see a node attribute that is kept outside the CIB."""
    is_named = is_secret(name, PATTERNS + SUSPECT_PATTERNS) and not _is_derived(name, cib, PATTERNS, for_remote=True)
    return (is_named and bool(value)) or _may_embed_secret(value, PATTERNS)


def _texts(top: Element) -> Iterator[tuple[Place, str]]:
    """Yield each named value, and each other text that is not a single plain word."""
    for element in top.iter():
        if is_comment(element):
            yield Place(element, ""), text_of_comment(element)
        elif element.tag == "lrm_rsc_op":  # These make up most of a large CIB, and the cluster writes the rest of them.
            yield from ((Place(element, name), text) for name in _AGENT_OUTPUT if (text := element.get(name)))
        else:
            for name, text in element.items():
                if name in _VALUES or name in _PROSE or MASK in text or _MAY_EMBED.search(text):
                    yield Place(element, name), text


def _is_mask(place: Place, value: str) -> bool:
    """Return whether the asterisks in a text stand for a secret. In prose, they can also be decoration."""
    if not _MASK.search(value):
        return False
    if not place.is_prose or (place.attribute and value == MASK):
        return True
    secrets = (secret for line in value.split("\n") for secret in embedded_secrets(line))
    return re.search(r"(?:://[^\s*]{0,256}|\w=)\*{6}", value) is not None or any(map(_MASK.search, secrets))


def _masked(place: Place, value: str, patterns: tuple[str, ...], for_remote: bool) -> str | None:
    """Return the masked form of a place's text, or None if the text holds no secret."""
    element, attribute = place
    if for_remote and attribute == "error-output":
        return MASK  # One service must not read another's log.
    if value == MARK:
        return None
    name = _given_name(place) if attribute in _VALUES else ""
    if attribute in _VALUES and (element.tag == "recipient" or name == "notification-recipient"):
        if for_remote:
            return MASK
        if (url := masked_url(value)) is not None:
            return url
    is_named = attribute in _VALUES and is_secret(name, patterns + SUSPECT_PATTERNS if for_remote else patterns)
    if is_named and next(element.iterancestors("status", "nodes", "crm_config"), None) is not None:
        is_named = bool(value) and not _is_derived(name, element, patterns, for_remote)
    if for_remote and (is_named or _may_embed_secret(value, patterns)):
        return MASK
    if place.is_prose:
        # Diffs pair each line with its masked form, so the number of lines must not change.
        masked = "\n".join(masked_text(line, patterns) for line in value.split("\n"))
        if masked == value and "\n" not in value:  # `masked_text` skips a few forms, such as `token=123`.
            masked = shown("", value, patterns)
    elif is_named or _MAY_EMBED.search(value):
        masked = shown(name if is_named else "", value, patterns)
    else:
        return None
    if masked == value and not _is_mask(place, value):
        return None
    return MASK if for_remote else masked


def _may_embed_secret(value: str, patterns: tuple[str, ...]) -> bool:
    if not _MAY_EMBED.search(value):
        return False
    return is_masked("", value, patterns) or _REMOTE_SETTING.search(value) is not None


def _given_name(place: Place) -> str:
    return place.element.get(name, "") if (name := _NAMED_BY.get(tag_of(place.element))) else ""


def _is_derived(name: str, within: Element, patterns: tuple[str, ...], for_remote: bool) -> bool:
    """Return whether an attribute's name suggests a secret only because it contains a resource ID.

    The scheduler needs `master-secrets` to replay a report. An agent on a remote node also needs `keydb_REPL_INFO`.
    """
    if name.startswith((FAIL_COUNT, LAST_FAILURE, START_RETRIES)):
        return True
    for primitive in within.getroottree().iterfind("configuration/resources//primitive"):
        resource = primitive.get("id", "")
        if base_name(name) == PROMOTION_SCORE + resource:
            return True
        is_own = for_remote and name.startswith((f"{resource}-", f"{resource}_"))
        if is_own and not is_secret(name[len(resource) :], patterns + SUSPECT_PATTERNS):
            return True
    return False


def _identity(element: Element) -> str:
    """Return an element's tag and ID. An element without an ID is identified by its position among similar siblings."""
    parent = parent_of(element)
    if parent is None or (not is_comment(element) and "id" in element.attrib):
        return f"{tag_of(element)}={element.get('id', '')}"
    look = _appearance(element)
    number = sum(_appearance(each) == look for each in element.itersiblings(preceding=True))
    return f"{_identity(parent)}/{look}[{number}]"


def _appearance(element: Element) -> str:
    if not is_comment(element):
        return tag_of(element)
    return masked_value(Place(element, "")) or element.text or ""
