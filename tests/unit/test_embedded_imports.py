"""Imports in programs that are embedded in strings resolve. No linter checks them, and few tests run them."""

import re
from importlib import import_module
from importlib.util import find_spec
from pathlib import Path

ROOT = Path(__file__).parents[2]
OURS = "ipc|heartbeat|cib|pengine|crmd|remoted|stonith|lrmd|ocf|manage|host|crmsh|console|lab|bench|tests"
OF_DEBIAN = ("forked_client.py",)
"""Their `crmsh` is the peer."""
IMPORT = re.compile(rf"\bfrom ((?:{OURS})(?:\.\w+)*) import (\w+(?:, \w+)*)")


def exists(module, name):
    found = import_module(module)
    return hasattr(found, name) or (hasattr(found, "__path__") and find_spec(f"{module}.{name}") is not None)


def test_embedded_imports_resolve():
    paths = [
        path for folder in ("tests/lab", "tests/drivers", "lab", "bench") for path in (ROOT / folder).rglob("*.py")
    ]
    wanted = {
        (module, name, path.name)
        for path in paths
        if path.name not in OF_DEBIAN
        for module, names in IMPORT.findall(path.read_text(encoding="utf-8"))
        for name in names.split(", ")
    }

    assert len(wanted) > 100
    assert [each for each in sorted(wanted) if not exists(*each[:2])] == []
