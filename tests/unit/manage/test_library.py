"""The management library does not use its process's arguments, environment or standard streams.

This lets other programs, such as the console, call it. The time zone comes from `pengine.local_timezone`, and the
node's directories and limits come from `ipc`.
"""

from __future__ import annotations

import ast
from collections.abc import Iterator
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[3]
OF_THE_CALLER = {
    "sys": {"argv", "stdin", "stdout", "stderr", "exit"},
    "os": {"environ", "environb", "getenv", "getenvb", "putenv", "unsetenv", "get_terminal_size"},
    "shutil": {"get_terminal_size"},
    "contextlib": {"redirect_stdout", "redirect_stderr"},
}
BUILT_IN = {"print", "input", "exit", "quit"}
GIVEN_ON = {
    "manage/drill/random_drill.py: os.environ",
    "manage/resources/agents/agent_process.py: os.environ",
    "manage/backups/creation.py: os.environ",
    "manage/health/node_checks/network_managers.py: os.environ",
    "manage/installation/system/file_diversions.py: os.environ",
    "manage/nodes/joining/remoted_control.py: os.environ",
    "manage/nodes/rolling_restart/service.py: os.environ",
}
"""A program that is started inherits the environment; nothing else of ours reads these."""


def library() -> list[Path]:
    return sorted(path for package in ("manage", "host") for path in (ROOT / package).rglob("*.py"))


def taken(tree: ast.AST) -> Iterator[str]:
    """What a module takes from its caller's process."""
    for node in ast.walk(tree):
        match node:
            case ast.Attribute(value=ast.Name(id=module), attr=name) if name in OF_THE_CALLER.get(module, ()):
                yield f"{module}.{name}"
            case ast.ImportFrom(module=str(module), names=names):
                yield from (f"{module}.{each.name}" for each in names if each.name in OF_THE_CALLER.get(module, ()))
            case ast.Call(func=ast.Name(id=name)) if name in BUILT_IN:
                yield name


def test_library_uses_no_process_globals() -> None:
    found = {
        f"{path.relative_to(ROOT)}: {what}"
        for path in library()
        for what in taken(ast.parse(path.read_text(encoding="utf-8")))
    }
    assert found == GIVEN_ON


@pytest.mark.parametrize("line", ["sys.stdout.write(x)", "from os import environ", "print(x)", "os.getenv(x)"])
def test_each_use_of_a_process_global_is_detected(line: str) -> None:
    assert list(taken(ast.parse(line)))
