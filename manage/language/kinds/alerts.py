"""Alerts and their recipients."""

from __future__ import annotations

from typing import assert_never

from cib.tree.xml import Element, add_element, children, new_element
from manage.language.build import Context, present
from manage.language.kinds.attribute_sets import (
    add_sets,
    build_set,
    parse_keyword_set,
    parse_sets,
    read_set,
    read_sets,
    write_set,
)
from manage.language.kinds.kind import LineKind
from manage.language.objects import (
    Alert,
    AttributeSet,
    Recipient,
    Select,
)
from manage.language.read import NotExpressible, only
from manage.language.syntax_tree import SyntaxTree, Token
from manage.language.transform import branches_of, identifier_of, setting_of, text_of, tokens_of
from manage.language.write import Writer, quoted


def _parse_select_kind(item: Token | SyntaxTree) -> tuple[str, tuple[str, ...]]:
    if isinstance(item, Token):
        return str(item).lower(), ()
    return "attributes", tuple(str(name) for name in tokens_of(item, "NAME"))


def _write_select_kind(kind: tuple[str, tuple[str, ...]]) -> str:
    name, attributes = kind
    return f"{name} {{ {' '.join(attributes)} }}" if name == "attributes" else name


def _write_recipient(writer: Writer, recipient: Recipient, braces: bool) -> str:
    """Braces keep a set that follows from being taken for the recipient's."""
    words = [quoted(recipient.value), *writer.description(recipient.description)]
    words += [write_set(writer, content) for content in recipient.sets]
    inner = " ".join(words)
    return f"{writer.style.keyword('to')} " + (f"{{ {inner} }}" if braces else inner)


def _parse_alert(head: str, tree: SyntaxTree) -> Alert:
    parts: list[AttributeSet | Select | Recipient] = []
    for child in branches_of(tree):
        if child.data == "select":
            parts.append(Select(tuple(_parse_select_kind(item) for item in child.children)))
        elif child.data == "recipient":
            parts.append(Recipient(text_of(child, "VALUE"), setting_of(child, "DESCRIPTION"), tuple(parse_sets(child))))
        else:
            parts.append(parse_keyword_set(child))
    # The keyword `select` is a token of its branch; only what follows it is a kind.
    parts = [
        Select(tuple(kind for kind in part.kinds if kind[0] != "select")) if isinstance(part, Select) else part
        for part in parts
    ]
    return Alert(identifier_of(tree), text_of(tree, "PATH"), setting_of(tree, "DESCRIPTION"), tuple(parts))


def _build_alert(thing: Alert, context: Context) -> Element:
    element = new_element("alert", present(id=thing.id, path=thing.path, description=thing.description))
    for part in thing.parts:
        match part:
            case AttributeSet():
                element.append(build_set(part, context))
            case Select():
                select = add_element(element, "select")
                for kind, names in part.kinds:
                    chosen = add_element(select, f"select_{kind}")
                    for name in names:
                        add_element(chosen, "attribute", {"name": name})
            case Recipient():
                recipient = add_element(
                    element, "recipient", present(id=part.id, value=part.value, description=part.description)
                )
                add_sets(recipient, part.sets, context)
            case _:
                assert_never(part)
    return element


def _read_alert(element: Element) -> Alert:
    only(element, "id", "path", "description",
          tags=("instance_attributes", "meta_attributes", "select", "recipient"))  # fmt: skip
    if not element.get("path"):
        raise NotExpressible("an alert without a path")
    words = {"instance_attributes": "attributes", "meta_attributes": "meta"}
    parts: list[AttributeSet | Select | Recipient] = []
    for child in children(element):
        if child.tag == "select":
            kinds = tuple(
                (str(kind.tag).removeprefix("select_"), tuple(name.get("name", "") for name in children(kind)))
                for kind in children(child)
            )
            if not kinds or any(kind == "attributes" and not names for kind, names in kinds):
                raise NotExpressible("select_attributes without a name")
            parts.append(Select(kinds))
        elif child.tag == "recipient":
            only(child, "id", "value", "description", tags=("instance_attributes", "meta_attributes"))
            parts.append(
                Recipient(
                    child.get("value", ""), child.get("description", ""), read_sets(child, words), child.get("id", "")
                )
            )
        else:
            parts.append(read_set(child, words[str(child.tag)]))
    return Alert(element.get("id", ""), element.get("path", ""), element.get("description", ""), tuple(parts))


def _write_alert(writer: Writer, thing: Alert) -> list[str]:
    lines = [f"{writer.head('alert', thing.id)} {quoted(thing.path)}", *writer.description(thing.description)]
    for place, part in enumerate(thing.parts):
        match part:
            case AttributeSet():
                lines.append(write_set(writer, part))
            case Select():
                lines.append(" ".join([writer.style.keyword("select"), *map(_write_select_kind, part.kinds)]))
            case Recipient():
                following = thing.parts[place + 1] if place + 1 < len(thing.parts) else None
                lines.append(_write_recipient(writer, part, braces=isinstance(following, AttributeSet)))
            case _:
                assert_never(part)
    return lines


KINDS = (LineKind(Alert, ("alert",), ("alert",), _parse_alert, _build_alert, _read_alert, _write_alert),)
