"""Writes the RELAX NG schemas for other programs. crmsh needs each CIB schema as one file without includes."""

from __future__ import annotations

import shutil
from pathlib import Path

import schemas
from cib.tree.schema_versions import NONE, schema_names
from cib.tree.xml import Element, parse_bundled, serialise

RESULT = "api/api-result.rng"
"""The schema of the tools' XML output."""
_PARTS = ("start", "define")


def write(directory: Path) -> None:
    """Write all schemas to a directory."""
    (directory / RESULT).parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(schemas.path_of(RESULT), directory / RESULT)
    for name in schema_names():
        if name != NONE:
            file = schemas.file_of(name)
            (directory / file).write_bytes(flattened(file))


def flattened(name: str) -> bytes:
    """Return a schema with its includes expanded."""
    return serialise(_without_includes(parse_bundled(schemas.read(name))))


def _without_includes(grammar: Element) -> Element:
    for include in grammar.findall("include"):
        included = _without_includes(parse_bundled(schemas.read(include.get("href", ""))))
        said = {_key(part): part for part in include if part.tag in _PARTS}
        parts = [said.pop(_key(part), part) for part in included if part.tag in _PARTS]
        for part in [*parts, *said.values()]:
            include.addprevious(part)
        grammar.remove(include)
    return grammar


def _key(part: Element) -> tuple[str, str]:
    return str(part.tag), part.get("name", "")
