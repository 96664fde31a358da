"""Imports a module with one piece of its source replaced, to check that tests detect the defect."""

import sys
from collections.abc import Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from pathlib import Path
from types import CodeType, ModuleType

WITHOUT_GATE = ("crmd/claims/gate.py", "if conflicts:", "if False:")
"""Disables the claim gate, which would otherwise prevent the harm that many other mutations cause."""
APPLIED: list[tuple[str, str, str]] = []
"""The mutations of this process, for a test that must repeat them in a child process."""


def mutated_code(path: Path, right: str, wrong: str) -> CodeType:
    """Compile a file with `right` replaced by `wrong`. Raises ImportError unless `right` occurs exactly once."""
    text = path.read_text()
    if text.count(right) != 1:
        raise ImportError(f"{path}: expected this text once, found it {text.count(right)} times: {right}")
    return compile(text.replace(right, wrong), path, "exec", dont_inherit=True)


def mutate_on_import(file: str, right: str, wrong: str) -> None:
    """Apply the replacement when this process imports `file`, a path relative to the root of the checkout."""
    module = file.removesuffix(".py").replace("/", ".")
    if module in sys.modules:
        raise ImportError(f"cannot mutate {module}: it is already imported")

    class Loader(SourceFileLoader):
        def get_code(self, fullname: str) -> CodeType:
            return mutated_code(Path(self.path), right, wrong)

    class Finder:
        def find_spec(
            self, name: str, path: Sequence[str] | None, _target: ModuleType | None = None
        ) -> ModuleSpec | None:
            spec = PathFinder.find_spec(name, path) if name == module else None
            if spec is not None and spec.origin is not None:
                spec.loader = Loader(name, spec.origin)
            return spec

    sys.meta_path.insert(0, Finder())
    APPLIED.append((file, right, wrong))
