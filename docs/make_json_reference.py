"""Generates the reference page for `crm --json` from the documents' types and docstrings."""

from __future__ import annotations

import ast
import json
import sys
from collections import Counter
from collections.abc import Iterable, Iterator
from functools import cache
from itertools import pairwise
from pathlib import Path
from typing import get_origin

import msgspec
from msgspec import inspect as types

from crmsh.invocation.json_output import Outcome
from crmsh.shell.dry_run_report import DryRun
from docs.json_catalogue import documents

_SCALARS = {
    types.StrType: "string",
    types.IntType: "integer",
    types.FloatType: "number",
    types.BoolType: "boolean",
    types.NoneType: "null",
    types.AnyType: "any value",
}


def objects_in(roots: Iterable[type]) -> list[types.StructType]:
    """Return the given types and all object types that they contain."""
    found: dict[type, types.StructType] = {}
    pending = list(types.multi_type_info(roots))
    for kind in pending:
        match kind:
            case types.StructType() if kind.cls not in found:
                found[kind.cls] = kind
                pending += [field.type for field in kind.fields]
            case types.UnionType(types=inner) | types.TupleType(item_types=inner):
                pending += inner
            case types.CollectionType(item_type=item) | types.DictType(value_type=item):
                pending.append(item)
    return list(found.values())


def page() -> Iterator[str]:
    """Yield the Markdown blocks of the page."""
    commands = documents()
    objects = objects_in([Outcome, DryRun, *(each for kinds in commands.values() for each in kinds)])
    titles, seen = {}, Counter[str]()
    for each in objects:
        name = each.cls.__name__
        seen[name] += 1
        titles[each.cls] = name if seen[name] == 1 else f"{name}{seen[name]}"
    links = {kind: f"[{title}](#{title.lower()})" for kind, title in titles.items()}
    yield "# JSON output reference"
    yield (
        "This page lists the keys that `crm --json` prints. For an introduction, see [Scripting](scripting.md). The "
        "type names only organise this page and do not appear in the output."
    )
    yield "## Keys by command"
    yield (
        f"Every command prints the keys of {links[Outcome]}, and a dry run adds those of {links[DryRun]}. The "
        "following commands add further keys to the same object."
    )
    rows = ["| Command | Keys |", "|---|---|"]
    for command, kinds in commands.items():
        listed = (f"{links[kind]} ({condition})" if condition else links[kind] for kind, condition in kinds.items())
        rows.append(f"| `{command}` | {', '.join(listed)} |")
    yield from ("\n".join(rows), "## Object types")
    for each in sorted(objects, key=lambda each: titles[each.cls]):
        yield from (f"### {titles[each.cls]}", *_object_blocks(each, links))


def _object_blocks(kind: types.StructType, links: dict[type, str]) -> Iterator[str]:
    yield _line(kind.cls.__doc__ or "")
    if kind.array_like:
        yield "This type is an array of the following values, in order."
    if kind.cls.__struct_config__.omit_defaults:
        yield "An optional key is omitted if it has its default value."
    rows = ["| Key | Type | Description |", "|---|---|---|"]
    defaults = {field.name: field.default for field in msgspec.structs.fields(kind.cls)}
    bases = kind.cls.__mro__[: kind.cls.__mro__.index(msgspec.Struct)]
    for field in kind.fields:
        is_omitted = not field.required and kind.cls.__struct_config__.omit_defaults
        optional = ", optional" if is_omitted or defaults[field.name] is msgspec.UNSET else ""
        texts = (_field_docstrings(base.__module__).get((base.__name__, field.name)) for base in bases)
        text = _line(next(filter(None, texts), ""))
        rows.append(f"| `{field.encode_name}` | {_type_name(field.type, links)}{optional} | {text} |")
    yield "\n".join(rows)


def _type_name(kind: types.Type, links: dict[type, str]) -> str:
    match kind:
        case types.StructType():
            return links[kind.cls]
        case types.UnionType():
            return " or ".join(_type_name(each, links) for each in kind.types)
        case types.CollectionType():
            return f"list of {_type_name(kind.item_type, links)}"
        case types.TupleType():
            return f"list ({', '.join(_type_name(each, links) for each in kind.item_types)})"
        case types.DictType():
            return f"map of {_type_name(kind.value_type, links)}"
        case types.LiteralType() | types.EnumType():
            values = kind.values if isinstance(kind, types.LiteralType) else [each.value for each in kind.cls]
            return ", ".join(f"`{json.dumps(value)}`" for value in values)
        case types.CustomType():
            return {object: "any value", Counter: "map of integer"}[get_origin(kind.cls) or kind.cls]
    return _SCALARS[type(kind)]


@cache
def _field_docstrings(module: str) -> dict[tuple[str, str], str]:
    """Return the docstrings of a module's class fields, which Python does not keep at run time."""
    found = {}
    for definition in ast.parse(Path(sys.modules[module].__file__ or "").read_text(encoding="utf-8")).body:
        for pair in pairwise(definition.body) if isinstance(definition, ast.ClassDef) else ():
            match pair:
                case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                    found[definition.name, name] = text
    return found


def _line(docstring: str) -> str:
    return " ".join(docstring.split()).replace("None", "null").replace("|", "\\|")
