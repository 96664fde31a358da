"""The grammar's terminals: how each is recognised, and its label in error messages.

If a word matches several acceptable terminals, the first one in the table wins.
"""

from __future__ import annotations

from collections.abc import Callable

from msgspec import Struct

KEYWORDS = {
    "PARAMS": ("params",),
    "META": ("meta",),
    "UTILIZATION": ("utilization",),
    "OPERATIONS": ("operations",),
    "OP": ("op",),
    "OP_PARAMS": ("op_params",),
    "OP_META": ("op_meta",),
    "RULE": ("rule",),
    "AND": ("and",),
    "OR": ("or",),
    "UNARY": ("defined", "not_defined"),
    "DATE": ("date",),
    "DATE_COMPARISON": ("lt", "gt"),
    "DATE_IN": ("in", "in_range"),
    "DATE_SPEC": ("spec", "date_spec"),
    "NETWORK": ("network",),
    "PORT_MAPPING": ("port-mapping",),
    "STORAGE": ("storage",),
    "STORAGE_MAPPING": ("storage-mapping",),
    "PRIMITIVE": ("primitive",),
    "RUNTIME": ("docker", "podman", "rkt"),
    "ACCESS": ("read", "write", "deny"),
    "SELECT": ("select",),
    "SELECT_KIND": ("nodes", "fencing", "resources"),
    "TO": ("to",),
}
"""The terminals that match fixed words, case-insensitively."""

DATE_FIELDS = ("hours", "monthdays", "weekdays", "yearsdays", "yeardays", "months", "weeks", "years", "weekyears",
               "moon", "days", "minutes", "seconds")  # fmt: skip
COMPARISONS = ("lt", "gt", "lte", "gte", "eq", "ne")
PERMISSION_WORDS = ("xpath", "ref", "type", "tag", "attr", "attribute", "meta", "params", "utilization", "location",
                    "property", "node", "nodeattr", "nodeutil", "status", "cib")  # fmt: skip

_BRACKETS = frozenset("(){}[]")
_STRAY = ("#", "=")
"""Prefixes that indicate a trailing comment, or a stray space before `=`."""


class Terminal(Struct, frozen=True):
    """A grammar terminal, with its matching function and its label for error messages."""

    name: str
    matches: Callable[[str, str], bool]
    """Tests a word. The second argument is the next word, or empty at the end of the line."""
    label: str
    words: tuple[str, ...] = ()
    """The terminal's literal words, if any, for completion and suggestions."""


def _setting(*names: str) -> Callable[[str, str], bool]:
    prefixes = tuple(f"{name}=" for name in names)
    return lambda word, following: word.lower().startswith(prefixes)


def _keyword(words: tuple[str, ...]) -> Callable[[str, str], bool]:
    return lambda word, following: word.lower() in words


def _literal(text: str) -> Callable[[str, str], bool]:
    return lambda word, following: word == text


def _colon(word: str, following: str) -> bool:
    return len(word) > 1 and word.endswith(":") and "=" not in word


def _plain(word: str, following: str) -> bool:
    return (
        bool(word) and word not in _BRACKETS and not word.startswith(_STRAY) and not _is_pair(word) and word[-1] != ":"
    )


def _is_pair(word: str) -> bool:
    return word.find("=") > 0


def _word(word: str, following: str) -> bool:
    return bool(word) and word not in _BRACKETS


def _any(word: str, following: str) -> bool:
    return True


def _comparison(word: str, following: str) -> bool:
    kind, _, operation = word.lower().rpartition(":")
    return operation in COMPARISONS and kind in ("", "string", "number", "version", "integer")


def _span(word: str, following: str) -> bool:
    name = word.partition("=")[0].lower()
    return "=" in word and name in (*DATE_FIELDS, "start", "end")


def _set_id(word: str, following: str) -> bool:
    """Return whether a word is the ID of an attribute set, which is normally written as `ID:`.

    As in crmsh, IDs with a usual ending such as `-options` may omit the colon. Other words without a colon are not
    accepted, because they may be misspelt options.
    """
    is_usual = _plain(word, following) and word.endswith(("-options", "_options", "-defaults"))
    return _colon(word, following) or (is_usual and (_is_pair(following) or following.lower() == "rule"))


def _permission_id(word: str, following: str) -> bool:
    return _colon(word, following) and word[:-1].lower() not in PERMISSION_WORDS


def _fencing_target(word: str, following: str) -> bool:
    return _colon(word, following) or word.startswith(("pattern:", "attr:"))


TERMINALS: tuple[Terminal, ...] = (
    Terminal(
        "SELECT_ATTRIBUTES", lambda word, following: word.lower() == "attributes" and following == "{",
        "attributes {", ("attributes",),
    ),
    *(Terminal(name, _keyword(words), " or ".join(words), words) for name, words in KEYWORDS.items()),
    Terminal("ATTRIBUTES", _keyword(("attributes",)), "attributes", ("attributes",)),
    Terminal("LPAR", _literal("("), "'('"),
    Terminal("RPAR", _literal(")"), "')'"),
    Terminal("LBRACKET", _literal("["), "'['"),
    Terminal("RBRACKET", _literal("]"), "']'"),
    Terminal("LBRACE", _literal("{"), "'{'"),
    Terminal("RBRACE", _literal("}"), "'}'"),
    Terminal("SET_MARK", _literal("_rsc_set_"), "_rsc_set_"),
    Terminal("ID_REFERENCE", _setting("$id-ref"), "$id-ref=ID"),
    Terminal("ID_SETTING", _setting("$id"), "$id=ID"),
    Terminal("ROLE_SETTING", _setting("role", "$role"), "role=ROLE", ("role=",)),
    Terminal(
        "DISCOVERY_SETTING", _setting("resource-discovery", "$resource-discovery"), "resource-discovery=VALUE",
        ("resource-discovery=",),
    ),
    Terminal("DESCRIPTION", _setting("description"), "description=TEXT"),
    Terminal("SPAN", _span, "start=, end= or a field such as hours=9-17"),
    Terminal("COMPARISON", _comparison, "a comparison (lt, gt, lte, gte, eq, ne)", COMPARISONS),
    Terminal("TEMPLATE", lambda word, following: len(word) > 1 and word.startswith("@"), "@TEMPLATE"),
    Terminal("PAIR_REFERENCE", lambda word, following: len(word) > 1 and word.startswith("@"), "@ID"),
    Terminal("REGEX", lambda word, following: len(word) > 2 and word[0] == word[-1] == "/", "/PATTERN/"),
    Terminal("NODE_ID", _colon, "ID:"),
    Terminal("SET_ID", _set_id, "ID:"),
    Terminal("KIND", _colon, "a kind (Mandatory:, Optional:, Serialize:)", ("Mandatory:", "Optional:", "Serialize:")),
    Terminal("TICKET", _colon, "TICKET:"),
    Terminal("PERMISSION_ID", _permission_id, "ID:"),
    Terminal("SCORE", _colon, "a score with a colon (100:, inf:, -inf:)", ("inf:", "-inf:", "100:")),
    Terminal("FENCING_TARGET", _fencing_target, "NODE:, pattern:REGEX or attr:NAME=VALUE"),
    Terminal("TAG_ID", lambda word, following: _plain(word.removesuffix(":"), following), "the tag's id"),
    Terminal("OPTION", lambda word, following: _is_pair(word), "NAME=VALUE"),
    Terminal("ID", _plain, "an id"),
    Terminal("NODE_NAME", _plain, "a node's name"),
    Terminal("AGENT", _plain, "an agent (class:provider:type)"),
    Terminal("RESOURCE", _plain, "a resource"),
    Terminal("MEMBER", _plain, "a resource"),
    Terminal("DEVICES", _plain, "a fencing device"),
    Terminal("PERMISSION", _word, "a permission target (xpath:, ref:, type:, meta:, property, …)"),
    Terminal("ROLE_REFERENCE", lambda word, following: word.startswith("role:") and len(word) > 5, "role:ROLE"),
    Terminal("ROLE_NAME", _plain, "a role's id"),
    Terminal("OBJECT", _plain, "an object's id"),
    Terminal("OPERATION_NAME", _plain, "an operation (monitor, start, stop, …)"),
    Terminal("MONITORED", _plain, "a resource"),
    Terminal("INTERVAL", _plain, "INTERVAL[:TIMEOUT]"),
    Terminal("FLAG", _plain, "NAME=VALUE"),
    Terminal("NAME", _word, "a name"),
    Terminal("ATTRIBUTE", _word, "a node attribute"),
    Terminal("PATH", _word, "the path of the alert agent"),
    Terminal("VALUE", _any, "a value"),
)  # fmt: skip

BY_NAME = {terminal.name: terminal for terminal in TERMINALS}
_ORDER = {terminal.name: place for place, terminal in enumerate(TERMINALS)}


def classify(word: str, following: str, accepted: list[str]) -> Terminal | None:
    """Return the first grammar terminal in `accepted` that matches a word, or None."""
    for name in sorted((name for name in accepted if name in _ORDER), key=_ORDER.__getitem__):
        terminal = BY_NAME[name]
        if terminal.matches(word, following):
            return terminal
    return None


def labels(accepted: list[str]) -> list[str]:
    """Return the names under which error messages list the grammar terminals in `accepted`, without duplicates."""
    names = sorted((name for name in accepted if name in _ORDER), key=_ORDER.__getitem__)
    return list(dict.fromkeys(BY_NAME[name].label for name in names))


def literals(accepted: list[str]) -> list[str]:
    """Return the literal keywords that the grammar terminals in `accepted` match."""
    return list(dict.fromkeys(word for name in accepted if name in _ORDER for word in BY_NAME[name].words))
