"""Validate the NAME=VALUE pairs of attribute sets."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import pairwise

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.resource_meta import META_BY_NAME
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.grammar_terminals import KEYWORDS
from manage.configuration.language.parsed_objects import Pair

_FLAG = re.compile(r"[A-Za-z_][\w.\-]*$")
_KEYWORDS = frozenset(word for words in KEYWORDS.values() for word in words)


def last_of_each(pairs: Iterable[Pair]) -> tuple[Pair, ...]:
    """Remove duplicates from name/value pairs. A repeated name keeps its first position and its last value."""
    found: dict[tuple[str, str], Pair] = {}
    for pair in pairs:
        found[(pair.name, pair.reference)] = pair
    return tuple(found.values())


def pair_error(keyword: str, pair: Pair, before: Pair | None) -> str:
    """Return why a name/value pair is invalid in a clause such as `params`, or an empty string if it is valid.

    A name without a value is allowed, for agent flags such as `verbose`. However, it is rejected if the preceding pair,
    `before`, also has no value or has the form `NAME=`. The word is then probably part of a comment, or a value after a
    stray space.
    """
    if pair.reference:
        return ""
    if pair.name.startswith("#") and not (keyword == "attributes" and _FLAG.match(pair.name[1:])):
        return f"'{pair.name}' cannot be a name, because # starts a comment: a comment must be on its own line"
    if pair.value is not None:
        return ""
    if not _FLAG.match(pair.name) or not _can_lack_value(keyword, pair.name):
        return f"'{pair.name}' is not allowed here: expected NAME=VALUE"
    if keyword == "params" and before is not None and not before.value and not before.reference:
        meant = did_you_mean(before.name, sorted(_KEYWORDS))
        return f"'{pair.name}' cannot follow '{before.name}', which has no value: expected NAME=VALUE{meant}"
    return ""


def _can_lack_value(keyword: str, name: str) -> bool:
    """Return whether a name may appear without `=VALUE` in a clause such as `params` or `meta`.

    Any agent parameter may. Known options may too, because existing CIBs contain options without a value.
    """
    if keyword == "property":
        return name in OPTION_BY_NAME
    return keyword == "params" or (keyword in ("meta", "rsc_defaults") and name in META_BY_NAME)


def can_be_written(keyword: str, pairs: tuple[Pair, ...]) -> bool:
    """Return whether the pairs survive a round trip through crm syntax."""
    if last_of_each(pairs) != pairs or any("=" in pair.name or pair.name.startswith(("$", "@")) for pair in pairs):
        return False
    if any(pair.value is None and pair.name.lower() in _KEYWORDS for pair in pairs):
        return False
    return not any(pair_error(keyword, pair, before) for before, pair in pairwise((None, *pairs)) if pair is not None)
