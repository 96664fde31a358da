"""No two modules need each other, but for types."""

import ast
from graphlib import TopologicalSorter

from tests.run import CODE, ROOT


def imports_of(node):
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.If) and ast.unparse(child.test) == "TYPE_CHECKING":
            continue
        if isinstance(child, ast.Import):
            yield from (alias.name for alias in child.names)
        elif isinstance(child, ast.ImportFrom):
            yield child.module
            yield from (f"{child.module}.{alias.name}" for alias in child.names)
        elif isinstance(child, ast.stmt):
            yield from imports_of(child)


def test_no_two_modules_need_each_other():
    paths = [path for name in (*CODE, "bench") if name != "tests" for path in (ROOT / name).rglob("*.py")]
    names = {path: ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__") for path in paths}
    needs = {name: set(imports_of(ast.parse(path.read_bytes()))) - {name} for path, name in names.items()}
    assert "crmd.local_member" in needs["crmd.controller"]
    TopologicalSorter(needs).prepare()  # names the circle
