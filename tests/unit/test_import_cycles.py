"""Modules have no circular imports. This includes imports in functions, on demand, and for the type checker.

The contract `acyclic` in .importlinter also rejects cycles between the directories of a package.
"""

import ast
from graphlib import TopologicalSorter

from tests.run import CODE, ROOT

PACKAGES = {*CODE, "bench", "tests/drivers"} - {"tests"}
MUTUAL_TYPES = ("pengine.document.cluster_state", "pengine.working_set.cluster_model", "crmsh.shell.autosave")
"""Modules whose classes refer to classes that refer back to them. Only their annotations may form a cycle."""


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
        elif isinstance(child, ast.stmt | ast.ExceptHandler | ast.match_case):
            yield from imports_of(child, with_types)


def import_graph(packages, with_types=False):
    paths = [path for name in packages for path in (ROOT / name).rglob("*.py")]
    names = {path: ".".join(path.relative_to(ROOT).with_suffix("").parts).removesuffix(".__init__") for path in paths}
    return {name: set(imports_of(ast.parse(path.read_bytes()), with_types)) - {name} for path, name in names.items()}


def test_no_import_cycle_exists_at_run_time():
    graph = import_graph(PACKAGES)
    assert "crmd.local_member" in graph["crmd.controller"]
    assert "cib.operations" in graph["manage.cib_backend"], "imports on demand count too"
    TopologicalSorter(graph).prepare()  # raises CycleError with the modules in the cycle


def test_no_import_cycle_exists_for_types():
    graph = import_graph(PACKAGES, with_types=True)
    assert "lab.simulator.infrastructure" in graph["lab.simulator.cluster"]
    for name in MUTUAL_TYPES:
        del graph[name]
    TopologicalSorter(graph).prepare()


def test_imports_are_found_in_every_kind_of_block():
    source = """
if TYPE_CHECKING:
    import for_types
def function(value):
    try:
        import in_function
    except ImportError:
        import in_handler
    match value:
        case 1:
            import in_case
"""
    at_run_time = {"in_function", "in_handler", "in_case"}
    assert set(imports_of(ast.parse(source), with_types=False)) == at_run_time
    assert set(imports_of(ast.parse(source), with_types=True)) == at_run_time | {"for_types"}
