"""Lazy imports match the imports that static checkers see, and keep short commands from loading many modules."""

import ast
import subprocess
import sys
from importlib import import_module

import pytest

from bench.generated import cluster
from ipc.lazy_import import on_demand
from tests.run import CODE, ROOT

USERS = [
    path
    for name in CODE
    if name != "tests"
    for path in (ROOT / name).rglob("*.py")
    if path.name != "lazy_import.py" and "= on_demand(" in path.read_text()
]


def test_a_module_is_loaded_by_the_first_call(tmp_path, monkeypatch):
    (tmp_path / "put_off.py").write_text("def add(one, other):\n    return one + other\n")
    monkeypatch.syspath_prepend(tmp_path)
    monkeypatch.setattr("ipc.lazy_import._put_off", set())
    add = on_demand("put_off").add
    assert "put_off" not in sys.modules
    assert add(1, other=2) == 3
    del sys.modules["put_off"]


@pytest.mark.parametrize("path", USERS, ids=lambda path: str(path.relative_to(ROOT)))
def test_lazy_imports_match_the_type_checked_imports(path):
    tree = ast.parse(path.read_bytes())
    [both] = [each for each in tree.body if isinstance(each, ast.If) and each.orelse]
    checked = {
        name.asname or name.name: ".".join(filter(None, (getattr(each, "module", ""), name.name)))
        for each in both.body
        for name in each.names
    }
    loaded = {each.targets[0].id: each.value.args[0].value for each in both.orelse}
    assert loaded.items() <= checked.items()
    for each in ast.walk(tree):
        if isinstance(each, ast.Attribute) and isinstance(each.value, ast.Name) and each.value.id in loaded:
            assert callable(getattr(import_module(loaded[each.value.id]), each.attr)), f"line {each.lineno}"


@pytest.mark.parametrize(
    ("line", "needless"),
    [
        ("status", "manage.configuration.editing.working_copy manage.configuration.language.parse pengine.scheduler"),
        ("configure show", "manage.state.status.reader pengine.unpack cib.checks"),
    ],
)
def test_read_only_commands_load_no_modules_for_writes_or_remote_access(tmp_path, line, needless):
    (tmp_path / "cib.xml").write_text(cluster(10, 3))
    program = (
        f"import sys; sys.path.insert(0, {str(ROOT)!r}); from crmsh.shell.crm import main;"
        f"assert main({line.split()!r}) == 0; print(*sys.modules, file=sys.stderr)"
    )
    environment = {"CIB_file": str(tmp_path / "cib.xml"), "HOME": str(tmp_path)}
    done = subprocess.run([sys.executable, "-I", "-c", program], env=environment, capture_output=True, check=True)
    never = {
        *needless.split(),
        "ssl",
        "hashlib",
        "subprocess",
        "tempfile",
        "cib.operations",
        "crmsh.levels.framework.help",
    }
    assert never.isdisjoint(done.stderr.decode().split()), never.intersection(done.stderr.decode().split())
