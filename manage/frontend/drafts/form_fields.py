"""Form fields, their validation, and their mapping to attribute sets."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from msgspec import Struct, field

from cib.catalogue.option_definition import Setting
from cib.catalogue.value_checks import problem
from ipc.access.secret_masking import MASK, is_secret, shown
from manage.common.crm_syntax_errors import did_you_mean
from manage.configuration.language.parsed_objects import AttributeSet, Pair

NEW = "+"
"""The separator in the field names for custom attributes, as in `params+0.name` and `params+0.value`."""
NEW_MAX = 50
FEW = 6
"""The maximum number of unset fields that are shown without being collapsed."""
_PATTERNS = {
    "integer": r"[+\-]?([0-9]+|INFINITY)",
    "nonnegative_integer": "[0-9]+",
    "port": "[0-9]{1,5}",
    "percentage": r"[0-9]+(\.[0-9]+)?%?",
    "score": r"[+\-]?([0-9]+|[iI][nN][fF]([iI][nN][iI][tT][yY])?)",
    "duration": r"\s*[+\-]?[0-9]+(\.[0-9]+)?\s*([uUmM]?[sS].*|[mMhH].*)?|\s*P.+",
    "time_of_day": "([01]?[0-9]|2[0-3]):[0-5][0-9]|never",
}
"""Patterns for validation in the browser. The server validates the values again."""
_BOOLEAN = ("true", "false")


class Field(Struct):
    """One input field of a form."""

    name: str
    """The field's name in the submitted form."""
    label: str
    value: str = ""
    kind: str = "string"
    """A `Setting` type, or one of `secret`, `name`, `resource`, `resources` and `node`."""
    default: str = ""
    """The default value, which is displayed as a hint and never saved."""
    about: str = ""
    more: str = ""
    words: tuple[str, ...] = ()
    """The options of a selection field."""
    required: bool = False
    expected: str = ""
    """A description of the valid values, if the type restricts them."""
    pattern: str = ""
    problem: str = ""
    """The validation error, if any."""
    doubt: str = ""
    """The validation warning, if any."""


class FieldGroup(Struct):
    """A section of a form."""

    title: str
    fields: list[Field]
    more: list[Field] = field(default_factory=list)
    """Rarely used fields without a value, which are collapsed by default."""
    others: str = ""
    """The attribute set that accepts custom names in this section, if any."""
    custom: list[tuple[str, str]] = field(default_factory=list)
    """The custom names and values of a submitted form."""


def field_of(setting: Setting, prefix: str, value: str | None, *, required: bool = False) -> Field:
    """Return the form field for a setting."""
    text = shown(setting.name, value or "")
    is_hidden = text == MASK or (not text and is_secret(setting.name))
    kind = "secret" if is_hidden else "duration" if setting.kind == "timeout" else setting.kind
    words = setting.words or (_BOOLEAN if kind == "boolean" else ())
    if value and words and value not in words:
        words = (*words, value)  # Keep a legacy value or synonym selectable.
    return Field(
        f"{prefix}{setting.name}", setting.name, text, kind, setting.default, setting.short,
        setting.more, words, required, problem(setting, "?"), _PATTERNS.get(kind, ""),
    )  # fmt: skip


def setting_problem(setting: Setting, value: str) -> str:
    """Return the validation error for a value, or "" if it is valid."""
    if not value or MASK in value:
        return ""
    expected = problem(setting, value)
    return f"expected {expected}, found '{value}'" if expected else ""


def plain_set(sets: Iterable[object], keyword: str) -> AttributeSet | None:
    """Return the first attribute set of a type that has no rule, score or reference. Forms edit only that set."""
    return next((each for each in sets if isinstance(each, AttributeSet) and _is_plain(each, keyword)), None)


def _is_plain(content: AttributeSet, keyword: str) -> bool:
    return content.keyword == keyword and not (content.reference or content.rules or content.score)


def values_in(content: AttributeSet | None) -> dict[str, str]:
    """Return the attributes in an attribute set that have a value."""
    return {pair.name: pair.value for pair in content.pairs if pair.value is not None} if content is not None else {}


def set_part(
    title: str,
    keyword: str,
    sets: Iterable[object],
    known: Sequence[Setting],
    required: Iterable[str] = (),
    *,
    first: Iterable[str] = (),
) -> FieldGroup:
    """Return the form section for an attribute set.

    Required fields, fields with a value and those in `first` are always visible.
    """
    values, needed, wanted = values_in(plain_set(sets, keyword)), set(required), set(first)
    named = {name: setting for setting in known for name in setting.names}
    fields, more = list[Field](), list[Field]()
    for setting in sorted(known, key=lambda each: each.name not in needed):
        name = next((name for name in setting.names if name in values), setting.name)
        if setting.private or (setting.generated and name not in values):
            continue
        made = field_of(setting, f"{keyword}.", values.get(name), required=setting.name in needed)
        made.name, made.label = f"{keyword}.{name}", name
        if name in values or setting.name in needed or not wanted.isdisjoint(setting.names):
            fields.append(made)
        elif not setting.deprecated:
            more.append(made)
    for name, value in values.items():
        if name not in named:
            doubt = f"unknown name{did_you_mean(name, list(named))}" if named else ""
            made = field_of(Setting(name, "string", "", ""), f"{keyword}.", value)
            made.doubt = doubt
            fields.append(made)
    if len(more) <= FEW:
        fields, more = fields + more, []
    return FieldGroup(title, fields, more, keyword)


def given_values(given: Mapping[str, str], keyword: str) -> dict[str, str]:
    """Return the submitted values for an attribute set, including custom attributes."""
    found = {name.partition(".")[2]: value for name, value in given.items() if name.startswith(f"{keyword}.")}
    return found | {name: value for name, value in custom_rows(given, keyword) if name}


def custom_rows(given: Mapping[str, str], keyword: str) -> list[tuple[str, str]]:
    """Return the name and value in each row for custom attributes that is not empty."""
    prefixes = (f"{keyword}{NEW}{number}." for number in range(NEW_MAX))
    rows = ((given.get(f"{row}name", "").strip(), given.get(f"{row}value", "")) for row in prefixes)
    return [row for row in rows if any(row)]


def with_values(sets: tuple[object, ...], keyword: str, given: Mapping[str, str]) -> tuple[object, ...]:
    """Return the attribute sets updated with submitted form values.

    An empty value removes the attribute. If the placeholder for a hidden secret is submitted, the existing secret is
    kept.
    """
    content = plain_set(sets, keyword)
    before = values_in(content)
    changed = {name: value for name, value in given.items() if value != shown(name, before.get(name, ""))}
    if not changed:
        return sets
    pairs = []
    for pair in content.pairs if content is not None else ():
        value = changed.pop(pair.name, pair.value) if not pair.reference else pair.value
        if value != "" or pair.value == "":
            pairs.append(Pair(pair.name, value, pair.id, pair.reference))
    pairs += [Pair(name, value) for name, value in changed.items() if value]
    if content is None:
        return (*sets, AttributeSet(keyword, pairs=tuple(pairs)))
    made = AttributeSet(keyword, content.id, pairs=tuple(pairs))
    return tuple(made if each is content else each for each in sets if each is not content or pairs)
