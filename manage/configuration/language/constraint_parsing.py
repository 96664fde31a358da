"""Parse the resources, resource sets, scores and roles in constraint lines."""

from __future__ import annotations

import re

from msgspec import Struct

from cib.values.scalars import is_false, is_true
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.parsed_objects import ConstraintMember, ResourceSet
from manage.configuration.language.syntax_tree import SyntaxTree, Token

ROLES = ("Started", "Stopped", "Promoted", "Unpromoted", "Master", "Slave")
ACTIONS = ("start", "promote", "demote", "stop")
KINDS = ("Mandatory", "Optional", "Serialize")
LOSS_POLICIES = ("stop", "demote", "fence", "freeze")
_SCORE_WORDS = {"mandatory": "INFINITY", "advisory": "0"}
_INFINITY = re.compile(r"([+-]?)inf(inity)?$", re.IGNORECASE)
_SET_OPTIONS = ("sequential", "require-all")


class TransformError(Exception):
    """A line is grammatical but semantically invalid. `start` and `end` locate the error."""

    def __init__(self, message: str, token: Token | None) -> None:
        super().__init__(message)
        self.start = -1 if token is None or token.start_pos is None else token.start_pos
        self.end = -1 if token is None or token.end_pos is None else token.end_pos


def is_score_word(text: str) -> bool:
    """Return whether crm syntax reads a word as a score, and not as the name of a node attribute."""
    return bool(_INFINITY.match(text) or text.lower() in _SCORE_WORDS or re.match(r"[+-]?\d+$", text))


def score_text(token: Token, or_attribute: bool) -> str:
    """Convert a `SCORE:` token to its CIB form. With `or_attribute`, also accept a node attribute name."""
    text = str(token).removesuffix(":")
    if match := _INFINITY.match(text):
        return f"{match.group(1)}INFINITY"
    if text.lower() in _SCORE_WORDS:
        return _SCORE_WORDS[text.lower()]
    if is_score_word(text) or or_attribute:
        return text
    if re.match("[\u2010-\u2015\u2212]", text):
        raise TransformError(f"'{text}' is not a score: replace the typographic dash {text[0]} with -", token)
    raise TransformError(f"'{text}' is not a score: expected a whole number, inf or -inf", token)


def canonical_role(token: Token, text: str) -> str:
    """Check that `text` is a role name, ignoring case, and return it unchanged. Raises TransformError otherwise."""
    if text.lower() not in (role.lower() for role in ROLES):
        raise TransformError(f"'{text}' is not a role ({', '.join(ROLES)}){did_you_mean(text, ROLES)}", token)
    return text


def _mark(token: Token, text: str, known: tuple[str, ...], what: str) -> str:
    """Return a role or action in the CIB's capitalisation. Raises TransformError if it is unknown."""
    for word in known:
        if word.lower() == text.lower():
            return word
    raise TransformError(f"'{text}' is not {what} ({', '.join(known)}){did_you_mean(text, known)}", token)


class ConstraintItems(Struct):
    """The resources, resource sets and options parsed from a constraint line."""

    sets: list[ResourceSet]
    options: dict[str, tuple[str, Token]]
    members: list[ConstraintMember]
    simple: bool = True


def read_items(tree: SyntaxTree, mark: str) -> ConstraintItems:
    """Group a constraint's resources into sets, splitting at brackets and at each change of role or action.

    Raises TransformError.
    """
    known, what = (ROLES, "a role") if mark == "role" else (ACTIONS, "an action")
    reading = ConstraintItems([], {}, [])
    run: list[ConstraintMember] = []
    run_options: dict[str, tuple[str, Token]] = {}

    def close_run() -> None:
        if run:
            reading.sets += _sets_of(run, run_options, {})
        elif run_options:
            name, (_, token) = next(iter(run_options.items()))
            raise TransformError(f"'{name}=' belongs to no resource set: put it inside the brackets", token)
        run.clear()
        run_options.clear()

    for item in tree.children:
        if isinstance(item, SyntaxTree):
            close_run()
            reading.simple = False
            reading.sets += _bracket(item, known, what)
        elif item.type == "SET_MARK":
            reading.simple = False
        elif item.type == "MEMBER":
            member = _member(item, known, what)
            run.append(member)
            reading.members.append(member)
        elif item.type == "OPTION":
            if item.partition("=")[0] in _SET_OPTIONS:
                _add_option(run_options, item)
                reading.simple = False
            else:
                _add_option(reading.options, item)
    close_run()
    return reading


def _add_option(options: dict[str, tuple[str, Token]], token: Token) -> None:
    """Add a `NAME=VALUE` token to `options`. Raises TransformError if it is invalid or contradicts an earlier one."""
    name, _, value = token.partition("=")
    if name in _SET_OPTIONS and not (is_true(value) or is_false(value)):
        raise TransformError(f"'{value}' is not a value of {name}: expected true or false", token)
    check_agreement([options[name][1], token] if name in options else [])
    options[name] = (value, token)


def check_agreement(settings: list[Token]) -> None:
    """Raise TransformError if the `NAME=VALUE` tokens of one setting have different values."""
    for token in settings[1:]:
        if token.partition("=")[2] != settings[0].partition("=")[2]:
            raise TransformError(f"'{token}' contradicts '{settings[0]}': remove one of them", token)


def _member(token: Token, known: tuple[str, ...], what: str) -> ConstraintMember:
    resource, colon, mark = token.partition(":")
    return ConstraintMember(resource, _mark(token, mark, known, what) if colon else "")


def _bracket(tree: SyntaxTree, known: tuple[str, ...], what: str) -> list[ResourceSet]:
    members: list[ConstraintMember] = []
    options: dict[str, tuple[str, Token]] = {}
    for token in tree.children:
        assert isinstance(token, Token)
        if token.type == "MEMBER":
            members.append(_member(token, known, what))
        elif token.type == "OPTION":
            name = token.partition("=")[0]
            if name not in _SET_OPTIONS:
                raise TransformError(f"'{name}=' is not allowed in a set: expected sequential= or require-all=", token)
            _add_option(options, token)
    if not members:
        raise TransformError("the set is empty", next((t for t in tree.children if isinstance(t, Token)), None))
    default = {"sequential": "false"} if tree.data == "parallel_set" else {
        "sequential": "false", "require-all": "false",
    }  # fmt: skip
    return _sets_of(members, options, default)


def _sets_of(
    members: list[ConstraintMember], options: dict[str, tuple[str, Token]], default: dict[str, str]
) -> list[ResourceSet]:
    values = default | {name: value for name, (value, _) in options.items()}
    # True is the default of both and is not written.
    flags = {name: "false" if is_false(value) else "" for name, value in values.items()}
    sets: list[ResourceSet] = []
    for member in members:
        if sets and sets[-1].mark == member.mark:
            sets[-1] = ResourceSet(
                (*sets[-1].members, member.resource), member.mark, sets[-1].sequential, sets[-1].require_all
            )
        else:
            sets.append(
                ResourceSet((member.resource,), member.mark, flags.get("sequential", ""), flags.get("require-all", ""))
            )
    return sets


def kind_text(token: Token) -> str:
    """Convert a `KIND:` token or legacy score to an order constraint's kind. Raises TransformError."""
    text = str(token).removesuffix(":")
    for kind in KINDS:
        if kind.lower() == text.lower():
            return kind
    if re.match(r"[+-]?\d+$", text):
        return "Optional" if int(text) == 0 else "Mandatory"
    if _INFINITY.match(text):
        return "Mandatory"
    raise TransformError(f"'{text}' is not a valid order kind ({', '.join(KINDS)}){did_you_mean(text, KINDS)}", token)
