"""Every remedy names an existing command, so that the console can offer a button for it."""

from __future__ import annotations

import re

from crmsh.levels.framework.command_framework import Level, level_below
from crmsh.levels.root import LEVEL
from manage.installation.commands import COMMANDS
from tests.run import ROOT

IN_CODE = re.compile(r'\b(?:[Rr]emedy\(|advise\(\s*(?:f?"[^"]*"|[\w.]+),)\s*"((?:crm|stonith_admin|heartbeat)[^"]*)"')
"""Some have words alone."""
IN_WORDS = re.compile(r'"[^"]*\[((?:crm|stonith_admin)[^|\]]*)[|\]]')


def actions() -> set[str]:
    """Every one that the library can advise."""
    paths = (path for package in ("manage", "host", "crmsh") for path in (ROOT / package).rglob("*.py"))
    text = "".join(path.read_text(encoding="utf-8") for path in paths)
    return {*IN_CODE.findall(text), *IN_WORDS.findall(text)}


def exists(action: str) -> bool:
    program, *words = action.split()
    if program != "crm" or words == ["help"]:
        return program in COMMANDS
    level: Level | None = LEVEL
    for word in words[:-1]:
        level = level_below(level, word) if level is not None else None
    if level is None:
        return False
    return words[-1] in level.commands or (level.is_object is not None and level.is_object(words[-1]))


def test_the_command_of_every_remedy_exists() -> None:
    found = actions()
    assert {"crm resource cleanup", "crm node fence", "stonith_admin --confirm", "crm maintenance off"} <= found
    assert {action for action in found if not exists(action)} == set()
