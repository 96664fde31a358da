"""Packages contain exactly the lab modules that the commands, the random drill and the released `Lab` class need."""

import ast
import subprocess
import sys

import pytest

from tests.lab.debian_package import SOURCES
from tests.run import ROOT
from tests.unit.test_import_cycles import imports_of


def module_paths(root, pattern):
    paths = root.glob(pattern)
    return {".".join(path.relative_to(root).with_suffix("").parts).removesuffix(".__init__"): path for path in paths}


def references(path):
    """Yield the names that a module imports, or names in a string for `python -m` or an entry point."""
    source = path.read_text(encoding="utf-8")
    if "lab." in source or "from lab " in source:
        tree = ast.parse(source)
        yield from imports_of(tree, with_types=False)
        for node in ast.walk(tree):
            if isinstance(node, ast.Constant) and isinstance(node.value, str):
                yield from (node.value.partition(":")[0], f"{node.value}.__main__")


@pytest.mark.slow
def test_a_build_has_the_needed_lab_modules_and_no_others(tmp_path):
    subprocess.run(["cp", "-R", "--parents", *SOURCES, tmp_path], cwd=ROOT, check=True)
    subprocess.run([sys.executable, "setup.py", "-q", "build_py", "--build-lib", "built"], cwd=tmp_path, check=True)
    shipped, lab = module_paths(tmp_path / "built", "**/*.py"), module_paths(ROOT, "lab/**/*.py")

    pending = {name for module in shipped.keys() - lab.keys() for name in references(shipped[module])}
    pending.add("lab.namespaces.lab")
    needed = set()
    while pending := (pending & lab.keys()) - needed:
        needed |= pending
        pending = {name for module in pending for name in (module.rpartition(".")[0], *references(lab[module]))}

    assert {"lab.drill.__main__", "lab.demo.__main__", "lab.namespaces.reaper"} <= needed
    assert shipped.keys() & lab.keys() == needed
