"""The Python names that the manual offers to authors of agents exist."""

import re
from importlib import import_module
from pathlib import Path

PAGE = Path(__file__).parents[2] / "docs/user/writing-agents.md"


def test_documented_names_can_be_imported():
    text = PAGE.read_text()
    modules = {name: import_module(name) for name in re.findall(r"`(ocf\.\w+)`", text)}
    imports = re.findall(r"^from (ocf\.\w+) import (.+)$", text, re.MULTILINE)
    names = [(module, name) for module, listed in imports for name in listed.split(", ")]

    assert {"ocf.agent", "ocf.page_check", "ocf.processes", "ocf.promotion", "ocf.state_file"} <= modules.keys()
    assert ("ocf.agent", "Agent") in names
    assert [(module, name) for module, name in names if not hasattr(modules[module], name)] == []
