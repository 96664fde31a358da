"""The source defines no unused names."""

import ast
import re
from pathlib import Path

import pytest
from vulture import Vulture

from tests.run import CODE, ROOT

SOURCE = [name for name in (*CODE, "schemas", "bench", "tests/drivers") if name != "tests"]
FOR_LIBRARIES = {
    "_", "_print_message", "bottom_toolbar", "complete_event", "fullname", "get_code", "lex", "lex_document",
    "linkname", "max_size", "num_tickets", "optionxform", "readall", "should_exit", "__getattr__", "DOCUMENTATION",
    "delaybeforesend", "create_content", "ttimeoutlen", "dw", "xspace", "retry_timeout", "daemon_threads",
    "default_port", "msg_map",
}  # fmt: skip
"""Names that third-party libraries call or read."""
FOR_OTHERS = {"INVALID", "padding", "joined_at", "vip_ms", "write_kept"}
"""Pacemaker's status codes are listed completely, padding is never read, and a remote join is compared as a whole.

The demo's JSON keys and the methods of `Lab` are released interfaces.
"""
FOR_RELEASED_NODES = {"can_wait", "examines_files", "knows_ipv6", "knows_remote", "knows_sbd", "takes_files"}
"""Fields of messages that only the nodes of release 1.2 read."""


def named_in_texts():
    """Return the names that templates, scripts and lookup tables refer to as text."""
    found = set()
    for path in (path for name in SOURCE for path in (ROOT / name).rglob("*") if path.is_file()):
        if path.suffix in (".html", ".js"):
            found.update(re.findall(r"\w+", path.read_text()))
        elif path.suffix == ".toml":
            found.update(re.findall(r"\bfamily\.(\w+)", path.read_text()))
        elif path.suffix == ".py":
            tree = ast.parse(path.read_bytes())
            strings = (each.value for each in ast.walk(tree) if isinstance(each, ast.Constant))
            names = (text.rpartition(":")[2] for text in strings if isinstance(text, str) and " " not in text)
            found.update(name.replace("-", "_") for name in names)
    return found


@pytest.mark.slow
def test_all_names_are_used():
    vulture = Vulture()
    vulture.scavenge([str(ROOT / name) for name in (*CODE, "schemas", "bench", "packages")])
    known = named_in_texts() | FOR_LIBRARIES | FOR_OTHERS | FOR_RELEASED_NODES
    json_keys = set((ROOT / "tests/unit/crmsh/json_keys.txt").read_text().split())  # read by users' programs
    unused = [
        f"{path}:{each.first_lineno}: {each.name}"
        for each in vulture.get_unused_code()
        if (path := Path(each.filename).relative_to(ROOT)).parts[0] != "tests"
        and not (each.typ in ("variable", "attribute") and each.name in json_keys)
        and known.isdisjoint((each.name, each.name.removeprefix("_")))
    ]
    assert not unused, "\n".join(unused)
