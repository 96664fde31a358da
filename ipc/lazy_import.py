"""Import a module only when one of its functions is called. Imports dominate the run time of short commands.

Prefer a `lazy import` statement. This proxy is for tables of functions, because it also defers the import when a
function is only named, and for modules that a server should not preload.

Put the real import under `if TYPE_CHECKING:` for type checkers and editors:

    if TYPE_CHECKING:
        from cib import operations
    else:
        operations = on_demand("cib.operations")

Attributes of the proxy can only be called; constants are not accessible through it.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from contextlib import suppress
from importlib import import_module
from types import LazyImportType, ModuleType
lazy from importlib.util import find_spec, module_from_spec

_ROOT = os.path.dirname(os.path.dirname(__file__))
_put_off: set[str] = set()
_rare: set[str] = set()


class _Module:
    def __init__(self, name: str) -> None:
        self.__name = name

    def __getattr__(self, function: str) -> Callable[..., object]:
        if function.startswith("__"):
            raise AttributeError(function)

        def call(*arguments: object, **keywords: object) -> object:
            return getattr(import_module(self.__name), function)(*arguments, **keywords)

        return call


def on_demand(module: str, *, preload: bool = True) -> _Module:
    """Return a proxy that imports the module when one of its functions is first called.

    Pass `preload=False` to exclude a large and rarely used module from `import_deferred_modules`.
    """
    (_put_off if preload else _rare).add(module)
    return _Module(module)


def defer_package_init(package: str) -> None:
    """Make a package's modules importable without running its `__init__.py`, which would import all of them.

    That file runs when one of its own names is first used.
    """
    if package in sys.modules or (spec := find_spec(package)) is None or (loader := spec.loader) is None:
        return
    module = sys.modules[package] = module_from_spec(spec)

    def run_init(name: str) -> object:
        if name.startswith("__") or find_spec(f"{package}.{name}") is not None:
            raise AttributeError(name)  # `from package import name` then imports the submodule.
        vars(module).pop("__getattr__", None)
        loader.exec_module(module)
        return getattr(module, name)

    vars(module)["__getattr__"] = run_init


def import_deferred_modules(*, including_rare: bool = False) -> None:
    """Import the deferred modules now, for a server that must not delay later requests or that drops its privileges.

    This covers `on_demand` and the `lazy import` statements outside the standard library. `including_rare` adds the
    modules that were deferred with `preload=False`.
    """
    count = 0
    while count != len(sys.modules):  # An import can defer further imports.
        count = len(sys.modules)
        while pending := _put_off or (including_rare and _rare):
            import_module(pending.pop())
        for module in list(sys.modules.values()):
            if (getattr(module, "__file__", None) or "").startswith(_ROOT):
                _resolve_lazy_imports(module)


def _resolve_lazy_imports(module: ModuleType) -> None:
    for name, value in list(vars(module).items()):
        if type(value) is LazyImportType:
            with suppress(ImportError):  # An installed library may name an optional dependency.
                getattr(module, name)
