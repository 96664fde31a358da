"""The words NAME=VALUE, which are the same in every kind of set: what they say, and which ones a line can say."""

from __future__ import annotations

import re
from collections.abc import Iterable
from itertools import pairwise

from cib.catalogue.cluster_options import OPTION_BY_NAME
from cib.catalogue.resource_meta import META_BY_NAME
from manage.ground.errors import did_you_mean
from manage.language.objects import Pair
from manage.language.terminals import KEYWORDS

_FLAG = re.compile(r"[A-Za-z_][\w.\-]*$")
_KEYWORDS = frozenset(word for words in KEYWORDS.values() for word in words)
_NODE_HEALTH = "#health"
"""What names of node attributes may begin with. Any other `#` begins a remark."""


def last_of_each(pairs: Iterable[Pair]) -> tuple[Pair, ...]:
    """The pairs without those whose name stands again further on: the last value counts, in the place of the first."""
    found: dict[tuple[str, str], Pair] = {}
    for pair in pairs:
        found[(pair.name, pair.reference)] = pair
    return tuple(found.values())


def fault_of(keyword: str, pair: Pair, before: Pair | None) -> str:
    """Why a pair can't stand in a set of this keyword, behind the pair `before`; empty where it can.

    A name alone is one of the switches that some agents have as parameters (`verbose`). Two in a row, or one behind
    `NAME=`, are words that belong together otherwise: a remark, or a value with a space before it.
    """
    if pair.reference:
        return ""
    if pair.name.startswith("#") and not (keyword == "attributes" and pair.name.startswith(_NODE_HEALTH)):
        return f"'{pair.name}' cannot be a name: a remark needs a line of its own"
    if pair.value is not None:
        return ""
    if not _FLAG.match(pair.name) or not _can_lack_value(keyword, pair.name):
        return f"'{pair.name}' cannot stand here: expected NAME=VALUE"
    if keyword == "params" and before is not None and not before.value and not before.reference:
        meant = did_you_mean(before.name, sorted(_KEYWORDS))
        return f"'{pair.name}' cannot stand behind '{before.name}', which has no value: expected NAME=VALUE{meant}"
    return ""


def _can_lack_value(keyword: str, name: str) -> bool:
    """Outside of parameters a name alone does nothing; configurations have some that once had a value."""
    if keyword == "property":
        return name in OPTION_BY_NAME
    return keyword == "params" or (keyword in ("meta", "rsc_defaults") and name in META_BY_NAME)


def can_be_written(keyword: str, pairs: tuple[Pair, ...]) -> bool:
    """Whether a line with these pairs is read as these pairs."""
    if last_of_each(pairs) != pairs or any("=" in pair.name or pair.name.startswith(("$", "@")) for pair in pairs):
        return False
    if any(pair.value is None and pair.name.lower() in _KEYWORDS for pair in pairs):
        return False
    return not any(fault_of(keyword, pair, before) for before, pair in pairwise((None, *pairs)) if pair is not None)
