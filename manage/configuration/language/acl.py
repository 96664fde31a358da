"""Parse ACL permissions, and convert between common XPath expressions and their shortcuts."""

from __future__ import annotations

import re
from functools import cache

from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.parsed_objects import Permission

SHORTCUTS: dict[str, tuple[str, str]] = {
    "meta": ("//primitive[@id='{}']/meta_attributes", "/nvpair[@name='{}']"),
    "params": ("//primitive[@id='{}']/instance_attributes", "/nvpair[@name='{}']"),
    "utilization": ("//primitive[@id='{}']/utilization", ""),
    "location": ("//rsc_location[@id='cli-prefer-{0}' and @rsc='{0}']", ""),
    "property": ("//crm_config/cluster_property_set", "/nvpair[@name='{}']"),
    "nodeattr": ("//nodes/node/instance_attributes", "/nvpair[@name='{}']"),
    "nodeutil": ("//nodes/node/utilization", "[@uname='{}']"),
    "node": ("//nodes/node", "[@uname='{}']"),
    "status": ("/cib/status", ""),
    "cib": ("/cib", ""),
}
"""For each shortcut, its XPath template and the suffix that an optional extra name adds."""

_PREFIXES = {
    "xpath": "xpath",
    "ref": "reference",
    "type": "object_type",
    "tag": "object_type",
    "attr": "attribute",
    "attribute": "attribute",
}


_NEEDS_TYPE = "'attr:' must be combined with 'type:', as in 'type:node attr:uname'"


class InvalidPermission(ValueError):
    """An ACL permission is invalid. `place` is the index of the offending word."""

    def __init__(self, message: str, place: int) -> None:
        super().__init__(message)
        self.place = place


def permission_from_words(access: str, words: list[str], description: str, identifier: str) -> list[Permission]:
    """Parse the ACL permissions of one `read`, `write` or `deny` clause. Raises `InvalidPermission`.

    An `attribute:` word applies to the object type that precedes it.
    """
    made: list[Permission] = []
    waiting: tuple[int, str] | None = None
    """An attribute that precedes its type, as in the output of `show`."""
    for place, word in enumerate(words):
        prefix, colon, rest = word.partition(":")
        field = _PREFIXES.get(prefix.lower()) if colon else None
        own_id = identifier if not made else ""
        if field == "attribute":
            if made and made[-1].object_type and not made[-1].attribute:
                last = made.pop()
                made.append(Permission(access, "", "", last.object_type, rest, description, last.id))
            elif waiting is None:
                waiting = place, rest
            else:
                raise InvalidPermission(_NEEDS_TYPE, place)
        elif field == "object_type":
            made.append(Permission(access, "", "", rest, waiting[1] if waiting else "", description, own_id))
            waiting = None
        elif field == "reference":
            made.append(Permission(access, "", rest, "", "", description, own_id))
        else:
            xpath = rest if field == "xpath" else _shortcut_xpath(word, place)
            made.append(Permission(access, xpath, "", "", "", description, own_id))
    if waiting is not None:
        raise InvalidPermission(_NEEDS_TYPE, waiting[0])
    return made


def _shortcut_xpath(word: str, place: int) -> str:
    name, *arguments = word.split(":")
    known = (*SHORTCUTS, "xpath", "ref", "type", "attr")
    if name not in SHORTCUTS:
        raise InvalidPermission(
            f"'{name}' is not a valid permission target ({', '.join(known)}){did_you_mean(name, known)}",
            place,
        )
    base, further = SHORTCUTS[name]
    xpath = base
    if "{" in base:
        if not arguments or not arguments[0]:
            raise InvalidPermission(f"'{name}' needs a resource: {name}:RESOURCE", place)
        xpath = base.format(arguments.pop(0))
    if arguments and further:
        xpath += further.format(arguments.pop(0))
    if arguments:
        raise InvalidPermission(f"'{name}' does not take '{arguments[0]}'", place)
    return xpath


def _pattern(template: str) -> str:
    text = re.escape(template).replace(re.escape("{0}"), "{}").replace(re.escape("{}"), "{}")
    first, *others = text.split("{}")
    return first + "".join("([^']+)" + other for other in others)


@cache
def _readers() -> list[tuple[str, re.Pattern[str]]]:
    """Return the patterns that recognise the XPath of each ACL shortcut in crm syntax.

    They are compiled lazily, since few clusters use ACLs.
    """
    return [
        (name, re.compile(_pattern(base) + (f"(?:{_pattern(further)})?" if further else "") + "$"))
        for name, (base, further) in SHORTCUTS.items()
    ]


def shortcut_of(xpath: str) -> str | None:
    """Return the crm shortcut notation for an ACL permission's XPath, or None if there is none."""
    for name, pattern in _readers():
        if match := pattern.match(xpath):
            arguments = [group for group in match.groups() if group is not None]
            if name == "location":  # its XPath has the resource twice
                arguments = arguments[:1]
            return ":".join([name, *arguments])
    return None
