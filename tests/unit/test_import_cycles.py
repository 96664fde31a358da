"""Modules have no circular imports. In the lab, this includes imports that only the type checker follows."""

import ast
from graphlib import TopologicalSorter

from tests.run import CODE, ROOT


def imports_of(node, with_types):
    for child in ast.iter_child_nodes(node):
        if not with_types and isinstance(child, ast.If) and ast.unparse(child.test) == "TYPE_CHECKING":
            yield from imports_of(ast.Module(child.orelse, []), with_types)
        elif isinstance(child, ast.Call) and getattr(child.func, "id", "") == "on_demand":
            yield child.args[0].value
        elif isinstance(child, ast.Import):
            yield from (alias.name for alias in child.names)
        elif isinstance(child, ast.ImportFrom):
            yield child.module
            yield from (f"{child.module}.{alias.name}" for alias in child.names)
        elif isinstance(child, ast.stmt):
            yield from imports_of(child, with_types)


def import_graph(packages, with_types=False):
    paths = [path for name in packages for path in (ROOT / name).rglob("*.py")]
    names = {path: ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__") for path in paths}
    return {name: set(imports_of(ast.parse(path.read_bytes()), with_types)) - {name} for path, name in names.items()}


def test_no_import_cycle_exists_at_run_time():
    graph = import_graph({*CODE, "bench"} - {"tests"})
    assert "crmd.local_member" in graph["crmd.controller"]
    assert "cib.operations" in graph["manage.cib_backend"], "imports on demand count too"
    TopologicalSorter(graph).prepare()  # raises CycleError with the modules in the cycle


def test_the_lab_has_no_import_cycle_even_for_types():
    graph = import_graph(["lab"], with_types=True)
    assert "lab.simulator.infrastructure" in graph["lab.simulator.cluster"]
    TopologicalSorter(graph).prepare()
